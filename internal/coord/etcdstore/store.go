// Package etcdstore is the metadata store on etcd. The etcd can be a member in this process or run elsewhere.
// Store uses both through the small interface Backend. Package etcdmember runs the members of brokers.
//
// keys.go describes how the tree is stored in etcd's flat key space. The data version is etcd's key version minus one.
// The creation id is the create revision. A session is a lease with a heartbeat, and ephemeral nodes belong to it. The
// conditions of a write are compares of one etcd transaction, so every write is one entry of the raft log. The else
// branch of the transaction reads the nodes that show why a condition failed.
//
// Locks: no other lock is taken while Store.mu is held.
package etcdstore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"klamm/internal/base/wait"
	"klamm/internal/coord"
)

// Backend contains the functions of etcd that a Store needs. A clientv3 client implements all but Subscribe. For a
// member in this process, the feed of changes is the member's own watch stream.
type Backend interface {
	Do(ctx context.Context, op clientv3.Op) (clientv3.OpResponse, error)
	Grant(ctx context.Context, ttlSeconds int64) (*clientv3.LeaseGrantResponse, error)
	KeepAliveOnce(ctx context.Context, id clientv3.LeaseID) (*clientv3.LeaseKeepAliveResponse, error)
	Revoke(ctx context.Context, id clientv3.LeaseID) (*clientv3.LeaseRevokeResponse, error)
	// Subscribe starts a feed of all changes after it has returned.
	Subscribe(ctx context.Context) (Feed, error)
}

// Options adapt a Store to its backend.
type Options struct {
	// TryTimeout limits every request. A write without a response by then has an unknown outcome: etcd drops proposals
	// that were sent to a leader that stepped down.
	TryTimeout time.Duration
	// RetryFor is the time for which reads and rejected writes are retried. Members reject everything while they elect
	// a leader. With 0 there is only one attempt.
	RetryFor    time.Duration
	opsMax      int // operations in a transaction of a Batch; 0 for chunkOpsMax
	multiOpsMax int // operations in a Multi; 0 for coord.UsualMultiOps
	readsMax    int // paths in a read transaction; 0 for readsMax
	Log         *slog.Logger
}

func (o Options) withDefaults() Options {
	if o.opsMax == 0 {
		o.opsMax = chunkOpsMax
	}
	if o.multiOpsMax == 0 {
		o.multiOpsMax = coord.UsualMultiOps
	}
	if o.readsMax == 0 {
		o.readsMax = readsMax
	}
	return o
}

// treeTries multiplies the timeout for deleting a tree, which may have tens of thousands of nodes.
const treeTries = 5

// retryPause is the pause between attempts.
const retryPause = 20 * time.Millisecond

// Sizes of requests. etcd is fastest with 128 to 1,024 operations in a transaction.
const (
	chunkOpsMax   = 512
	chunkBytesMax = 1 << 20
	readsMax      = 1000 // paths in one read transaction
	inFlightMax   = 4    // pending chunks of one call
)

// Store implements coord.Store.
type Store struct {
	backend Backend
	options Options
	ctx     context.Context // ends with Close; feed and heartbeats use it
	stop    context.CancelFunc
	running sync.WaitGroup // the goroutines of the feed and the sessions
	// revision is the newest revision that etcd has returned.
	revision atomic.Int64

	mu struct {
		sync.Mutex
		closed   bool
		watchers []*coord.WatchSet
		sessions map[*session]struct{} // live sessions
	}
}

var _ coord.Store = (*Store)(nil)

// New connects to a backend and starts the feed of changes.
func New(ctx context.Context, b Backend, o Options) (*Store, error) {
	s := &Store{backend: b, options: o.withDefaults()}
	s.ctx, s.stop = context.WithCancel(context.WithoutCancel(ctx))
	began := time.Now()
	first, err := b.Subscribe(ctx)
	for isUnavailable(err) && time.Since(began) < s.options.RetryFor && wait.Sleep(ctx, retryPause) {
		first, err = b.Subscribe(ctx)
	}
	if err != nil {
		s.stop()
		return nil, fmt.Errorf("watch etcd: %w", err)
	}
	s.running.Go(func() { s.deliver(first) })
	return s, nil
}

// Close implements coord.Store.
func (s *Store) Close() error {
	s.mu.Lock()
	s.mu.closed = true
	watchers := slices.Clone(s.mu.watchers)
	s.mu.Unlock()
	s.stop()
	for _, w := range watchers {
		w.Close()
	}
	s.running.Wait()
	return nil
}

// read runs an operation that changes nothing. All reads are linearizable, including those from the member in this
// process. etcd reports a change to watchers shortly before its own state contains it. So a serializable read after an
// event could miss that change.
func (s *Store) read(ctx context.Context, op clientv3.Op) (clientv3.OpResponse, error) {
	var resp clientv3.OpResponse
	err := s.again(ctx, s.options.TryTimeout, func(try context.Context) error {
		var err error
		known := s.revision.Load()
		resp, err = s.backend.Do(try, op)
		if errors.Is(err, rpctypes.ErrLeaderChanged) { // also in a single member, which elects itself at its start
			resp, err = s.backend.Do(try, op)
		}
		switch {
		case err == nil:
			s.compareRevision(known, revisionOf(resp))
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		}
		return fmt.Errorf("%w: %w", coord.ErrUnavailable, err)
	})
	return resp, err
}

func revisionOf(resp clientv3.OpResponse) int64 {
	switch {
	case resp.Get() != nil:
		return resp.Get().Header.GetRevision()
	case resp.Txn() != nil:
		return resp.Txn().Header.GetRevision()
	}
	return 0
}

// LastChange implements coord.LastChanger.
func (s *Store) LastChange() int64 { return s.revision.Load() }

// compareRevision handles the revision of a response. A read sees every change that was known when it began. If its
// revision is earlier, etcd was restored to an earlier state while this process was running. Then compareRevision ends
// all sessions, because their writes may be undone. Their owners open new ones.
func (s *Store) compareRevision(known, now int64) {
	if now >= known || now == 0 {
		for seen := s.revision.Load(); seen < now && !s.revision.CompareAndSwap(seen, now); seen = s.revision.Load() {
		}
		return
	}
	if !s.revision.CompareAndSwap(known, now) {
		return // another read handles it
	}
	s.options.Log.Error("etcd was restored to an earlier state while this process was running; ending its sessions", "revision_known", known, "revision", now)
	s.mu.Lock()
	defer s.mu.Unlock()
	for sess := range s.mu.sessions {
		sess.quit()
	}
}

// write runs a transaction.
func (s *Store) write(ctx context.Context, op clientv3.Op) (*clientv3.TxnResponse, error) {
	return s.writeWithin(ctx, s.options.TryTimeout, op)
}

func (s *Store) writeWithin(ctx context.Context, timeout time.Duration, op clientv3.Op) (*clientv3.TxnResponse, error) {
	var resp clientv3.OpResponse
	err := s.again(ctx, timeout, func(try context.Context) error {
		var err error
		if resp, err = s.backend.Do(try, op); err != nil {
			return writeError(err)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return resp.Txn(), nil
}

// again calls do until it returns something other than ErrUnavailable, or until the time for retries is over. The first
// attempt has the given timeout. Each further one has twice as long, up to TryTimeout. ErrFull is not retried, because
// it lasts until a person acts.
func (s *Store) again(ctx context.Context, timeout time.Duration, do func(try context.Context) error) error {
	var end time.Time
	for ; ; timeout = max(timeout, min(2*timeout, s.options.TryTimeout)) {
		if err := s.usable(ctx); err != nil {
			return err
		}
		if end.IsZero() && s.options.RetryFor > 0 {
			end = time.Now().Add(s.options.RetryFor)
		}
		try, cancel := context.WithTimeout(ctx, timeout)
		err := do(try)
		cancel()
		if err == nil || !errors.Is(err, coord.ErrUnavailable) || errors.Is(err, coord.ErrFull) || !time.Now().Before(end) {
			return err
		}
		if !wait.SleepUnless(ctx, retryPause, s.ctx.Done()) {
			if ctx.Err() != nil {
				return err
			}
			return coord.ErrClosed
		}
	}
}

// errNotForLearner is the error of a member that cannot vote yet.
var errNotForLearner = rpctypes.Error(rpctypes.ErrGRPCNotSupportedForLearner)

// writeError converts an error of etcd for a write.
func writeError(err error) error {
	refusals := []error{
		rpctypes.ErrTooManyRequests, rpctypes.ErrNoLeader, rpctypes.ErrNotLeader, rpctypes.ErrCorrupt,
		rpctypes.ErrNotCapable, rpctypes.ErrUnhealthy, errNotForLearner,
	}
	switch {
	case errors.Is(err, rpctypes.ErrLeaseNotFound):
		return coord.ErrSessionExpired
	case errors.Is(err, rpctypes.ErrNoSpace):
		return fmt.Errorf("%w: %w", coord.ErrFull, err)
	case errors.Is(err, rpctypes.ErrRequestTooLarge) || errors.Is(err, rpctypes.ErrTooManyOps) || errors.Is(err, rpctypes.ErrDuplicateKey):
		return err
	case slices.ContainsFunc(refusals, func(r error) bool { return errors.Is(err, r) }):
		return fmt.Errorf("%w: %w", coord.ErrUnavailable, err)
	}
	return fmt.Errorf("%w: %w", coord.ErrUnknownOutcome, err)
}

func (s *Store) usable(ctx context.Context) error {
	if s.ctx.Err() != nil {
		return coord.ErrClosed
	}
	return ctx.Err()
}

// Get implements coord.Store.
func (s *Store) Get(ctx context.Context, path string) (coord.Node, error) {
	if path == "/" {
		return coord.Node{Path: path}, s.usable(ctx)
	}
	resp, err := s.read(ctx, clientv3.OpGet(nodeKey(path)))
	if err != nil {
		return coord.Node{}, fmt.Errorf("read %s: %w", path, err)
	}
	if len(resp.Get().Kvs) == 0 {
		return coord.Node{}, coord.ErrNoNode
	}
	return nodeOf(path, resp.Get().Kvs[0]), nil
}

// GetMany implements coord.Store.
func (s *Store) GetMany(ctx context.Context, paths []string) ([]coord.ReadResult, error) {
	out := make([]coord.ReadResult, len(paths))
	for i, path := range paths {
		if out[i].Node.Path = path; path != "/" {
			out[i].Err = coord.ErrNoNode
		}
	}
	nodes, sorted := s.wantedNodes(paths)
	var scattered atomic.Bool
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(inFlightMax)
	for chunk := range slices.Chunk(nodes, s.options.readsMax) {
		calls.Go(func() error {
			if sorted && !scattered.Load() {
				if done, err := s.getRange(ctx, chunk, out); done || err != nil {
					return err
				}
				scattered.Store(true)
			}
			return s.getEach(ctx, chunk, out)
		})
	}
	if err := calls.Wait(); err != nil {
		return nil, fmt.Errorf("read %d nodes: %w", len(paths), err)
	}
	return out, nil
}

// getEach reads nodes in one transaction, and stores the results of those that exist.
func (s *Store) getEach(ctx context.Context, nodes []wanted, out []coord.ReadResult) error {
	gets := make([]clientv3.Op, len(nodes))
	for i, n := range nodes {
		gets[i] = clientv3.OpGet(n.key)
	}
	resp, err := s.read(ctx, clientv3.OpTxn(nil, gets, nil))
	if err != nil {
		return err
	}
	for i, r := range resp.Txn().Responses {
		if kvs, at := r.GetResponseRange().Kvs, nodes[i].at; len(kvs) > 0 {
			out[at] = coord.ReadResult{Node: nodeOf(out[at].Node.Path, kvs[0])}
		}
	}
	return nil
}

// Children implements coord.Store.
func (s *Store) Children(ctx context.Context, path string) ([]string, error) {
	r := childRange(path)
	resp, err := s.read(ctx, clientv3.OpTxn(nil, []clientv3.Op{
		clientv3.OpGet(nodeKey(path), clientv3.WithCountOnly()),
		clientv3.OpGet(r.begin, r.option(), clientv3.WithKeysOnly()), // etcd returns them sorted by key
	}, nil))
	if err != nil {
		return nil, fmt.Errorf("list children of %s: %w", path, err)
	}
	node, children := resp.Txn().Responses[0].GetResponseRange(), resp.Txn().Responses[1].GetResponseRange()
	if node.Count == 0 && path != "/" {
		return nil, coord.ErrNoNode
	}
	names := make([]string, len(children.Kvs))
	for i, kv := range children.Kvs {
		names[i] = string(kv.Key[len(r.begin):])
	}
	return names, nil
}

// DeleteTree implements coord.Store. It uses one transaction with one range for each depth.
func (s *Store) DeleteTree(ctx context.Context, guard *coord.Guard, path string) error {
	if path == "/" || !coord.ValidPath(path) {
		return coord.ErrInvalidPath
	}
	var deletes []clientv3.Op
	for depth := depthMax; depth > coord.Depth(path); depth-- {
		r := depthRange(path, depth)
		deletes = append(deletes, clientv3.OpDelete(r.begin, r.option()))
	}
	deletes = append(deletes, clientv3.OpDelete(nodeKey(path)),
		clientv3.OpDelete(counterKey(path)), clientv3.OpDelete(counterKey(path)+"/", clientv3.WithPrefix()))
	resp, err := s.writeWithin(ctx, treeTries*s.options.TryTimeout, clientv3.OpTxn(guardCompares(guard), deletes, nil))
	switch {
	case err != nil:
		return fmt.Errorf("delete tree %s: %w", path, err)
	case !resp.Succeeded:
		return fmt.Errorf("delete tree %s: %w", path, coord.ErrFenced)
	}
	return nil
}

func guardCompares(guard *coord.Guard) []clientv3.Cmp {
	if guard == nil {
		return nil
	}
	return []clientv3.Cmp{compareVersion(guard.Path, guard.Version)}
}

// compareVersion returns the condition that the node exists with the data version.
func compareVersion(path string, version int32) clientv3.Cmp {
	if version == coord.AnyVersion {
		return clientv3.Compare(clientv3.CreateRevision(nodeKey(path)), ">", 0)
	}
	return clientv3.Compare(clientv3.Version(nodeKey(path)), "=", int64(version)+1)
}
