package relay

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"klamm/internal/coord"
)

// watcher is a coord.Watcher that takes its watches along to the next engine.
type watcher struct {
	view *View
	mu   struct {
		sync.Mutex
		inner    coord.Watcher
		watches  map[coord.WatchEvent]struct{}
		switched bool          // all watches have an event
		replaced chan struct{} // closed when inner is replaced, or the watcher is closed
		closed   bool
	}
}

// NewWatcher implements coord.Store.
func (v *View) NewWatcher() coord.Watcher {
	w := &watcher{view: v}
	w.mu.watches, w.mu.replaced = map[coord.WatchEvent]struct{}{}, make(chan struct{})
	v.mu.Lock()
	w.mu.inner = v.engine.Load().NewWatcher()
	closed := v.mu.closed
	if !closed {
		v.mu.watchers[w] = struct{}{}
	}
	v.mu.Unlock()
	if closed {
		w.Close()
	}
	return w
}

func (w *watcher) bind(inner coord.Watcher) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.closed {
		inner.Close()
		return
	}
	for at := range w.mu.watches {
		inner.Add(at.Path, at.Kind)
	}
	w.mu.inner.Close()
	close(w.mu.replaced)
	w.mu.inner, w.mu.switched, w.mu.replaced = inner, true, make(chan struct{})
}

// Add implements coord.Watcher.
func (w *watcher) Add(path string, kind coord.WatchKind) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.watches[coord.WatchEvent{Path: path, Kind: kind}] = struct{}{}
	w.mu.inner.Add(path, kind)
}

// Remove implements coord.Watcher.
func (w *watcher) Remove(path string, kind coord.WatchKind) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.mu.watches, coord.WatchEvent{Path: path, Kind: kind})
	w.mu.inner.Remove(path, kind)
}

// TakeChildren implements coord.Watcher. After a switch, the changes are unknown.
func (w *watcher) TakeChildren(path string) (names []string, known bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.inner.TakeChildren(path)
}

// Next implements coord.Watcher.
func (w *watcher) Next(ctx context.Context) ([]coord.WatchEvent, error) {
	for {
		var all []coord.WatchEvent
		w.mu.Lock()
		inner, replaced, closed := w.mu.inner, w.mu.replaced, w.mu.closed
		if w.mu.switched {
			all, w.mu.switched = slices.Collect(maps.Keys(w.mu.watches)), false
		}
		w.mu.Unlock()
		switch {
		case closed:
			return nil, coord.ErrClosed
		case len(all) > 0:
			return all, nil
		}
		events, err := inner.Next(ctx)
		if !errors.Is(err, coord.ErrClosed) || !w.awaitsSuccessor(inner) {
			return events, err
		}
		select {
		case <-replaced:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// awaitsSuccessor reports whether a watcher was closed because of a switch, and not with the present engine.
func (w *watcher) awaitsSuccessor(closed coord.Watcher) bool {
	behind := w.view.IsBehind()
	w.view.mu.Lock() // waits for a Follow that has begun
	defer w.view.mu.Unlock()
	w.mu.Lock()
	defer w.mu.Unlock()
	return behind || w.mu.inner != closed
}

// Close implements coord.Watcher.
func (w *watcher) Close() {
	w.mu.Lock()
	if !w.mu.closed {
		w.mu.closed = true
		w.mu.inner.Close()
		close(w.mu.replaced)
	}
	w.mu.Unlock()
	w.view.mu.Lock()
	defer w.view.mu.Unlock()
	delete(w.view.mu.watchers, w)
}
