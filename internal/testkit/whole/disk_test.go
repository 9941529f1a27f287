package whole

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"klamm/internal/base/vfs"
)

// logDirs are those of each broker. Each is on a disk of its own.
var logDirs = [...]string{"/simulated/a", "/simulated/b"}

type disks [len(logDirs)]*disk

const (
	diskBytes = 1 << 30
	// writeBackInterval is the longest time for which the page cache keeps a write.
	writeBackInterval = 20 * time.Second
)

// diskState is the way in which a disk treats calls.
type diskState int32

const (
	diskWorks      diskState = iota
	diskFails                // with EIO
	diskHangsSyncs           // the page cache still takes writes
	diskHangsWrites
)

// disk is a volume with one log dir.
type disk struct {
	files   *vfs.Mem
	serial  uint64       // stands for the inodes, which differ in a copy
	reserve atomic.Int64 // the size of klamm's reserve file, which needs no content
	foreign atomic.Int64 // the bytes of other programs
	unfreed atomic.Int64 // the bytes of removed files that still count
	state   atomic.Int32
}

func newDisk() *disk { return &disk{files: vfs.NewMem(), serial: rand.Uint64()} }

// withFiles returns the same disk with another content.
func (d *disk) withFiles(files *vfs.Mem) *disk {
	next := &disk{files: files, serial: d.serial}
	next.reserve.Store(d.reserve.Load())
	next.foreign.Store(d.foreign.Load())
	return next
}

func (d *disk) set(s diskState)     { d.state.Store(int32(s)) }
func (d *disk) is(s diskState) bool { return d.state.Load() == int32(s) }

func (d *disk) usage() vfs.Usage {
	files := must(d.files.Usage())
	used := files.Total - files.Usable + d.reserve.Load() + d.foreign.Load() + d.unfreed.Load()
	return vfs.Usage{Total: diskBytes, Usable: max(diskBytes-used, 0)}
}

// fill lets another program take all but some bytes.
func (d *disk) fill(leave int64) { d.foreign.Add(max(d.usage().Usable-leave, 0)) }

func (d *disk) checkSpace(bytes int64) error {
	if d.foreign.Load() > 0 && d.usage().Usable < max(bytes, 1) {
		return syscall.ENOSPC
	}
	return nil
}

// writeBack does the kernel's work.
func (w *world) writeBack() {
	for {
		w.sleep(writeBackInterval)
		if !w.holdsWriteBack.Load() {
			w.eachBroker((*machine).syncDisks)
		}
	}
}

func (m *machine) syncDisks() {
	for _, d := range m.allDisks() {
		if d.is(diskWorks) {
			d.files.SyncUnseen()
			d.unfreed.Store(0)
		}
	}
}

// mounts is the vfs.Disks of a process.
type mounts struct{ p *process }

func (m mounts) at(path string) *mount {
	i := slices.IndexFunc(logDirs[:], func(dir string) bool { return strings.HasPrefix(path, dir) })
	dir := &mount{p: m.p, disk: m.p.disks[i], path: logDirs[i]}
	dir.FS = vfs.NewFault(dir.disk.files, dir.before)
	return dir
}

func (m mounts) OpenDir(path string) (vfs.Dir, error) { return m.at(path), nil }
func (m mounts) Device(dir string) (vfs.Device, error) {
	return vfs.Device{Number: m.at(dir).disk.serial}, nil
}
func (m mounts) Usage(dir string) (vfs.Usage, error) { return m.at(dir).Usage() }
func (m mounts) Allocated(path string) int64         { return m.at(path).disk.reserve.Load() }

func (m mounts) OpenReserve(path string, _ int) (vfs.Reserve, error) {
	dir := m.at(path)
	return reserveFile{dir: dir}, dir.reach(vfs.OpOpen)
}

// mount is the way of a process to one disk.
type mount struct {
	vfs.FS
	p     *process
	disk  *disk
	path  string
	guard vfs.Guard // may be nil
}

func (m *mount) Path() string           { return m.path }
func (m *mount) SetGuard(g vfs.Guard)   { m.guard = g }
func (m *mount) Identity(string) string { return fmt.Sprint(m.disk.serial) }

func (m *mount) Unguarded() vfs.FS { return mounts{m.p}.at(m.path) }

func (m *mount) Usage() (vfs.Usage, error) {
	u := m.disk.usage()
	u.FreesLate = m.freesLate()
	return u, m.reach(vfs.OpUsage)
}

// Lock only creates the file, because a machine has one live process, and the locks of a dead one are free.
func (m *mount) Lock(name string) (io.Closer, error) {
	return m.OpenFile(name, os.O_RDWR|os.O_CREATE, vfs.FilePerm)
}

// before runs before each operation.
func (m *mount) before(op vfs.Op) error {
	m.announce(op)
	if (op.Kind == vfs.OpRename || op.Kind == vfs.OpRemove) && !strings.HasSuffix(op.Name, ".tmp") {
		defer m.p.m.takesStep()
	}
	try := func() error {
		err := m.reach(op.Kind)
		if err == nil && (op.Kind == vfs.OpWrite || op.Kind == vfs.OpMkdir) {
			err = m.disk.checkSpace(int64(op.Bytes))
		}
		return err
	}
	err := try()
	switch {
	case m.guard == nil:
	case vfs.IsFull(err):
		err = m.guard.Retry(op.Bytes, try)
	case err == nil && op.Kind == vfs.OpWrite:
		m.guard.Wrote()
	}
	if err == nil && op.Kind == vfs.OpWrite {
		m.p.m.noteMergedRecords(op)
	}
	return err
}

// reach takes the time of an operation, and returns an error if it does not get to the disk.
func (m *mount) reach(kind vfs.OpKind) error {
	switch kind {
	case vfs.OpSync, vfs.OpSyncDir, vfs.OpSyncAll, vfs.OpAwaitWriteBack, vfs.OpReadDisk:
		lag(4 * time.Millisecond)
		m.hangWhile(diskHangsSyncs)
		m.hangWhile(diskHangsWrites)
	case vfs.OpCreate, vfs.OpMkdir, vfs.OpRename, vfs.OpRemove, vfs.OpWrite, vfs.OpTruncate:
		lag(100 * time.Microsecond)
		m.hangWhile(diskHangsWrites)
	}
	if m.p.dead.Load() || m.disk.is(diskFails) {
		return syscall.EIO
	}
	return nil
}

func (m *mount) hangWhile(s diskState) {
	for m.disk.is(s) && !m.p.dead.Load() {
		time.Sleep(100 * time.Millisecond) // simulated time
	}
}

// reserveFile is a vfs.Reserve that only has a size.
type reserveFile struct {
	io.ReaderAt // nil, because the file is open for writing
	dir         *mount
}

func (f reserveFile) WriteAt(b []byte, _ int64) (int, error) { return len(b), f.dir.reach(vfs.OpWrite) }
func (f reserveFile) Sync() error                            { return f.dir.reach(vfs.OpSync) }
func (f reserveFile) Size() (int64, error)                   { return f.dir.disk.reserve.Load(), nil }
func (f reserveFile) Close() error                           { return nil }

func (f reserveFile) Allocate(n int64) error {
	if err := f.dir.disk.checkSpace(n - f.dir.disk.reserve.Load()); err != nil {
		return err
	}
	return f.Truncate(n)
}

func (f reserveFile) Truncate(n int64) error {
	err := f.dir.reach(vfs.OpTruncate)
	if err == nil {
		f.dir.disk.reserve.Store(n)
	}
	return err
}
