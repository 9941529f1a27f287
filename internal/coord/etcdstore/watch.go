package etcdstore

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"klamm/internal/base/wait"
	"klamm/internal/coord"
)

// Change is a write of one node.
type Change struct {
	path       string
	membership bool // the node was created or deleted
}

// Feed delivers every change of the tree in order.
type Feed interface {
	// Next waits for changes. An error means that some were missed and that the feed has ended.
	Next(ctx context.Context) ([]Change, error)
	Close()
}

// errGap reports that changes were compacted before the feed received them, or that its connection failed.
var errGap = errors.New("changes were missed")

// resubscribePause is the pause between attempts to start a new feed.
const resubscribePause = 100 * time.Millisecond

// deliver passes changes to the watchers until the store is closed. After a gap it starts a new feed and reports an
// event for every watch. This is enough, because the receiver of an event reads the node.
func (s *Store) deliver(f Feed) {
	defer func() { f.Close() }()
	for {
		changes, err := f.Next(s.ctx)
		if s.ctx.Err() != nil {
			return
		}
		if err == nil {
			for _, w := range s.openWatchers() {
				for _, c := range changes {
					w.Changed(c.path, c.membership)
				}
			}
			continue
		}
		s.options.Log.Warn("a watch of the metadata store ended with an error, starting it again", "err", err)
		f.Close()
		if f = s.resubscribe(); f == nil {
			f = closedFeed{}
			return
		}
		for _, w := range s.openWatchers() {
			w.Resync()
		}
	}
}

// resubscribe retries until it has a new feed. It returns nil if the store was closed in the meantime.
func (s *Store) resubscribe() Feed {
	for {
		f, err := s.backend.Subscribe(s.ctx)
		if err == nil {
			return f
		}
		if !wait.Sleep(s.ctx, resubscribePause) {
			return nil
		}
	}
}

func (s *Store) openWatchers() []*coord.WatchSet {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.mu.watchers)
}

// NewWatcher implements coord.Store.
func (s *Store) NewWatcher() coord.Watcher {
	w := coord.NewWatchSet(func(w *coord.WatchSet) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.mu.watchers = slices.DeleteFunc(s.mu.watchers, func(o *coord.WatchSet) bool { return o == w })
	})
	s.mu.Lock()
	closed := s.mu.closed
	if !closed {
		s.mu.watchers = append(s.mu.watchers, w)
	}
	s.mu.Unlock()
	if closed {
		w.Close()
	}
	return w
}

type closedFeed struct{}

func (closedFeed) Next(context.Context) ([]Change, error) { return nil, errGap }
func (closedFeed) Close()                                 {}

func changeOf(e *mvccpb.Event) Change {
	return Change{pathOfKey(e.Kv.Key), e.Type == mvccpb.Event_DELETE || e.Kv.Version == 1}
}
