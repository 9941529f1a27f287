package vfs

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Mem is a file system in memory that simulates the power cuts of a disk. Writes to a file can be lost until File.Sync,
// and changes of a directory until FS.SyncDir. CrashClone chooses the lost ones by a seed.
//
// One mutex guards the whole tree with its files. No call blocks while it holds the mutex.
type Mem struct {
	path string
	// mu guards the tree below root, every node in it and the other fields.
	mu    sync.Mutex
	root  *memNode
	locks map[string]bool

	refuses    bool // see RefuseWriteBack
	unreported bool // a write-back has failed since the last SyncAll
}

// memNode is a file or a directory. Guarded by Mem.mu.
type memNode struct {
	dir   bool
	mtime time.Time

	data    []byte    // of a file: the content that readers see
	durable []byte    // of a file: content at its last sync
	writes  []memEdit // of a file: edits since then, in order

	passed     int  // of a file: the number of those edits that were written back
	lostWrites bool // data has bytes that the disk has refused
	failed     memErrors
	handles    int // the number of open ones

	entries        map[string]*memNode // of a directory
	durableEntries map[string]*memNode
	changes        []memChange // of a directory: changes since its last sync, in order
}

// memEdit is one write (data set) or one truncation of a file.
type memEdit struct {
	off  int64 // of the write, or the size truncated to
	data []byte
}

// memChange is one change of a directory: a name refers to another node, or to none. A rename inside one directory is
// one change.
type memChange struct {
	name string
	node *memNode
	from string // name that a rename freed, or ""
}

// NewMem returns an empty file system.
func NewMem() *Mem {
	return &Mem{path: "/mem", root: newMemDir(), locks: map[string]bool{}}
}

func newMemDir() *memNode {
	return &memNode{dir: true, mtime: time.Now(), entries: map[string]*memNode{}, durableEntries: map[string]*memNode{}}
}

// Path is "/mem".
func (m *Mem) Path() string { return m.path }

// Close does nothing; the content stays.
func (m *Mem) Close() error { return nil }

// Usage returns the size of the files, on a volume of one terabyte.
func (m *Mem) Usage() (Usage, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	const total = 1 << 40
	return Usage{Total: total, Usable: total - m.root.bytes()}, nil
}

func (n *memNode) bytes() int64 {
	sum := int64(len(n.data))
	for _, c := range n.entries {
		sum += c.bytes()
	}
	return sum
}

// CrashClone returns the disk after a power cut at this moment. All synced data is there. Of the other changes of a
// directory, a prefix survives. Of the other writes to a file, none, all or some survive, and one may be incomplete.
// The seed decides. The clone has no locks.
func (m *Mem) CrashClone(seed uint64) *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := crash{choose: rand.New(rand.NewPCG(seed, 0x6b6c616d6d)).IntN, done: map[*memNode]*memNode{}}
	return &Mem{path: m.path, root: c.node(m.root), locks: map[string]bool{}}
}

// SyncedClone is like CrashClone, but has nothing that was not synced.
func (m *Mem) SyncedClone() *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := crash{choose: func(int) int { return 0 }, done: map[*memNode]*memNode{}}
	return &Mem{path: m.path, root: c.node(m.root), locks: map[string]bool{}}
}

// Clone returns the disk after the process was killed: all writes are there. The clone has no locks.
func (m *Mem) Clone() *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &Mem{path: m.path, root: m.root.clone(map[*memNode]*memNode{}), locks: map[string]bool{}}
}

func (n *memNode) clone(done map[*memNode]*memNode) *memNode {
	if seen, ok := done[n]; ok {
		return seen
	}
	out := &memNode{dir: n.dir, mtime: n.mtime, data: slices.Clone(n.data), durable: slices.Clone(n.data)}
	done[n] = out
	if n.dir {
		out.entries = make(map[string]*memNode, len(n.entries))
		for name, c := range n.entries {
			out.entries[name] = c.clone(done)
		}
		out.durableEntries = maps.Clone(out.entries)
	}
	return out
}

// crash clones a tree. A node with two names, because of an incomplete rename between directories, stays one node.
type crash struct {
	choose func(n int) int // one of n outcomes, of which 0 keeps the least
	done   map[*memNode]*memNode
}

func (c *crash) node(n *memNode) *memNode {
	if seen, ok := c.done[n]; ok {
		return seen
	}
	out := &memNode{dir: n.dir, mtime: n.mtime}
	c.done[n] = out
	if !n.dir {
		out.data = c.content(n)
		out.durable = slices.Clone(out.data)
		return out
	}
	kept := maps.Clone(n.durableEntries)
	for _, ch := range n.changes[:c.choose(len(n.changes)+1)] {
		ch.applyTo(kept)
	}
	out.entries = make(map[string]*memNode, len(kept))
	for _, name := range slices.Sorted(maps.Keys(kept)) { // sorted: the seed alone decides
		out.entries[name] = c.node(kept[name])
	}
	out.durableEntries = maps.Clone(out.entries)
	return out
}

func (c *crash) content(n *memNode) []byte {
	switch c.choose(4) {
	case 0:
		return slices.Clone(n.durable)
	case 1:
		return slices.Clone(n.stored())
	}
	out := slices.Clone(n.durable)
	for _, e := range n.writes {
		switch c.choose(4) {
		case 0: // lost
		case 1: // torn at a random byte
			if e.data != nil {
				e.data = e.data[:c.choose(len(e.data)+1)]
			}
			out = e.applyTo(out)
		default:
			out = e.applyTo(out)
		}
	}
	return out
}

func (e memEdit) applyTo(b []byte) []byte {
	if e.data == nil {
		return resize(b, e.off)
	}
	if end := e.off + int64(len(e.data)); end > int64(len(b)) {
		b = resize(b, end)
	}
	copy(b[e.off:], e.data)
	return b
}

func (ch memChange) applyTo(entries map[string]*memNode) {
	if ch.from != "" {
		delete(entries, ch.from)
	}
	if ch.node == nil {
		delete(entries, ch.name)
		return
	}
	entries[ch.name] = ch.node
}

// resize cuts or extends with zeros.
func resize(b []byte, size int64) []byte {
	if size <= int64(len(b)) {
		return b[:size]
	}
	old := len(b)
	b = slices.Grow(b, int(size)-old)[:size]
	clear(b[old:])
	return b
}

func (n *memNode) change(ch memChange) {
	ch.applyTo(n.entries)
	n.changes = append(n.changes, ch)
	n.mtime = time.Now()
}

// findLocked returns the node with a name.
func (m *Mem) findLocked(op, name string) (*memNode, error) {
	n := m.root
	for part := range strings.SplitSeq(path.Clean(name), "/") {
		if part == "." {
			continue
		}
		if !n.dir {
			return nil, m.fail(op, name, syscall.ENOTDIR)
		}
		next, ok := n.entries[part]
		if !ok {
			return nil, m.fail(op, name, syscall.ENOENT)
		}
		n = next
	}
	return n, nil
}

func (m *Mem) parentLocked(op, name string) (*memNode, string, error) {
	dir, base := path.Split(path.Clean(name))
	p, err := m.findLocked(op, "./"+dir)
	if err == nil && !p.dir {
		err = m.fail(op, name, syscall.ENOTDIR)
	}
	return p, base, err
}

func (m *Mem) fail(op, name string, err error) error {
	return &fs.PathError{Op: op, Path: path.Join(m.path, name), Err: err}
}

// OpenFile opens or creates a file.
func (m *Mem) OpenFile(name string, flag int, _ fs.FileMode) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p, base, err := m.parentLocked("open", name)
	if err != nil {
		return nil, err
	}
	n, ok := p.entries[base]
	switch {
	case !ok && flag&os.O_CREATE == 0:
		return nil, m.fail("open", name, syscall.ENOENT)
	case ok && flag&os.O_EXCL != 0:
		return nil, m.fail("open", name, syscall.EEXIST)
	case ok && n.dir:
		return nil, m.fail("open", name, syscall.EISDIR)
	case !ok:
		n = &memNode{mtime: time.Now()}
		p.change(memChange{name: base, node: n})
	case flag&os.O_TRUNC != 0:
		n.edit(memEdit{off: 0})
	}
	n.handles++
	return &memFile{fs: m, name: name, node: n, knownErrors: n.failed.known()}, nil
}

// Mkdir creates a directory.
func (m *Mem) Mkdir(name string, _ fs.FileMode) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mkdirLocked(name)
}

func (m *Mem) mkdirLocked(name string) error {
	p, base, err := m.parentLocked("mkdir", name)
	if err != nil {
		return err
	}
	if _, ok := p.entries[base]; ok {
		return m.fail("mkdir", name, syscall.EEXIST)
	}
	p.change(memChange{name: base, node: newMemDir()})
	return nil
}

// MkdirAll creates a directory and its parents.
func (m *Mem) MkdirAll(name string, _ fs.FileMode) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	prefix := "."
	for part := range strings.SplitSeq(path.Clean(name), "/") {
		prefix = path.Join(prefix, part)
		if n, err := m.findLocked("mkdir", prefix); err == nil && n.dir {
			continue
		}
		if err := m.mkdirLocked(prefix); err != nil {
			return err
		}
	}
	return nil
}

// Remove unlinks a file or an empty directory.
func (m *Mem) Remove(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	p, base, err := m.parentLocked("remove", name)
	if err != nil {
		return err
	}
	n, ok := p.entries[base]
	if !ok {
		return m.fail("remove", name, syscall.ENOENT)
	}
	if len(n.entries) > 0 {
		return m.fail("remove", name, syscall.ENOTEMPTY)
	}
	p.change(memChange{name: base})
	return nil
}

// RemoveAll removes a tree. It returns nil if the name does not exist.
func (m *Mem) RemoveAll(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	p, base, err := m.parentLocked("remove", name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if _, ok := p.entries[base]; ok {
		p.change(memChange{name: base})
	}
	return nil
}

// Rename moves a file or directory.
func (m *Mem) Rename(oldName, newName string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	link := func(err error) error {
		return &os.LinkError{Op: "rename", Old: path.Join(m.path, oldName), New: path.Join(m.path, newName), Err: err}
	}
	from, oldBase, err := m.parentLocked("rename", oldName)
	if err != nil {
		return err
	}
	to, newBase, err := m.parentLocked("rename", newName)
	if err != nil {
		return err
	}
	n, ok := from.entries[oldBase]
	if !ok {
		return link(syscall.ENOENT)
	}
	if there, ok := to.entries[newBase]; ok && there != n {
		switch {
		case there.dir && !n.dir:
			return link(syscall.EISDIR)
		case !there.dir && n.dir:
			return link(syscall.ENOTDIR)
		case len(there.entries) > 0:
			return link(syscall.ENOTEMPTY)
		}
	}
	if from == to {
		from.change(memChange{name: newBase, node: n, from: oldBase})
		return nil
	}
	to.change(memChange{name: newBase, node: n})
	from.change(memChange{name: oldBase})
	return nil
}

// Stat describes a file.
func (m *Mem) Stat(name string) (fs.FileInfo, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.findLocked("stat", name)
	if err != nil {
		return nil, err
	}
	return n.info(path.Base(name)), nil
}

// SetModTime implements FS.
func (m *Mem) SetModTime(name string, t time.Time) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.findLocked("chtimes", name)
	if err == nil {
		n.mtime = t
	}
	return err
}

// ReadDir lists a directory sorted by name.
func (m *Mem) ReadDir(name string) ([]fs.DirEntry, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.findLocked("open", name)
	if err != nil {
		return nil, err
	}
	if !n.dir {
		return nil, m.fail("readdir", name, syscall.ENOTDIR)
	}
	out := make([]fs.DirEntry, 0, len(n.entries))
	for _, base := range slices.Sorted(maps.Keys(n.entries)) {
		out = append(out, fs.FileInfoToDirEntry(n.entries[base].info(base)))
	}
	return out, nil
}

// SyncDir makes a directory's entries durable.
func (m *Mem) SyncDir(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.findLocked("open", name)
	if err != nil {
		return err
	}
	n.sync()
	return nil
}

// SyncAll makes everything durable.
func (m *Mem) SyncAll() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.root.walk(m.syncLocked)
	if m.unreported {
		m.unreported = false
		return m.fail("syncfs", ".", syscall.EIO)
	}
	return nil
}

// sync makes one node durable.
func (n *memNode) sync() {
	for _, e := range n.writes {
		n.durable = e.applyTo(n.durable)
	}
	for _, ch := range n.changes {
		ch.applyTo(n.durableEntries)
	}
	n.writes, n.changes, n.passed = nil, nil, 0
}

// Lock takes a lock that only this Mem knows.
func (m *Mem) Lock(name string) (io.Closer, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p, base, err := m.parentLocked("lock", name)
	if err != nil {
		return nil, err
	}
	if m.locks[name] {
		return nil, &LockedError{Path: path.Join(m.path, name)}
	}
	if _, ok := p.entries[base]; !ok {
		p.change(memChange{name: base, node: &memNode{mtime: time.Now()}})
	}
	m.locks[name] = true
	return memLock{m, name}, nil
}

type memLock struct {
	fs   *Mem
	name string
}

// Close releases the lock.
func (l memLock) Close() error {
	l.fs.mu.Lock()
	defer l.fs.mu.Unlock()
	delete(l.fs.locks, l.name)
	return nil
}
