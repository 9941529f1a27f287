// Package inplace reads the disks of a stopped node for package convert, and changes them by its plan.
//
// It deletes nothing of the program that has used them, and copies no record. What the other program must not find is
// renamed into a directory that both ignore.
package inplace

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"klamm/internal/base/ownership"
	"klamm/internal/base/vfs"
	"klamm/internal/compat/convert"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// Node is a stopped node with its directories.
type Node struct {
	Direction convert.Direction
	Kafka     convert.KafkaNode
	// HasMember is set if the directory of klamm's etcd is in use. A broker on another store has the setting, too.
	HasMember bool

	// dirs are in the order in which they change. The first one stops the program that has used them, and the last one
	// lets the other one start.
	dirs     []*dir
	metadata *dir // one of dirs
	// etcd is the directory of klamm's etcd, if it exists and is outside of dirs.
	etcd  vfs.FS
	locks []io.Closer
}

// dir is a directory with a meta.properties.
type dir struct {
	vfs.FS
	hasLogs bool
	etcd    string // the entry that contains klamm's etcd, or ""
}

// Open locks the directories of a node. etcdDir is that of klamm's etcd, or "". Directories that only Kafka needs are
// created if create is set, and otherwise count as empty.
func Open(direction convert.Direction, kafka convert.KafkaNode, etcdDir string, create bool) (n *Node, err error) {
	n = &Node{Direction: direction, Kafka: kafka}
	defer func() {
		if err != nil {
			err = errors.Join(err, n.Close())
		}
	}()
	for _, path := range append(slices.Clone(kafka.LogDirs), kafka.MetadataDir) {
		path = Canonical(path)
		at := slices.IndexFunc(n.dirs, func(d *dir) bool { return d.Path() == path })
		if at < 0 {
			d := &dir{hasLogs: kafka.IsBroker && slices.ContainsFunc(kafka.LogDirs, func(p string) bool { return Canonical(p) == path })}
			if err := n.open(d, path, create); err != nil {
				return n, err
			}
			at = len(n.dirs) - 1
		}
		n.metadata = n.dirs[at]
	}
	return n, n.arrange(etcdDir)
}

// Canonical returns a path that is the same for all names of a directory.
func Canonical(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		path = abs
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(Canonical(parent), filepath.Base(path))
	}
	return path
}

// absent stands for a directory that a dry run does not create.
type absent struct {
	*vfs.Mem
	path string
}

func (a absent) Path() string { return a.path }

func (n *Node) open(d *dir, path string, create bool) error {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) && !d.hasLogs {
		if !create {
			d.FS, n.dirs = absent{vfs.NewMem(), path}, append(n.dirs, d)
			return nil
		}
		ownership.Borrow(path)
		if err := os.MkdirAll(path, vfs.DirPerm); err != nil {
			return err
		}
	}
	fsys, err := vfs.OpenOS(path)
	if err != nil {
		return err
	}
	d.FS, n.dirs = fsys, append(n.dirs, d)
	if info, err := d.Stat(logfile.Meta); err == nil && os.Geteuid() == 0 {
		if stat, ok := info.Sys().(*syscall.Stat_t); ok && stat.Uid != 0 {
			return convert.Refuse("%s belongs to user %d, who could not read files of root. Run the command as that user", path, stat.Uid)
		}
	}
	if !create && !exists(d, logfile.Lock) { // Kafka removes the file when it stops
		return nil
	}
	lock, err := d.Lock(logfile.Lock)
	var locked *vfs.LockedError
	if errors.As(err, &locked) {
		return convert.Refuse("another process uses %s. Stop all nodes of the cluster first", path)
	} else if err == nil {
		n.locks = append(n.locks, lock)
	}
	return err
}

// arrange orders the directories and finds the etcd. klamm stops at any of its log dirs, and Kafka at its metadata dir.
func (n *Node) arrange(etcdDir string) error {
	others := slices.DeleteFunc(slices.Clone(n.dirs), func(d *dir) bool { return d == n.metadata })
	if n.dirs = append(others, n.metadata); n.Direction == convert.FromKRaft {
		n.dirs = append([]*dir{n.metadata}, others...)
	}
	if etcdDir == "" {
		return nil
	}
	etcdDir = Canonical(etcdDir)
	for _, d := range n.dirs {
		if rest, inside := strings.CutPrefix(etcdDir, d.Path()+"/"); inside {
			d.etcd, _, _ = strings.Cut(rest, "/")
			return nil
		}
	}
	etcd, err := vfs.OpenOS(etcdDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err == nil {
		n.etcd = etcd
	}
	return err
}

// Close releases the directories.
func (n *Node) Close() (err error) {
	for _, lock := range n.locks {
		err = errors.Join(err, lock.Close())
	}
	for _, d := range n.dirs {
		err = errors.Join(err, d.Close())
	}
	if n.etcd != nil {
		err = errors.Join(err, n.etcd.Close())
	}
	return err
}

func exists(fsys vfs.FS, name string) bool {
	_, err := fsys.Stat(name)
	return !errors.Is(err, fs.ErrNotExist) // whoever uses the file gets any other error
}

// readOptional returns nil for a missing file.
func readOptional(fsys vfs.FS, name string) ([]byte, error) {
	data, err := vfs.ReadFile(fsys, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data, err
}

// noMeta is the version of a missing meta.properties.
const noMeta = -1

func (d *dir) meta() (logfile.MetaProperties, error) {
	data, err := readOptional(d, logfile.Meta)
	if err != nil || data == nil {
		return logfile.MetaProperties{Version: noMeta, BrokerID: cluster.NoBroker}, err
	}
	m, err := logfile.DecodeMeta(data)
	if err != nil {
		return m, fmt.Errorf("%s/%s: %w", d.Path(), logfile.Meta, err)
	}
	return m, nil
}

// versions returns those of meta.properties before and after the migration.
func (n *Node) versions() (source, target int) {
	if n.Direction == convert.ToKRaft {
		return logfile.MetaOfZooKeeper, logfile.MetaOfKRaft
	}
	return logfile.MetaOfKRaft, logfile.MetaOfZooKeeper
}
