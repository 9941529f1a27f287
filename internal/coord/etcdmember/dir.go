package etcdmember

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"klamm/internal/base/ownership"
	"klamm/internal/base/vfs"
)

// Files of klamm beside etcd's directory "member".
const (
	lockName   = "klamm.lock"
	markerName = "klamm-member"
)

// kind is the kind of data in a data directory. Its text is the content of the marker file.
type kind string

const (
	loneKind    kind = "This directory holds the coordination data of klamm (an embedded etcd member, layout 1).\n"
	clusterKind kind = "This directory holds the coordination data of klamm (a member of an etcd cluster, layout 1).\n"
)

// dataDir is a data directory that this process has locked.
type dataDir struct {
	*os.File // the lock
	path     string
	kind     kind // "" if it was empty
}

// claimDir locks the directory. It returns an error if another process uses it, or if it contains other data than a
// klamm member's.
func claimDir(dir string) (*dataDir, error) {
	ownership.Borrow(dir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("etcd data dir: %w", err)
	}
	lock, err := lockDir(dir)
	if err != nil {
		return nil, err
	}
	d := &dataDir{File: lock, path: dir}
	if err = d.readMarker(); err == nil {
		err = d.sign()
	}
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// lockDir returns the directory's lock, which the caller must release.
func lockDir(dir string) (*os.File, error) {
	lock, err := os.OpenFile(filepath.Join(dir, lockName), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("etcd data dir: %w", err)
	}
	switch err = unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); {
	case err == nil:
		return lock, nil
	case errors.Is(err, unix.EWOULDBLOCK):
		err = fmt.Errorf("etcd data dir %s is %w%s", dir, ErrInUse, owner(lock))
	default:
		err = fmt.Errorf("lock etcd data dir %s: %w", dir, err)
	}
	return nil, errors.Join(err, lock.Close())
}

// Close releases the lock.
func (d *dataDir) Close() error { return release(d.File) }

// release closes a lock file. It ends the lock explicitly, because a child process that is starting has a copy of the
// descriptor.
func release(lock *os.File) error {
	_ = unix.Flock(int(lock.Fd()), unix.LOCK_UN) // fails only for a closed file
	return lock.Close()
}

// ErrInUse reports that another process uses the directory.
var ErrInUse = errors.New("in use by another process")

// sign writes the id of this process to the lock file, for the error message of another process that wants the
// directory.
func (d *dataDir) sign() error {
	if err := d.Truncate(0); err != nil {
		return fmt.Errorf("etcd data dir: %w", err)
	}
	if _, err := d.WriteAt([]byte(strconv.Itoa(os.Getpid())), 0); err != nil && !vfs.IsFull(err) {
		return fmt.Errorf("etcd data dir: %w", err)
	}
	return nil
}

// owner returns the process in a lock file for an error message, or "" if there is none.
func owner(lock *os.File) string {
	text := make([]byte, 20)
	n, _ := lock.ReadAt(text, 0) // the file is shorter than the buffer
	if pid, err := strconv.Atoi(string(text[:n])); err == nil {
		return fmt.Sprintf(" (pid %d)", pid)
	}
	return ""
}

// User returns the process that uses the directory, such as " (pid 4711)", or "" if no process does.
func User(dir string) string {
	lock, err := os.Open(filepath.Join(dir, lockName))
	if err != nil {
		return ""
	}
	defer func() { _ = release(lock) }() // it was only read
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_SH|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
		return owner(lock)
	}
	return ""
}

// inEmptyDir are the entries that an unused directory may have: klamm's own, and those that the root of a new volume
// has with ext4, NetApp and ZFS.
var inEmptyDir = []string{lockName, leftName, SocketName, markerName + ".tmp", "lost+found", ".snapshot", ".zfs"}

// readMarker sets the kind of the directory. It returns an error if the directory does not belong to klamm.
func (d *dataDir) readMarker() error {
	marker := filepath.Join(d.path, markerName)
	text, err := os.ReadFile(marker)
	switch {
	case err == nil && (kind(text) == loneKind || kind(text) == clusterKind):
		d.kind = kind(text)
		return nil
	case err == nil:
		return fmt.Errorf("etcd data dir %s: another version of klamm wrote %s", d.path, marker)
	case !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("etcd data dir: %w", err)
	}
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return fmt.Errorf("etcd data dir: %w", err)
	}
	for _, e := range entries {
		if !slices.Contains(inEmptyDir, e.Name()) {
			return fmt.Errorf("etcd data dir %s contains %q but no %s, so it does not belong to klamm; configure an empty directory", d.path, e.Name(), markerName)
		}
	}
	return nil
}

// mark writes the kind of the directory's data to the marker file. It must be durable before etcd writes, because
// a start refuses data without it.
func (d *dataDir) mark(k kind) error {
	if d.kind == k {
		return nil
	}
	dir, err := vfs.OpenOS(d.path)
	if err == nil {
		err = errors.Join(vfs.WriteFileAtomic(dir, markerName, []byte(k)), dir.Close())
	}
	if err != nil {
		return fmt.Errorf("etcd data dir: %w", err)
	}
	d.kind = k
	return nil
}

// hasData reports whether a member has run in the directory and left a write-ahead log.
func (d *dataDir) hasData() bool { return len(d.logs()) > 0 }

func (d *dataDir) logs() []string {
	logs, _ := filepath.Glob(filepath.Join(d.path, "member", "wal", "*.wal")) // a malformed pattern matches none
	return logs
}

// CopyMember copies the directory of a member that is not running.
func CopyMember(from, to string) (err error) {
	d, err := claimDir(from)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	ownership.Borrow(to)
	if err := os.MkdirAll(to, 0o700); err != nil {
		return err
	}
	if err := os.CopyFS(filepath.Join(to, "member"), os.DirFS(filepath.Join(from, "member"))); err != nil {
		return fmt.Errorf("copy %s: %w", from, err)
	}
	return (&dataDir{path: to}).mark(d.kind)
}
