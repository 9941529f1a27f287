// Package vfs is the file-system port: one FS is one directory tree, a broker's log dir.
//
// There are three implementations. OS is a real directory; os.Root ensures that no name refers to a file outside it.
// Mem is memory that behaves like a disk: CrashClone returns the contents after a power cut. Fault is another FS with
// errors that the caller injects.
//
// Names are slash-separated and relative to the tree's root; "." is the root. Errors are *fs.PathError or *os.LinkError
// and name the operation, the path and the errno.
package vfs

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"time"
)

// FS is a directory tree. Safe for concurrent use.
type FS interface {
	// Path is the root's path, for messages only.
	Path() string
	// OpenFile accepts os.O_RDONLY, O_RDWR, O_CREATE, O_EXCL and O_TRUNC. There is no O_APPEND: each write has a
	// position, so that a partial write can be repeated at the same position.
	OpenFile(name string, flag int, perm fs.FileMode) (File, error)
	Mkdir(name string, perm fs.FileMode) error
	MkdirAll(name string, perm fs.FileMode) error
	// Remove unlinks a file or an empty directory.
	Remove(name string) error
	RemoveAll(name string) error
	// Rename replaces a file of the new name atomically.
	Rename(oldName, newName string) error
	Stat(name string) (fs.FileInfo, error)
	// SetModTime changes the modification time of a file. A power cut can bring the former one back.
	SetModTime(name string, t time.Time) error
	// ReadDir lists a directory sorted by name.
	ReadDir(name string) ([]fs.DirEntry, error)
	// SyncDir makes the creates, removes and renames done inside a directory durable.
	SyncDir(name string) error
	// SyncAll makes all files and names on the tree's volume durable. This is cheaper than many Syncs. It fails if
	// a write-back has failed since the last call, or since the tree was opened. It returns errors.ErrUnsupported if the
	// system would not report that. Each file then needs its own Sync.
	SyncAll() error
	// Lock creates a file and takes an exclusive lock on it. It returns a *LockedError if the lock is taken.
	Lock(name string) (io.Closer, error)
	// Usage returns the size and the free space of the tree's volume.
	Usage() (Usage, error)
	Close() error
}

// File is an open file. Reads and writes have a position. Concurrent use is safe if the ranges do not overlap.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Sync makes the file's content and size durable (not its name: see FS.SyncDir).
	Sync() error
	Truncate(size int64) error
	Size() (int64, error)
}

// WholeFile is a size for WriteBack.
const WholeFile = 0

// WriteBack asks the system to begin to write a file's first bytes to the disk, if the system has such a call. A later
// Sync or SyncAll is then faster. WriteBack itself makes nothing durable, and returns no error.
func WriteBack(f File, size int64) {
	if w, ok := f.(interface{ writeBack(int64) }); ok {
		w.writeBack(size)
	}
}

// SyncData is like Sync, but the file's times need not become durable. That saves work on systems with such a call.
func SyncData(f File) error {
	if s, ok := f.(interface{ syncData() error }); ok {
		return s.syncData()
	}
	return f.Sync()
}

// Identity returns a word that differs between a file and its copies, and stays the same while the file exists. It
// returns "" if the system has none.
func Identity(fsys FS, name string) string {
	if o, ok := fsys.(interface{ Identity(name string) string }); ok {
		return o.Identity(name)
	}
	return ""
}

// Usage is the size of a volume in bytes.
type Usage struct {
	Total  int64
	Usable int64 // free space for an unprivileged process
	// Reserved is the free space that an unprivileged process cannot use. On a volume with a quota, or on a thin one,
	// it can be most of Total.
	Reserved int64
	// Inodes is the largest number of files; 0 if the volume has no such limit.
	Inodes, FreeInodes int64
	// FreesLate is set if the space of a removed file may show much later, or stay with a snapshot.
	FreesLate bool
	// CountsLate is set if writes only show after a sync of the volume, or its next commit.
	CountsLate bool
	// Speculates is set if Speculative can find space.
	Speculates bool
}

// Capacity returns the space that is in use or usable.
func (u Usage) Capacity() int64 { return u.Total - u.Reserved }

// UsedPercent returns the used share of the capacity, as df does. It returns 0 if the size is unknown.
func (u Usage) UsedPercent() float64 {
	switch {
	case u.Total <= 0:
		return 0
	case u.Usable <= 0:
		return 100
	}
	return 100 * (1 - float64(u.Usable)/float64(u.Capacity()))
}

// LockedError is returned if another process, or another holder in this one, has the lock.
type LockedError struct {
	Path string // of the lock file
}

// Error names the lock file.
func (e *LockedError) Error() string {
	return fmt.Sprintf("lock %s: held by another process", e.Path)
}

// FilePerm and DirPerm are the modes of new files and directories: only the broker's account may read records.
const (
	FilePerm fs.FileMode = 0o600
	DirPerm  fs.FileMode = 0o700
)

// ReadFile returns a file's whole content.
func ReadFile(fsys FS, name string) ([]byte, error) {
	if o, ok := fsys.(*OS); ok {
		if b, done, err := o.readFile(name); done {
			return b, err
		}
	}
	f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // opened for reading: nothing to lose
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	b := make([]byte, size)
	n, err := f.ReadAt(b, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return b[:n], nil
}

// WriteFile writes a file in place, without making it durable.
func WriteFile(fsys FS, name string, data []byte) error {
	return writeFile(fsys, name, data, false)
}

// WriteFileSync writes a file in place and makes its content, not its name, durable.
func WriteFileSync(fsys FS, name string, data []byte) error {
	return writeFile(fsys, name, data, true)
}

func writeFile(fsys FS, name string, data []byte, sync bool) error {
	f, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, FilePerm)
	if err != nil {
		return err
	}
	if len(data) > 0 {
		_, err = f.WriteAt(data, 0)
	}
	if err == nil && sync {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// WriteFileAtomic replaces a file durably: <name>.tmp, fsync, rename, fsync of the parent. A crash leaves the old or
// the new content.
func WriteFileAtomic(fsys FS, name string, data []byte) error {
	return replaceFile(fsys, name, bytes.NewReader(data))
}

func replaceFile(fsys FS, name string, content io.Reader) error {
	tmp := name + ".tmp"
	f, err := createAnew(fsys, tmp)
	if err != nil {
		return err
	}
	if _, err = io.Copy(io.NewOffsetWriter(f, 0), content); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		_ = fsys.Remove(tmp) // it may be large; otherwise the next attempt removes it
		return err
	}
	if err := fsys.Rename(tmp, name); err != nil {
		return err
	}
	return fsys.SyncDir(path.Dir(name))
}

// createAnew does not reuse a file of that name, whose sync could report the error of an earlier write.
func createAnew(fsys FS, name string) (File, error) {
	const flag = os.O_RDWR | os.O_CREATE | os.O_EXCL
	f, err := fsys.OpenFile(name, flag, FilePerm)
	if !errors.Is(err, fs.ErrExist) {
		return f, err
	}
	if err := fsys.Remove(name); err != nil {
		return nil, err
	}
	return fsys.OpenFile(name, flag, FilePerm)
}
