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

// removedName is a file among the data of a member whose removal a quorum has confirmed. It moves to leftName with that
// data. So a broker that stops before it has a new member still knows that it was removed, and not just never added.
const removedName = "member/removed"

// setRemovedAside is SetAside for such data.
func setRemovedAside(dir string) error {
	if err := os.WriteFile(filepath.Join(dir, removedName), nil, 0o600); err != nil {
		return err
	}
	return SetAside(dir)
}

// hadRemovedMember reports whether the data that was last set aside is that of a removed member.
func hadRemovedMember(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, leftName, removedName))
	return err == nil
}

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
