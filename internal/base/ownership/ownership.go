// Package ownership keeps a command under sudo from leaving files that the broker cannot use. What root creates in
// another user's directory goes to that user. A directory that everybody can write has no such user.
//
// Refusing root would break brokers that run as root on purpose, and giving up its rights would keep a command from
// reading root's files. For other users than root, nothing changes owners.
package ownership

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
)

// borrowed has the trees for Return, by their paths. Like the user id, they belong to the whole process.
var borrowed struct {
	sync.Mutex
	trees map[string]*tree
}

// Borrow notes a directory for Return. It must precede the first write. For a missing directory, the owner of the
// nearest existing parent counts. It is for directories in which libraries create files, too.
func Borrow(dir string) {
	dir, err := filepath.Abs(dir)
	if err != nil || os.Geteuid() != 0 {
		return
	}
	borrowed.Lock()
	defer borrowed.Unlock()
	if borrowed.trees[dir] != nil {
		return
	}
	t := openTree(nearest(dir))
	if t == nil {
		return
	}
	_ = t.eachOfRoot(func(name string) error { // Return meets the same errors
		t.older[name] = true
		return nil
	})
	if borrowed.trees == nil {
		borrowed.trees = map[string]*tree{}
	}
	borrowed.trees[dir] = t
}

// Return gives root's new files in the borrowed directories to their owners. A process calls it before it exits.
func Return() error {
	borrowed.Lock()
	defer borrowed.Unlock()
	var errs []error
	for dir, t := range borrowed.trees {
		if err := errors.Join(t.eachOfRoot(t.give), t.dir.Close()); err != nil {
			errs = append(errs, fmt.Errorf("files in %s still belong to root, so give them to %s with chown: %w",
				dir, userName(t.uid), err))
		}
	}
	clear(borrowed.trees)
	return errors.Join(errs...)
}

// Inherit gives one new file or directory to the owner of its parent at once, for a broker that is running.
func Inherit(path string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	t := openTree(filepath.Dir(path), filepath.Base(path))
	if t == nil {
		return nil
	}
	return errors.Join(t.give(t.top), t.dir.Close())
}

// nearest returns the longest part of an absolute path that exists, and the next name, or "." if all of it exists.
func nearest(path string) (dir, next string) {
	for dir, next = path, "."; ; dir, next = filepath.Dir(dir), filepath.Base(dir) {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
			return dir, next
		}
	}
}

// A tree has the files at and below top, in another user's directory.
type tree struct {
	dir      *os.Root // the user's symbolic links cannot lead out of it
	top      string
	uid, gid int
	older    map[string]bool // what root had before; it stays root's, with all that is in it
}

// openTree returns nil if dir is not another user's, or cannot be opened. The caller's own access reports that.
func openTree(dir, top string) *tree {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil
	}
	info, err := root.Stat(".")
	if err != nil || stat(info).Uid == 0 || info.Mode().Perm()&0o002 != 0 {
		_ = root.Close()
		return nil
	}
	return &tree{dir: root, top: top, uid: int(stat(info).Uid), gid: int(stat(info).Gid), older: map[string]bool{}}
}

// eachOfRoot visits root's files and directories, except for older ones. It continues after errors, and returns one.
func (t *tree) eachOfRoot(visit func(name string) error) (failure error) {
	_ = fs.WalkDir(t.dir.FS(), t.top, func(name string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		if err == nil && stat(info).Uid == 0 && !t.older[name] && (info.IsDir() || info.Mode().IsRegular()) {
			err = visit(name)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
			failure = err
		}
		if err == nil && info.IsDir() && t.older[name] {
			return fs.SkipDir
		}
		return nil
	})
	return failure
}

// give examines the open file, because the user could replace it by a hard link to any file of root.
func (t *tree) give(name string) error {
	f, err := t.dir.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // nothing was written
	info, err := f.Stat()
	if err != nil || stat(info).Uid != 0 || !info.IsDir() && stat(info).Nlink > 1 {
		return err
	}
	err = f.Chown(t.uid, t.gid)
	if errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		return nil // a container without that right or that user, or a share with fixed owners
	}
	return err
}

func stat(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }
