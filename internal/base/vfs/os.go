package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"klamm/internal/base/ownership"
)

// OS is a directory of the operating system. Names cannot refer to files outside it, neither by ".." nor by a symbolic
// link (os.Root).
type OS struct {
	path  string
	root  *os.Root
	dir   *os.File        // the same directory,
	conn  syscall.RawConn // for openBeneath
	guard Guard           // may be nil

	syncing sync.Mutex // held during SyncAll

	writers *writers // nil unless the file system speculates
}

// OpenOS opens an existing directory.
func OpenOS(dir string) (*OS, error) {
	abs, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("resolve %s: %w", dir, err)
	}
	ownership.Borrow(abs)
	root, err := os.OpenRoot(abs)
	if err != nil {
		return nil, err
	}
	d, err := root.Open(".")
	if err != nil {
		return nil, errors.Join(err, root.Close())
	}
	conn, err := d.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, d.Close(), root.Close())
	}
	o := &OS{path: abs, root: root, dir: d, conn: conn}
	if u, err := o.Usage(); err == nil && u.Speculates {
		o.writers = &writers{dirs: map[string]map[string]*written{}}
	}
	return o, nil
}

// Path returns the absolute path of the directory.
func (o *OS) Path() string { return o.path }

// Close closes the directory. Its open files stay open. A second Close does nothing.
func (o *OS) Close() error {
	err := o.dir.Close()
	if errors.Is(err, fs.ErrClosed) {
		err = nil
	}
	return errors.Join(err, o.root.Close())
}

// open opens a file of the tree. On Linux, one system call resolves a name below a directory. os.Root needs a call for
// each directory in the path, and another one to add the file to the poller, which refuses regular files.
func (o *OS) open(name string, flag int, perm fs.FileMode) (*os.File, error) {
	if f, done, err := openBeneath(o.conn, name, filepath.Join(o.path, name), flag, perm); done {
		return f, err
	}
	return o.root.OpenFile(name, flag, perm)
}

// OpenFile opens or creates a file.
func (o *OS) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	f, err := o.open(name, flag, perm)
	if IsFull(err) {
		f, err = o.openGuarded(name, flag, perm)
	}
	if err != nil {
		return nil, o.full(err)
	}
	return osFile{f, o.guard, o.writers.opened(name, flag)}, nil
}

func (o *OS) openGuarded(name string, flag int, perm fs.FileMode) (f *os.File, err error) {
	err = o.guarded(func() (err error) {
		f, err = o.open(name, flag, perm)
		return err
	})
	return f, err
}

// readFile is ReadFile with fewer system calls, where the system allows that.
func (o *OS) readFile(name string) (data []byte, done bool, err error) {
	data, done, err = readBeneath(o.conn, name)
	return data, done, o.full(err)
}

// Mkdir creates a directory.
func (o *OS) Mkdir(name string, perm fs.FileMode) error {
	return o.guarded(func() error { return o.root.Mkdir(name, perm) })
}

// MkdirAll creates a directory and its parents.
func (o *OS) MkdirAll(name string, perm fs.FileMode) error {
	return o.guarded(func() error { return o.root.MkdirAll(name, perm) })
}

// Remove unlinks a file or an empty directory.
func (o *OS) Remove(name string) error { return o.removing(name, o.root.Remove) }

// RemoveAll removes a tree.
func (o *OS) RemoveAll(name string) error { return o.removing(name, o.root.RemoveAll) }

// Rename moves a file or directory.
func (o *OS) Rename(oldName, newName string) error {
	err := o.guarded(func() error { return o.root.Rename(oldName, newName) })
	if err == nil {
		o.writers.renamed(oldName, newName)
	}
	return err
}

// Stat returns information about a file. It follows symbolic links within the tree.
func (o *OS) Stat(name string) (fs.FileInfo, error) {
	fi, err := o.root.Stat(name)
	return fi, o.full(err)
}

// SetModTime implements FS.
func (o *OS) SetModTime(name string, t time.Time) error { return o.full(o.root.Chtimes(name, t, t)) }

// ReadDir lists a directory sorted by name.
func (o *OS) ReadDir(name string) ([]fs.DirEntry, error) {
	d, err := o.open(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, o.full(err)
	}
	entries, err := d.ReadDir(-1)
	if err = errors.Join(err, d.Close()); err != nil {
		return nil, o.full(err)
	}
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries, nil
}

// SyncDir makes a directory's entries durable.
func (o *OS) SyncDir(name string) error {
	d, err := o.open(name, os.O_RDONLY, 0)
	if err != nil {
		return o.full(err)
	}
	return o.full(errors.Join(d.Sync(), d.Close()))
}

// SyncAll syncs the whole volume. It uses the descriptor that has been open since OpenOS, because a new one misses the
// errors that another program has seen.
func (o *OS) SyncAll() error {
	o.syncing.Lock()
	defer o.syncing.Unlock()
	return o.full(syncVolume(o.dir))
}

// Settle makes Usage show the writes and removals so far, where a sync does that. It has a descriptor of its own, and
// so leaves the errors to SyncAll.
func Settle(fsys FS) {
	o, ok := fsys.(*OS)
	if !ok {
		return
	}
	if d, err := o.root.Open("."); err == nil {
		_ = errors.Join(syncVolume(d), d.Close())
	}
}

// Lock takes an exclusive lock, which also excludes Kafka's brokers.
func (o *OS) Lock(name string) (io.Closer, error) {
	f, err := o.root.OpenFile(name, os.O_RDWR|os.O_CREATE, FilePerm)
	if err != nil {
		return nil, o.full(err)
	}
	held, err := tryLock(f)
	if err == nil && !held {
		err = &LockedError{Path: filepath.Join(o.path, name)}
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return lockedFile{f}, nil
}

// lockedFile is a file with the lock of tryLock.
type lockedFile struct{ *os.File }

// Close ends the lock explicitly, because a child process that is starting has a copy of the descriptor.
func (f lockedFile) Close() error {
	unlock(f.File)
	return f.File.Close()
}

// Identity is like the function of that name.
func (o *OS) Identity(name string) string { return identityBeneath(o.conn, name) }

// Usage returns the size of the volume and its free space.
func (o *OS) Usage() (Usage, error) { return UsageOf(o.path) }

// full replaces the relative path in an error of os.Root by the absolute one, so that an operator finds the file.
func (o *OS) full(err error) error {
	var pe *fs.PathError
	if errors.As(err, &pe) && !filepath.IsAbs(pe.Path) {
		return &fs.PathError{Op: strings.TrimSuffix(pe.Op, "at"), Path: filepath.Join(o.path, pe.Path), Err: pe.Err}
	}
	var le *os.LinkError
	if errors.As(err, &le) && !filepath.IsAbs(le.Old) {
		return &os.LinkError{Op: strings.TrimSuffix(le.Op, "at"), Old: filepath.Join(o.path, le.Old), New: filepath.Join(o.path, le.New), Err: le.Err}
	}
	return err
}

// osFile adds Size and a Guard to *os.File.
type osFile struct {
	*os.File
	guard  Guard   // may be nil
	handle *handle // likewise
}

// Close closes the file.
func (f osFile) Close() error {
	f.handle.close()
	return f.File.Close()
}

// Size returns the size of the file.
func (f osFile) Size() (int64, error) {
	fi, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return fi.Size(), nil
}
