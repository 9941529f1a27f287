package commitlog

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// A log moves to another dir of its broker by way of a copy, "<topic>-<p>.<uuid>-future". A Move fills the copy and
// then replaces the log with it (Kafka: KIP-113). The checkpoints of the other dir list the copy under the partition's
// name.

// maxPreferred limits the memory of PreferDir, because clients may name partitions that never exist.
const maxPreferred = 1 << 16

// ErrDirUnknown is returned for a path that is not a log dir.
var ErrDirUnknown = &Error{Code: cluster.LogDirNotFound, Message: "The log dir is not found in the config."}

// Future returns the copy of a partition's log that is moving to another dir.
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

// PreferDir stores the dir in which to create a partition's log, until the process ends. It does not affect an existing
// log. It reports whether there was room to store the dir.
func (m *Manager) PreferDir(tp cluster.TopicPartition, path string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, known := m.preferred[tp]; m.logs[tp] != nil || !known && len(m.preferred) >= maxPreferred {
		return m.logs[tp] != nil
	}
	m.preferred[tp] = path
	return true
}

// MaxMovableName reports whether the name of the partition's copy is short enough for a file system.
func MaxMovableName(tp cluster.TopicPartition) bool {
	return len(logfile.FutureDirName(tp)) <= logfile.MaxName
}

// CreateFuture returns the copy of a log for a move to the dir. If there is none, it creates an empty one. It returns a
// *StorageError while any dir is offline, since that may hold another copy. The caller must have dropped a copy in a
// third dir. No file is created before the first append.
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
	if err := m.takeAway(f, renamed, false); err != nil {
		return err
	}
	m.settleRenames(renamed)
	if l, ok := m.Get(tp); ok && l.dir == f.dir {
		return nil // the entry is that of the log
	}
	return f.unregister()
}

// unregister removes a copy from the register of its dir. A move that failed at its end has entered it. If the log's
// own dir were lost, the entry would pass for a replica without records.
func (l *Log) unregister() error { return l.dir.leave([]cluster.TopicPartition{l.tp}) }

func (l *Log) unmarkMovedHere() error {
	if err := removeIfThere(l.dir.fs.Remove(l.path(logfile.MovedHere))); err != nil {
		return err
	}
	return l.dir.fs.SyncDir(*l.name.Load())
}
