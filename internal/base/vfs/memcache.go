package vfs

import (
	"slices"
	"syscall"
)

// This file gives Mem the behaviour of Linux's page cache after a failed write-back; see pagecache.go.

// memErrors counts the failed write-backs of a file.
type memErrors struct {
	count int
	seen  bool // a sync has reported the last one
}

// known returns the number of errors that a new descriptor does not get.
func (e memErrors) known() int {
	if e.seen {
		return e.count
	}
	return 0
}

// RefuseWriteBack begins or ends a time in which the disk takes no contents of files, as a full thin volume. Writes
// still succeed. Those that are written back in that time stay readable, and leave zeros or older bytes on the disk.
func (m *Mem) RefuseWriteBack(refuse bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.refuses = refuse
}

// SyncUnseen is like SyncAll for the kernel's own work, which reports no error to anybody.
func (m *Mem) SyncUnseen() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.root.walk(m.syncLocked)
}

// DropCaches makes reads return what the disk has, or will have. Files that are not open also forget their errors.
func (m *Mem) DropCaches() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.root.walk(func(n *memNode) {
		n.data, n.lostWrites = n.stored(), false
		if n.handles == 0 {
			n.failed = memErrors{}
		}
	})
}

func (n *memNode) walk(visit func(*memNode)) {
	visit(n)
	for _, c := range n.entries {
		c.walk(visit)
	}
}

// stored returns a file's content without the writes that are lost.
func (n *memNode) stored() []byte {
	if !n.lostWrites {
		return n.data
	}
	b := slices.Clone(n.durable)
	for _, e := range n.writes {
		b = e.applyTo(b)
	}
	return b
}

// writeBackLocked passes a file's new writes to the disk, which does not make them durable.
func (m *Mem) writeBackLocked(n *memNode) {
	for ; n.passed < len(n.writes); n.passed++ {
		if e := n.writes[n.passed]; m.refuses && len(e.data) > 0 {
			n.writes[n.passed] = memEdit{off: e.off + int64(len(e.data)), data: []byte{}} // only the size grows
			n.lostWrites, n.failed, m.unreported = true, memErrors{count: n.failed.count + 1}, true
		}
	}
}

func (m *Mem) syncLocked(n *memNode) {
	m.writeBackLocked(n)
	n.sync()
}

// takeErrorLocked returns an error if a write-back has failed of which this descriptor has not learned.
func (f *memFile) takeErrorLocked(op string) error {
	failed := &f.node.failed
	if f.knownErrors == failed.count {
		return nil
	}
	f.knownErrors, failed.seen = failed.count, true
	return f.fs.fail(op, f.name, syscall.EIO)
}

func (f *memFile) awaitWriteBack() error {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if err := f.check("write back"); err != nil {
		return err
	}
	f.fs.writeBackLocked(f.node)
	return f.takeErrorLocked("write back")
}

func (f *memFile) readDisk(b []byte, off int64) (int, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	f.fs.writeBackLocked(f.node)
	stored := f.node.stored()
	return copy(b, stored[min(off, int64(len(stored))):]), nil
}
