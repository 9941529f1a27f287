package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"time"
)

// OpKind names a file-system operation.
type OpKind uint8

// The operations that an Injector gets. Close and Path cannot fail.
const (
	OpOpen OpKind = iota
	OpCreate
	OpMkdir
	OpRemove
	OpRename
	OpStat
	OpReadDir
	OpSyncDir
	OpSyncAll
	OpLock
	OpUsage
	OpRead
	OpWrite
	OpSync
	OpTruncate
	OpSize
	OpWriteBack
	OpAwaitWriteBack
	OpReadDisk
)

var opNames = [...]string{"open", "create", "mkdir", "remove", "rename", "stat", "readdir", "syncdir", "syncall", "lock", "usage", "read", "write", "sync", "truncate", "size",
	"writeback", "awaitwriteback", "readdisk"}

// String returns the operation's name in lower case.
func (k OpKind) String() string { return opNames[k] }

// Op is one operation before it runs.
type Op struct {
	Kind    OpKind
	Name    string
	NewName string // of a rename
	Offset  int64  // of a read, write or truncation
	Bytes   int    // of a read, write or write-back
}

// Injector is called before every operation. If it returns an error, the operation does not run and returns that error.
// It may be called concurrently.
type Injector func(Op) error

// PartialWrite is an error of an Injector for an OpWrite. The first N bytes are written, and the write then returns
// Err.
type PartialWrite struct {
	N   int
	Err error
}

// Error returns the inner error's text.
func (e *PartialWrite) Error() string { return e.Err.Error() }

// Unwrap returns the inner error.
func (e *PartialWrite) Unwrap() error { return e.Err }

// Fault is an FS that calls an Injector before every operation.
type Fault struct {
	fs     FS
	inject Injector
}

// NewFault wraps an FS.
func NewFault(fsys FS, inject Injector) *Fault { return &Fault{fs: fsys, inject: inject} }

// check calls the injector and wraps its error like an error of the operating system.
func (f *Fault) check(op Op) error {
	err := f.inject(op)
	var partial *PartialWrite
	if err == nil || errors.As(err, &partial) {
		return err
	}
	return &fs.PathError{Op: op.Kind.String(), Path: f.fs.Path() + "/" + op.Name, Err: err}
}

// Path returns the path of the inner FS.
func (f *Fault) Path() string { return f.fs.Path() }

// Close closes the inner FS.
func (f *Fault) Close() error { return f.fs.Close() }

// OpenFile implements FS. The Injector gets an OpCreate if the flag may create a file, else an OpOpen.
func (f *Fault) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	kind := OpOpen
	if flag&os.O_CREATE != 0 {
		kind = OpCreate
	}
	if err := f.check(Op{Kind: kind, Name: name}); err != nil {
		return nil, err
	}
	inner, err := f.fs.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return &faultFile{fs: f, name: name, inner: inner}, nil
}

// Mkdir implements FS. The Injector gets an OpMkdir.
func (f *Fault) Mkdir(name string, perm fs.FileMode) error {
	return f.do(Op{Kind: OpMkdir, Name: name}, func() error { return f.fs.Mkdir(name, perm) })
}

// MkdirAll implements FS. The Injector gets an OpMkdir.
func (f *Fault) MkdirAll(name string, perm fs.FileMode) error {
	return f.do(Op{Kind: OpMkdir, Name: name}, func() error { return f.fs.MkdirAll(name, perm) })
}

// Remove implements FS. The Injector gets an OpRemove.
func (f *Fault) Remove(name string) error {
	return f.do(Op{Kind: OpRemove, Name: name}, func() error { return f.fs.Remove(name) })
}

// RemoveAll implements FS. The Injector gets one OpRemove for the whole tree.
func (f *Fault) RemoveAll(name string) error {
	return f.do(Op{Kind: OpRemove, Name: name}, func() error { return f.fs.RemoveAll(name) })
}

// Rename implements FS. The Injector gets an OpRename.
func (f *Fault) Rename(oldName, newName string) error {
	return f.do(Op{Kind: OpRename, Name: oldName, NewName: newName}, func() error { return f.fs.Rename(oldName, newName) })
}

// SetModTime implements FS. It changes no content and no name, so the Injector gets an OpStat.
func (f *Fault) SetModTime(name string, t time.Time) error {
	if err := f.check(Op{Kind: OpStat, Name: name}); err != nil {
		return err
	}
	return f.fs.SetModTime(name, t)
}

// Stat implements FS. The Injector gets an OpStat.
func (f *Fault) Stat(name string) (fs.FileInfo, error) {
	if err := f.check(Op{Kind: OpStat, Name: name}); err != nil {
		return nil, err
	}
	return f.fs.Stat(name)
}

// ReadDir implements FS. The Injector gets an OpReadDir.
func (f *Fault) ReadDir(name string) ([]fs.DirEntry, error) {
	if err := f.check(Op{Kind: OpReadDir, Name: name}); err != nil {
		return nil, err
	}
	return f.fs.ReadDir(name)
}

// SyncDir implements FS. The Injector gets an OpSyncDir.
func (f *Fault) SyncDir(name string) error {
	return f.do(Op{Kind: OpSyncDir, Name: name}, func() error { return f.fs.SyncDir(name) })
}

// SyncAll implements FS. The Injector gets an OpSyncAll.
func (f *Fault) SyncAll() error { return f.do(Op{Kind: OpSyncAll}, f.fs.SyncAll) }

// Lock implements FS. The Injector gets an OpLock.
func (f *Fault) Lock(name string) (io.Closer, error) {
	if err := f.check(Op{Kind: OpLock, Name: name}); err != nil {
		return nil, err
	}
	return f.fs.Lock(name)
}

// Usage implements FS. The Injector gets an OpUsage.
func (f *Fault) Usage() (Usage, error) {
	if err := f.check(Op{Kind: OpUsage}); err != nil {
		return Usage{}, err
	}
	return f.fs.Usage()
}

func (f *Fault) do(op Op, run func() error) error {
	if err := f.check(op); err != nil {
		return err
	}
	return run()
}

// faultFile calls the Injector before every operation on an open file.
type faultFile struct {
	fs    *Fault
	name  string
	inner File
}

func (f *faultFile) ReadAt(b []byte, off int64) (int, error) {
	if err := f.fs.check(Op{Kind: OpRead, Name: f.name, Offset: off, Bytes: len(b)}); err != nil {
		return 0, err
	}
	return f.inner.ReadAt(b, off)
}

func (f *faultFile) WriteAt(b []byte, off int64) (int, error) {
	err := f.fs.check(Op{Kind: OpWrite, Name: f.name, Offset: off, Bytes: len(b)})
	var partial *PartialWrite
	if errors.As(err, &partial) {
		n, werr := f.inner.WriteAt(b[:min(partial.N, len(b))], off)
		return n, errors.Join(&fs.PathError{Op: "write", Path: f.fs.Path() + "/" + f.name, Err: partial.Err}, werr)
	}
	if err != nil {
		return 0, err
	}
	return f.inner.WriteAt(b, off)
}

func (f *faultFile) Sync() error {
	return f.fs.do(Op{Kind: OpSync, Name: f.name}, f.inner.Sync)
}

func (f *faultFile) writeBack(size int64) {
	if f.fs.check(Op{Kind: OpWriteBack, Name: f.name, Bytes: int(size)}) == nil {
		WriteBack(f.inner, size)
	}
}

func (f *faultFile) awaitWriteBack() error {
	return f.fs.do(Op{Kind: OpAwaitWriteBack, Name: f.name}, func() error { return AwaitWriteBack(f.inner) })
}

func (f *faultFile) readDisk(b []byte, off int64) (int, error) {
	if err := f.fs.check(Op{Kind: OpReadDisk, Name: f.name, Offset: off, Bytes: len(b)}); err != nil {
		return 0, err
	}
	return readDisk(f.inner, b, off)
}

func (f *faultFile) Truncate(size int64) error {
	return f.fs.do(Op{Kind: OpTruncate, Name: f.name, Offset: size}, func() error { return f.inner.Truncate(size) })
}

func (f *faultFile) Size() (int64, error) {
	if err := f.fs.check(Op{Kind: OpSize, Name: f.name}); err != nil {
		return 0, err
	}
	return f.inner.Size()
}

func (f *faultFile) Close() error { return f.inner.Close() }
