package etcdmember

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"klamm/internal/base/vfs"
)

// leftName is the directory in a data directory that has the data from before the last SetAside. It is a data directory
// itself.
const leftName = "left"

// SetAside empties the directory of a member that is not running, so that it can become a member of a new cluster. The
// data moves to a directory inside it, in place of earlier data there. It is safe to repeat.
func SetAside(dir string) (err error) {
	if _, err := os.Stat(filepath.Join(dir, markerName)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	d, err := claimDir(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	root, err := vfs.OpenOS(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, root.Close()) }()
	if _, err := os.Stat(filepath.Join(dir, "member")); err == nil {
		left := filepath.Join(dir, leftName)
		err := errors.Join(os.RemoveAll(left), os.Mkdir(left, 0o700), (&dataDir{path: left}).mark(d.kind))
		if err == nil {
			err = errors.Join(root.Rename("member", leftName+"/member"), root.SyncDir("."))
		}
		if err != nil {
			return fmt.Errorf("move the data of etcd to %s: %w", left, err)
		}
	}
	// The marker is last: without it, any other file makes the directory look foreign.
	return errors.Join(os.RemoveAll(filepath.Join(dir, reserveName)), os.Remove(filepath.Join(dir, markerName)), root.SyncDir("."))
}
