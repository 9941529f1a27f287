package whole

import (
	"slices"
	"sync"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
)

// A watcher is called before each operation of a live process on a disk, until it returns true. It must not wait.
type watcher func(*mount, vfs.Op) (isDone bool)

type watchers struct {
	mu  sync.Mutex
	all []*watcher
}

func (ws *watchers) add(f watcher) (remove func()) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.all = append(ws.all, &f)
	return func() {
		ws.mu.Lock()
		defer ws.mu.Unlock()
		ws.all = slices.DeleteFunc(ws.all, func(other *watcher) bool { return other == &f })
	}
}

// announce tells the watchers of an operation.
func (m *mount) announce(op vfs.Op) {
	if m.p.dead.Load() {
		return
	}
	w := m.p.m.w
	if op.Kind == vfs.OpRename && op.Name == logfile.JournalSpare {
		w.reach(journalWraps)
	}
	w.watchers.mu.Lock()
	defer w.watchers.mu.Unlock()
	w.watchers.all = slices.DeleteFunc(w.watchers.all, func(f *watcher) bool { return (*f)(m, op) })
}

// awaitOp reports whether an operation that matches has begun within some seconds. Writes and syncs take time, so a
// fault of the caller precedes their effect.
func (w *world) awaitOp(matches watcher) bool {
	begun := make(chan struct{})
	defer w.watchers.add(func(m *mount, op vfs.Op) bool {
		if !matches(m, op) {
			return false
		}
		close(begun)
		return true
	})()
	select {
	case <-begun:
		return true
	case <-time.After(5 * time.Second):
		return false
	}
}
