package commitlog

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"

	"klamm/internal/base/vfs"
)

// carryAside copies the records that were set aside in the log's directory, and the notes about lost ones. They may be
// the only copy, and the only report of a loss. It skips those that this Move has copied.
func (mv *Move) carryAside() error {
	from, to := mv.from.dir, mv.to.dir
	from.aside.Lock()
	sets := slices.DeleteFunc(slices.Clone(from.aside.list), func(a *SetAside) bool { return a.log != mv.from || mv.carried[a] })
	from.aside.Unlock()
	for _, a := range sets {
		copied := *a
		copied.log = mv.to
		if err := a.copyTo(&copied); err != nil {
			return err
		}
		to.aside.Lock()
		isEarlierCopy := func(other *SetAside) bool { return other.log == mv.to && other.name == a.name }
		to.aside.list = append(slices.DeleteFunc(to.aside.list, isEarlierCopy), &copied)
		to.aside.Unlock()
		mv.carried[a] = true
	}
	return nil
}

// copyTo durably copies the files. Some may be gone, because a person or trimAside can remove them at any time.
func (a *SetAside) copyTo(target *SetAside) error {
	from, to := a.log, target.log
	entries, err := from.dir.fs.ReadDir(from.path(a.name))
	if err != nil {
		return from.ioError(removeIfThere(err))
	}
	if err := to.dir.fs.Mkdir(to.path(a.name), vfs.DirPerm); err != nil && !errors.Is(err, fs.ErrExist) {
		return to.ioError(err)
	}
	for _, e := range entries {
		if e.IsDir() {
			continue
		}
		if err := copyFile(from, to, path.Join(a.name, e.Name())); err != nil {
			return err
		}
	}
	return to.ioError(errors.Join(to.dir.fs.SyncDir(to.path(a.name)), to.dir.fs.SyncDir(*to.name.Load())))
}

// copyFile copies a file from the directory of one log to that of another, and syncs it. An error counts for the log
// whose disk has returned it.
func copyFile(from, to *Log, name string) (err error) {
	in, err := from.dir.fs.OpenFile(from.path(name), os.O_RDONLY, 0)
	if err != nil {
		return from.ioError(removeIfThere(err))
	}
	defer func() { _ = in.Close() }() // it was only read
	out, err := to.dir.fs.OpenFile(to.path(name), os.O_RDWR|os.O_CREATE, vfs.FilePerm)
	if err != nil {
		return to.ioError(err)
	}
	defer func() {
		if closeErr := out.Close(); err == nil {
			err = to.ioError(closeErr)
		}
	}()
	buf := make([]byte, copyBuffer)
	for pos := int64(0); ; pos += int64(len(buf)) {
		n, readErr := in.ReadAt(buf, pos)
		if readErr != nil && readErr != io.EOF {
			return from.ioError(readErr)
		}
		if _, err := out.WriteAt(buf[:n], pos); err != nil {
			return to.ioError(err)
		}
		if n < len(buf) {
			return to.ioError(out.Sync())
		}
	}
}
