package commitlog

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// AlterReplicaLogDirs moves a log to another dir of its broker by way of a copy, which Kafka calls the future replica
// (KIP-113). Its directory is "<topic>-<p>.<uuid>-future". A Move fills the copy and then replaces the log with it.
// Until then clients and followers only use the log, so deleting the copy loses no record. The checkpoints of the other
// dir list the copy under the partition's name.

// maxPreferred limits the memory of PreferDir, because clients may name partitions that never exist.
const maxPreferred = 1 << 16

// ErrDirUnknown is returned for a path that is not a log dir.
var ErrDirUnknown = &Error{Code: cluster.LogDirNotFound, Message: "The log dir is not found in the config."}

// Future returns the copy of a partition's log that is moving to another dir. It leaves out one that was deleted or
// whose dir is offline, because no move can continue with it.
func (m *Manager) Future(tp cluster.TopicPartition) (*Log, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	l, ok := m.futures[tp]
	if !ok || l.gone.Load() || !l.dir.online() {
		return nil, false
	}
	return l, true
}

// Futures returns all such copies, in no particular order.
func (m *Manager) Futures() []*Log {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if len(m.futures) == 0 {
		return nil
	}
	out := slices.AppendSeq(make([]*Log, 0, len(m.futures)), maps.Values(m.futures))
	return slices.DeleteFunc(out, func(l *Log) bool { return l.gone.Load() || !l.dir.online() })
}

// isMoving reports whether a partition has a copy, even one that Future leaves out.
func (m *Manager) isMoving(tp cluster.TopicPartition) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.futures[tp] != nil
}

// CheckDir returns an error if logs cannot move to the dir, because it is unknown or offline.
func (m *Manager) CheckDir(path string) error {
	d := m.dirOf(path)
	if d == nil {
		return ErrDirUnknown
	}
	return d.usable()
}

// DirNamed returns the log dir that a client means by a path. Kafka's clients name a dir by its absolute path, also if
// log.dirs has a relative one (Kafka: LogManager). Any other path is returned as it is.
func (m *Manager) DirNamed(path string) string {
	for _, d := range m.dirs {
		if abs, err := filepath.Abs(d.path); err == nil && abs == path {
			return d.path
		}
	}
	return path
}

// PreferDir stores the dir in which to create a partition's log, until the process ends. A reassignment names the dir
// before the broker has the replica. It reports false if too many dirs are stored.
func (m *Manager) PreferDir(tp cluster.TopicPartition, path string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.logs[tp] != nil {
		return true // only a move changes the dir of an existing log
	}
	if _, known := m.preferred[tp]; !known && len(m.preferred) >= maxPreferred {
		return false
	}
	m.preferred[tp] = path
	return true
}

// HasMovableName reports whether a file system accepts the name of the partition's copy, which is longer than that of
// its log.
func HasMovableName(tp cluster.TopicPartition) bool {
	return len(logfile.FutureDirName(tp)) <= logfile.MaxName
}

// CreateFuture returns the copy of a log for a move to the dir. If there is none, it creates an empty one. It returns a
// *StorageError while any dir is offline, since that may hold another copy. The caller must have dropped a copy in a
// third dir, because a partition has only one. No file is created before the first append.
func (m *Manager) CreateFuture(l *Log, path string) (*Log, error) {
	d := m.dirOf(path)
	if d == nil {
		return nil, ErrDirUnknown
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if f := m.futures[l.tp]; f != nil {
		if f.dir != d {
			return nil, fmt.Errorf("%s is already being moved to %s, not to %s", l.tp, f.dir.path, path)
		}
		return f, d.usable()
	}
	for _, d := range m.dirs {
		if err := d.usable(); err != nil {
			return nil, err
		}
	}
	f := newLog(m, d, l.tp, l.TopicID(), m.configLocked(l.tp.Topic))
	name := logfile.FutureDirName(l.tp)
	f.name.Store(&name)
	f.future.Store(true)
	m.futures[l.tp] = f
	d.logs++
	return f, nil
}

// DropFuture deletes a partition's copy, if there is one. The log stays in its dir.
func (m *Manager) DropFuture(tp cluster.TopicPartition) error {
	m.mu.RLock()
	f := m.futures[tp]
	m.mu.RUnlock()
	if f == nil {
		return nil
	}
	renamed := map[*logDir]int{}
	if err := m.deleteLog(f, renamed, false); err != nil {
		return err
	}
	m.makeDeletionsDurable(renamed) // or a power cut could bring the copy back, and the next start would continue the move
	if l, ok := m.Get(tp); ok && l.dir == f.dir {
		return nil // a register has one entry for a partition, and the log needs it to show that its files were lost
	}
	return f.leaveRegister()
}

// leaveRegister removes a copy from the register of its dir, which lists the replicas that the dir has. A move that has
// failed at its end leaves an entry there. If the log's own dir were lost, that entry would pass for a replica that
// never had records, and the loss would go unnoticed.
func (l *Log) leaveRegister() error { return l.dir.leave([]cluster.TopicPartition{l.tp}) }

// unmarkMovedHere durably removes logfile.MovedHere. That file exists from just before the copy gets the partition's
// name until the old directory has lost it. After a crash in between, the start finds both directories, and the file
// shows that they are the two ends of a move. (Kafka refuses to start then.) If it stayed, any later second directory
// would pass for the old end, and be deleted without a doubt about this log.
func (l *Log) unmarkMovedHere() error {
	if err := removeIfThere(l.dir.fs.Remove(l.path(logfile.MovedHere))); err != nil {
		return err
	}
	return l.dir.fs.SyncDir(*l.name.Load())
}
