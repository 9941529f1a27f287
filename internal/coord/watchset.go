package coord

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"klamm/internal/base/wait"
)

// WatchSet is the Watcher of all engines. The engine reports changes to it, and it stores and combines the events for
// watched paths. It is safe for concurrent use. No other lock is taken while its lock is held.
type WatchSet struct {
	onClose func(*WatchSet)
	wake    wait.Signal // has an entry while events may be pending
	closed  chan struct{}

	mu struct {
		sync.Mutex
		watched map[WatchEvent]bool // value: pending
		pending []WatchEvent
		closed  bool
		// children has the changed children of each path for which TakeChildren knows them.
		children map[string]map[string]struct{}
	}
}

// changedChildrenMax limits the names that wait for TakeChildren.
const changedChildrenMax = 10_000

// NewWatchSet returns an empty set. Close calls onClose, so that the engine can remove the set.
func NewWatchSet(onClose func(*WatchSet)) *WatchSet {
	w := &WatchSet{onClose: onClose, wake: wait.NewSignal(), closed: make(chan struct{})}
	w.mu.watched, w.mu.children = map[WatchEvent]bool{}, map[string]map[string]struct{}{}
	return w
}

// Add implements Watcher.
func (w *WatchSet) Add(path string, kind WatchKind) {
	w.mu.Lock()
	defer w.mu.Unlock()
	e := WatchEvent{path, kind}
	if _, ok := w.mu.watched[e]; !ok {
		w.mu.watched[e] = false
	}
}

// Remove implements Watcher. A pending event of the watch is dropped.
func (w *WatchSet) Remove(path string, kind WatchKind) {
	w.mu.Lock()
	defer w.mu.Unlock()
	e := WatchEvent{path, kind}
	if w.mu.watched[e] {
		kept := w.mu.pending[:0]
		for _, p := range w.mu.pending {
			if p != e {
				kept = append(kept, p)
			}
		}
		w.mu.pending = kept
	}
	delete(w.mu.watched, e)
	w.forgetChildrenLocked(e)
}

// TakeChildren implements Watcher.
func (w *WatchSet) TakeChildren(path string) (names []string, known bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	changed, known := w.mu.children[path]
	if _, watched := w.mu.watched[WatchEvent{path, WatchChildren}]; watched {
		w.mu.children[path] = map[string]struct{}{}
	}
	return slices.Sorted(maps.Keys(changed)), known
}

// forgetChildrenLocked makes the changed children of a watch unknown.
func (w *WatchSet) forgetChildrenLocked(e WatchEvent) {
	if e.Kind == WatchChildren {
		delete(w.mu.children, e.Path)
	}
}

// Changed reports to the set that a node was written. membership means that it was created or deleted.
func (w *WatchSet) Changed(path string, membership bool) {
	w.mu.Lock()
	fired := w.fireLocked(WatchEvent{path, WatchNode})
	if membership {
		parent := WatchEvent{ParentPath(path), WatchChildren}
		fired = w.fireLocked(parent) || fired
		if changed := w.mu.children[parent.Path]; len(changed) >= changedChildrenMax {
			w.forgetChildrenLocked(parent)
		} else if changed != nil {
			changed[path[strings.LastIndexByte(path, '/')+1:]] = struct{}{}
		}
	}
	w.mu.Unlock()
	w.signal(fired)
}

// Fire reports to the set that one watch has an event. Engines call it if they distinguish the kinds of changes
// themselves.
func (w *WatchSet) Fire(e WatchEvent) {
	w.mu.Lock()
	fired := w.fireLocked(e)
	w.forgetChildrenLocked(e)
	w.mu.Unlock()
	w.signal(fired)
}

// Resync reports an event for every watch, because changes may have been missed.
func (w *WatchSet) Resync() {
	w.mu.Lock()
	clear(w.mu.children)
	fired := false
	for e := range w.mu.watched {
		fired = w.fireLocked(e) || fired
	}
	w.mu.Unlock()
	w.signal(fired)
}

func (w *WatchSet) fireLocked(e WatchEvent) bool {
	pending, watched := w.mu.watched[e]
	if !watched || pending {
		return false
	}
	w.mu.watched[e] = true
	w.mu.pending = append(w.mu.pending, e)
	return true
}

func (w *WatchSet) signal(fired bool) {
	if !fired {
		return
	}
	w.wake.Set()
}

// Next implements Watcher.
func (w *WatchSet) Next(ctx context.Context) ([]WatchEvent, error) {
	for {
		w.mu.Lock()
		events, closed := w.mu.pending, w.mu.closed
		w.mu.pending = nil
		for _, e := range events {
			w.mu.watched[e] = false
		}
		w.mu.Unlock()
		switch {
		case closed:
			return nil, ErrClosed
		case len(events) > 0:
			return events, nil
		}
		select {
		case <-w.wake:
		case <-w.closed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// Close implements Watcher.
func (w *WatchSet) Close() {
	w.mu.Lock()
	was := w.mu.closed
	w.mu.closed = true
	w.mu.Unlock()
	if was {
		return
	}
	close(w.closed)
	w.onClose(w)
}
