// Package zkstore is the metadata store on Apache ZooKeeper, 3.5 to 3.10. It contains its own client.
//
// ZooKeeper itself provides the nodes, versions, ephemeral and sequential nodes and transactions. This package provides
// the connection. All requests of a Store use one connection, pipelined and in order. A window limits the number of
// pending requests, which may be thousands. A guarded operation is its own transaction, multi[check guard, op], as in
// Kafka. A sync precedes each read. So the read sees all acknowledged writes of any client, even from a server that
// lags behind its leader.
//
// The first session with the store's own timeout is the session of the connection: they end together, as in Kafka's
// brokers. Further sessions have their own connections.
//
// If a connection fails, pending reads are sent again on the next one. Pending writes return coord.ErrUnknownOutcome.
// Requests that were not sent wait, for up to Options.ConnectionTimeout. See link.
//
// Locks: Store.mu, then watches.mu, then link.mu. No lock is held while waiting. No other lock is taken while
// call.mu is held.
package zkstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"klamm/internal/coord"
)

// Store implements coord.Store. All ephemeral nodes of one Multi must belong to the same session.
type Store struct {
	o      Options
	chroot string // "" for none
	hosts  []string
	main   *link

	watches watches

	mu struct {
		sync.Mutex
		closed   bool
		claimed  *session // the session of the main link; nil if nobody has claimed it
		extra    map[*session]struct{}
		watchers []*watcher
	}
}

var _ coord.Store = (*Store)(nil)

// Open connects to ZooKeeper. If it fails, the error contains the servers and the reason.
func Open(ctx context.Context, o Options) (*Store, error) {
	hosts, chroot, err := ParseConnect(o.Connect)
	if err != nil {
		return nil, fmt.Errorf("zookeeper.connect: %w", err)
	}
	o = o.withDefaults()
	s := &Store{o: o, chroot: chroot, hosts: hosts, main: newLink(ctx, o, hosts, true)}
	s.mu.extra = map[*session]struct{}{}
	s.watches.init(s)
	s.main.start()
	if err := s.begin(ctx); err != nil {
		s.main.close()
		return nil, err
	}
	return s, nil
}

// begin waits for the connection, creates the chroot and reads the id of the server's newest change.
func (s *Store) begin(ctx context.Context) error {
	if _, err := s.main.awaitUp(ctx, s.o.ConnectionTimeout); err != nil {
		return err
	}
	if err := s.probe(ctx); err != nil {
		return fmt.Errorf("read the state of zookeeper: %w", err)
	}
	if err := s.createChroot(ctx); err != nil {
		return fmt.Errorf("chroot %s: %w", s.chroot, err)
	}
	return nil
}

// probe finds out whether the server supports persistent watches, by adding and removing one. It also reads the id of
// the server's newest change.
func (s *Store) probe(ctx context.Context) error {
	path := s.full("/")
	return s.main.run(ctx, 3, func(c *call, i int) *request {
		switch i {
		case 0:
			return &request{frame: addWatchFrame(path), finish: c.expect(func(r *reply) error {
				if r.code == codeLoginRequired { // the answer to every request, also without a chroot
					return r.failure()
				}
				s.watches.noteSupport(*r)
				return r.err
			})}
		case 1:
			return &request{frame: removeWatchesFrame(path), finish: c.expect(func(r *reply) error { return r.err })}
		}
		return s.syncRequest(c)
	})
}

// createChroot creates the nodes of the chroot.
func (s *Store) createChroot(ctx context.Context) error {
	if s.chroot == "" {
		return nil
	}
	outside := &Store{o: s.o, main: s.main}
	var missing []string
	for p := s.chroot; p != "/"; p = coord.ParentPath(p) {
		_, err := outside.Get(ctx, p)
		if err == nil {
			break
		}
		if !errors.Is(err, coord.ErrNoNode) {
			return err
		}
		if s.o.ExpectChroot {
			return fmt.Errorf("%w (%s): no cluster uses this chroot; check the path after the server names", err, p)
		}
		missing = append(missing, p)
	}
	for _, p := range slices.Backward(missing) {
		_, err := outside.Multi(ctx, coord.Create(p, nil))
		for errors.Is(err, coord.ErrUnknownOutcome) { // retry: the node may exist now
			_, err = outside.Multi(ctx, coord.Create(p, nil))
		}
		if err != nil && !errors.Is(err, coord.ErrNodeExists) {
			return err
		}
	}
	return nil
}

// Close implements coord.Store.
func (s *Store) Close() error {
	s.mu.Lock()
	was := s.mu.closed
	s.mu.closed = true
	watchers := slices.Clone(s.mu.watchers)
	unclaimed := s.mu.claimed == nil
	var links []*link
	for e := range s.mu.extra {
		links = append(links, e.link)
	}
	s.mu.Unlock()
	if was {
		return nil
	}
	for _, w := range watchers {
		w.Close()
	}
	if unclaimed {
		s.leave()
	}
	for _, l := range append(links, s.main) {
		l.close()
	}
	return nil
}

// leaveTimeout limits the wait for the server to end an unused session. Without that request the session stays until it
// expires.
const leaveTimeout = time.Second

func (s *Store) leave() {
	s.main.mu.Lock()
	s.main.mu.renew = false
	z, up := s.main.mu.session, s.main.mu.connected
	s.main.mu.Unlock()
	if !up {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	_ = s.main.endRemotely(ctx, z) // otherwise it expires
}

// full returns the path in the server's tree, including the chroot.
func (s *Store) full(path string) string {
	switch {
	case s.chroot == "":
		return path
	case path == "/":
		return s.chroot
	}
	return s.chroot + path
}

// local is the inverse of full.
func (s *Store) local(path string) string {
	if path = path[min(len(s.chroot), len(path)):]; path == "" {
		return "/"
	}
	return path
}

// syncRequest returns a request that makes the server catch up with its leader before the following reads.
func (s *Store) syncRequest(c *call) *request {
	return &request{frame: syncFrame(s.full("/")), finish: c.expect(func(r *reply) error { return r.err })}
}

// read runs requests that change nothing, after a sync.
func (s *Store) read(ctx context.Context, n int, build func(c *call, i int) *request) error {
	if n == 0 {
		return ctx.Err()
	}
	return s.main.run(ctx, n+1, func(c *call, i int) *request {
		if i == 0 {
			return s.syncRequest(c)
		}
		return build(c, i-1)
	})
}

// Get implements coord.Store.
func (s *Store) Get(ctx context.Context, path string) (coord.Node, error) {
	reads, err := s.GetMany(ctx, []string{path})
	if err != nil {
		return coord.Node{}, err
	}
	return reads[0].Node, reads[0].Err
}

// GetMany implements coord.Store.
func (s *Store) GetMany(ctx context.Context, paths []string) ([]coord.ReadResult, error) {
	out := make([]coord.ReadResult, len(paths))
	err := s.read(ctx, len(paths), func(c *call, i int) *request {
		out[i].Node.Path = paths[i]
		if !coord.ValidPath(paths[i]) {
			out[i].Err = coord.ErrInvalidPath
			return nil
		}
		return &request{frame: pathFrame(opGetData, s.full(paths[i]), false), finish: c.expect(func(r *reply) error {
			return decodeRead(r, &out[i])
		})}
	})
	switch {
	case err == nil:
		return out, nil
	case len(paths) == 1:
		return nil, fmt.Errorf("read %s: %w", paths[0], err)
	}
	return nil, fmt.Errorf("read %d nodes: %w", len(paths), err)
}

func decodeRead(r *reply, out *coord.ReadResult) error {
	if r.err != nil {
		return r.err
	}
	if out.Err = codeError(r.code); out.Err != nil {
		return nil
	}
	// A frame contains one answer, so the node can keep the buffer.
	out.Node.Data = r.body.buffer()
	out.Node.Stat, _ = r.body.stat()
	return r.body.err
}

// Children implements coord.Store.
func (s *Store) Children(ctx context.Context, path string) ([]string, error) {
	if !coord.ValidPath(path) {
		return nil, coord.ErrInvalidPath
	}
	lists, err := s.childrenMany(ctx, []string{path})
	switch {
	case err != nil:
		return nil, fmt.Errorf("list children of %s: %w", path, err)
	case lists[0].err != nil:
		return nil, lists[0].err
	}
	return lists[0].names, nil
}

type childList struct {
	names []string // sorted
	err   error
}

func (s *Store) childrenMany(ctx context.Context, paths []string) ([]childList, error) {
	out := make([]childList, len(paths))
	err := s.read(ctx, len(paths), func(c *call, i int) *request {
		return &request{frame: pathFrame(opGetChildren2, s.full(paths[i]), false), finish: c.expect(func(r *reply) error {
			if r.err != nil {
				return r.err
			}
			if out[i].err = codeError(r.code); out[i].err == nil {
				out[i].names = r.body.strings()
			}
			return r.body.err
		})}
	})
	for i := range out {
		slices.Sort(out[i].names)
	}
	return out, err
}
