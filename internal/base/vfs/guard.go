package vfs

import (
	"errors"
	"path"
	"syscall"
)

// Guard looks after the writes to a volume.
type Guard interface {
	// Retry is called after a write of n bytes has found no space. It repeats the write, and returns its last result.
	Retry(n int, write func() error) error
	// Wrote is called after each completed write of a file's content.
	Wrote()
	// Remove runs a removal of files, and returns its result. size returns the disk space that they take.
	Remove(size func() int64, remove func() error) error
}

// SetGuard implements Dir.
func (o *OS) SetGuard(g Guard) { o.guard = g }

// IsFull reports whether an error means that a volume or a quota has no space or no inodes left.
func IsFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// OutOfFiles reports whether the process or the system has too many open files. That is no error of the disk, and a
// retry can succeed.
func OutOfFiles(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// Unguarded returns the same tree without its Guard, so that a write which finds no space fails at once. The result is
// not closed by itself.
func Unguarded(fsys FS) FS {
	if u, ok := fsys.(interface{ Unguarded() FS }); ok {
		return u.Unguarded()
	}
	return fsys
}

// Unguarded is like the function of that name.
func (o *OS) Unguarded() FS {
	return &OS{path: o.path, root: o.root, dir: o.dir, conn: o.conn, writers: o.writers}
}

// guarded runs an operation that creates a name.
func (o *OS) guarded(create func() error) error {
	err := create()
	if o.guard != nil && IsFull(err) {
		err = o.guard.Retry(0, create)
	}
	return o.full(err)
}

// removing runs an operation that removes a file or a tree.
func (o *OS) removing(name string, remove func(string) error) error {
	if o.guard == nil {
		return o.full(remove(name))
	}
	return o.full(o.guard.Remove(func() int64 { return o.spaceOf(name) }, func() error { return remove(name) }))
}

// spaceOf returns the disk space of a file, or of the files in a tree, as far as it can read them.
func (o *OS) spaceOf(name string) (bytes int64) {
	info, err := o.root.Lstat(name)
	switch {
	case err != nil:
		return 0
	case !info.IsDir():
		return taken(info)
	}
	entries, _ := o.ReadDir(name)
	for _, e := range entries {
		bytes += o.spaceOf(path.Join(name, e.Name()))
	}
	return bytes
}

// WriteAt implements File.
func (f osFile) WriteAt(b []byte, at int64) (int, error) {
	n, err := f.File.WriteAt(b, at)
	switch {
	case f.guard == nil:
	case err == nil:
		f.guard.Wrote()
	case IsFull(err):
		return f.writeAgain(b, at)
	}
	return n, err
}

// writeAgain is separate from WriteAt, because its closure costs an allocation.
func (f osFile) writeAgain(b []byte, at int64) (n int, err error) {
	err = f.guard.Retry(len(b), func() (err error) {
		n, err = f.File.WriteAt(b, at)
		return err
	})
	return n, err
}
