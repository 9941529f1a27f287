package etcdstore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"klamm/internal/base/clock"
	"klamm/internal/base/wait"
)

// A frozen member keeps its connections open. So the feed requests a sign of life every progressEvery. After
// progressTimeout without one it connects to another member.
const (
	progressEvery   = time.Second
	progressTimeout = 3 * time.Second
)

// remoteFeed is a watch stream to one member. If the member fails, the feed continues at another member from the same
// revision. It replaces clientv3's watcher, which does not request signs of life and may take any time to resume.
//
// The stream does not request fragments of large responses. etcd needs time for them that grows with the square of the
// number of events. For the deletion of a large tree that is minutes, in which all watches of etcd stand still.
type remoteFeed struct {
	remote   Remote
	stream   pb.Watch_WatchClient
	life     context.Context    // ends with the stream
	end      context.CancelFunc // ends life
	revision int64              // all changes up to this revision were delivered
	heard    atomic.Int64
}

// Subscribe implements Backend.
func (r Remote) Subscribe(ctx context.Context) (Feed, error) {
	f := &remoteFeed{remote: r}
	ctx, cancel := context.WithTimeout(ctx, RemoteTryTimeout)
	defer cancel()
	for {
		err := f.open(ctx)
		if err == nil {
			return f, nil
		}
		if !errors.Is(err, errStrange) || !wait.Sleep(ctx, resubscribePause) {
			return nil, err
		}
	}
}

// errStrange reports that a member does not know the login yet. The client logged in at another member, and this one is
// behind. Or the token has expired.
var errStrange = errors.New("etcd does not know the login")

// errSilent reports that a member has not answered a new watch. It may be busy or frozen, and the next attempt may
// reach another one.
var errSilent = fmt.Errorf("no member has answered within %v; check that they run and can be reached", remoteDialTimeout)

// isUnavailable reports whether a watch has failed because a member is silent, away or without a leader.
func isUnavailable(err error) bool {
	return errors.Is(err, errSilent) || errors.Is(err, rpctypes.ErrNoLeader) || status.Code(err) == codes.Unavailable
}

// watchRefused returns the error for a watch that a member has refused.
func watchRefused(reason string) error {
	for _, passing := range []error{rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthOldRevision} {
		if strings.Contains(reason, passing.Error()) {
			return fmt.Errorf("%w: %s", errStrange, reason)
		}
	}
	return fmt.Errorf("etcd refused the watch: %s", reason)
}

// open starts a stream after the feed's current revision. A new feed starts with the next change.
func (f *remoteFeed) open(ctx context.Context) error {
	f.life, f.end = context.WithCancel(clientv3.WithRequireLeader(context.WithoutCancel(ctx)))
	late := time.AfterFunc(remoteDialTimeout, f.end)
	defer late.Stop()
	defer context.AfterFunc(ctx, f.end)()
	err := f.create()
	if err == nil {
		return nil
	}
	f.end()
	if isLate := !late.Stop(); isLate && !errors.Is(err, errGap) {
		return errSilent
	}
	return clientv3.ContextError(ctx, err)
}

func (f *remoteFeed) create() (err error) {
	if f.stream, err = pb.NewWatchClient(f.remote.ActiveConnection()).Watch(f.life); err != nil {
		return err
	}
	create := &pb.WatchCreateRequest{Key: []byte(nodesBegin), RangeEnd: []byte(nodesEnd)}
	if f.revision > 0 {
		create.StartRevision = f.revision + 1
	}
	err = f.stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	if err != nil {
		return err
	}
	resp, err := f.stream.Recv()
	switch {
	case err != nil:
		return err
	case resp.CompactRevision != 0:
		return errGap
	case resp.Header.GetRevision() < f.revision && !resp.Canceled:
		// The member is behind, or etcd was restored to an earlier state. The watch would report nothing until the
		// member has caught up.
		return errGap
	case !resp.Created || resp.Canceled:
		return errors.Join(watchRefused(resp.CancelReason), f.remote.renewLogin(f.life)) // for the next attempt
	case f.revision == 0:
		f.revision = resp.Header.Revision
	}
	f.heard.Store(clock.Nanos())
	go f.watchLife(f.life, f.end, f.stream)
	return nil
}

// watchLife ends the stream if its member is silent for too long. It returns when the stream ends.
func (f *remoteFeed) watchLife(life context.Context, end context.CancelFunc, stream pb.Watch_WatchClient) {
	tick := time.NewTicker(progressEvery)
	defer tick.Stop()
	ask := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}
	for {
		select {
		case <-life.Done():
			return
		case <-tick.C:
		}
		if time.Duration(clock.Nanos()-f.heard.Load()) > progressTimeout || stream.Send(ask) != nil {
			end()
			return
		}
	}
}

func (f *remoteFeed) Next(ctx context.Context) ([]Change, error) {
	defer context.AfterFunc(ctx, func() { f.end() })()
	for {
		resp, err := f.stream.Recv()
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err == nil && resp.CompactRevision != 0:
			return nil, fmt.Errorf("%w: compacted at revision %d", errGap, resp.CompactRevision)
		case err != nil || resp.Canceled:
			if err := f.reopen(ctx); err != nil {
				return nil, err
			}
			continue
		}
		f.heard.Store(clock.Nanos())
		if len(resp.Events) == 0 {
			continue // a sign of life
		}
		changes := make([]Change, len(resp.Events))
		for i, e := range resp.Events {
			changes[i] = changeOf(e)
			f.revision = max(f.revision, e.Kv.ModRevision)
		}
		return changes, nil
	}
}

// reopen retries until there is a new stream.
func (f *remoteFeed) reopen(ctx context.Context) error {
	f.end()
	for {
		err := f.open(ctx)
		if err == nil || errors.Is(err, errGap) {
			return err
		}
		if !wait.Sleep(ctx, resubscribePause) {
			return ctx.Err()
		}
	}
}

func (f *remoteFeed) Close() { f.end() }
