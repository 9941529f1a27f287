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

// placeLoaded enters the loaded logs into the manager's maps. If a partition has two logs, it deletes one of them, or
// takes the partition offline if it cannot determine which one.
func (m *Manager) placeLoaded() error {
	m.mu.Lock()
	loaded := m.loaded
	m.loaded = nil
	m.mu.Unlock()
	slices.SortStableFunc(loaded, func(a, b *Log) int { return a.tp.Compare(b.tp) }) // so that the index only appends
	var marked, doomed []*Log
	for _, l := range loaded {
		if l.movedHere {
			marked = append(marked, l)
		}
		switch loser, rival := m.place(l); {
		case rival != nil:
			if err := m.keepBoth(l, rival); err != nil {
				return err
			}
		case loser != nil:
			doomed = append(doomed, loser)
		}
	}
	for _, f := range m.Futures() {
		l, ok := m.Get(f.tp)
		if !ok || l.dir != f.dir {
			if err := f.unregister(); err != nil {
				m.log.Warn("cannot remove replicas from a log dir's list", "dir", f.dir.path, "err", err)
			}
		}
		if ok && (differ(f, l) || f.broken.Load() != nil) {
			doomed = append(doomed, f) // the log itself exists, and this copy is of a deleted topic's log or cannot be loaded
		}
		if !ok && !m.MayLieOffline(f.tp) {
			if err := m.keepOrphan(f); err != nil {
				return m.orOffline(f.dir, err)
			}
		}
	}
	renamed := map[*logDir]int{}
	for _, l := range doomed {
		m.log.Info("deleting the second log of a partition, left by a move between log dirs or by a topic deleted while the log dir was offline",
			"partition", l.tp.String(), "dir", l.dir.path, "name", *l.name.Load(), "id", l.TopicID())
		ofTopic := m.o.Deleted(l.tp, l.TopicID())
		if err := m.takeAway(l, renamed, ofTopic); err != nil {
			return m.orOffline(l.dir, err)
		}
	}
	m.settleRenames(renamed)
	m.noteUnplaced(loaded, doomed)
	for _, l := range m.liveLogs() {
		m.active.adopt(l)
	}
	for _, l := range marked {
		if err := l.unmarkMovedHere(); err != nil {
			return m.orOffline(l.dir, err)
		}
	}
	return nil
}

// noteUnplaced records the second logs of partitions that stay on disk.
func (m *Manager) noteUnplaced(loaded, deleted []*Log) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, l := range loaded {
		if !l.future.Load() && m.logs[l.tp] != l && !slices.Contains(deleted, l) {
			l.dir.unplaced = append(l.dir.unplaced, l)
		}
	}
}

// keepOrphan ends the move of a log that is gone, and renames the copy to "<topic>-<p>.<uuid>-stray". If the log is
// lost, the copy may be all that is left of the records. The move would truncate it to the empty log that replaces the
// lost one.
func (m *Manager) keepOrphan(f *Log) error {
	m.log.Warn("setting the partial copy of a move aside: its log was lost, or deleted while this log dir was offline",
		"partition", f.tp.String(), "dir", f.dir.path, "end", f.LogEndOffset())
	f.kept.Store(true)
	return m.DropFuture(f.tp)
}

// keepBoth takes a partition offline that has two logs, until a person has removed one. That may be the wrong one, so
// both count as incomplete.
func (m *Manager) keepBoth(a, b *Log) error {
	err := fmt.Errorf("duplicate log directories for %s: %s/%s and %s/%s", a.tp, a.dir.path, a.tp, b.dir.path, a.tp)
	m.log.Error("a partition is in two log dirs, it is offline on this broker. Move the outdated directory out of its log dir, and restart the broker",
		"partition", a.tp.String(), "dir", a.dir.path, "end", a.LogEndOffset(), "id", a.TopicID(),
		"other_dir", b.dir.path, "other_end", b.LogEndOffset(), "other_id", b.TopicID())
	for _, l := range []*Log{a, b} {
		l.release()
		l.broken.Store(&StorageError{Dir: l.dir.path, Err: err})
		l.learn(isInDoubt)
		if err := l.dir.enter([]*Log{l}); err != nil && l.dir.online() {
			return err
		}
	}
	return nil
}

// place enters a loaded log. If the partition has two, loser is the one to delete. If that is unknown, rival is the
// other log, and the longer one is entered.
func (m *Manager) place(l *Log) (loser, rival *Log) {
	in := m.logs
	if l.future.Load() {
		in = m.futures
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	other := in[l.tp]
	switch {
	case other != nil && other.broken.Load() != nil:
		return nil, nil // keep both directories and the partition offline: it is unknown which one is right
	case other != nil && l.broken.Load() != nil:
		other.dir.logs--
	case other != nil:
		if loser = m.chooseLoser(l, other); loser == nil {
			rival = other
		}
		if loser == l || rival != nil && rival.LogEndOffset() >= l.LogEndOffset() {
			return loser, rival
		}
		other.dir.logs--
	}
	in[l.tp] = l
	m.indexLocked(l.tp)
	l.dir.logs++
	return loser, rival
}

// chooseLoser selects the log to delete if a partition has two. That is the log of a deleted topic, if a dir was
// offline while the topic was deleted and another one of the same name created. It is the shorter of two copies.
// Otherwise it is the log that was moved away, unless that one is longer, because it remained in use after the dir of
// the new one had failed. It returns nil if nothing shows that one of them was moved.
func (m *Manager) chooseLoser(l, other *Log) *Log {
	deleted := func(l *Log) bool {
		return !l.TopicID().IsZero() && m.o.Deleted(l.tp, l.TopicID())
	}
	switch {
	case l.TopicID() != other.TopicID() && deleted(l):
		return l
	case l.TopicID() != other.TopicID() && deleted(other):
		return other
	case !l.future.Load() && (l.movedHere == other.movedHere || differ(l, other)):
		return nil
	case other.LogEndOffset() > l.LogEndOffset(), other.LogEndOffset() == l.LogEndOffset() && !l.movedHere:
		return l
	default:
		return other
	}
}

// differ reports whether two logs belong to different topics of the same name.
func differ(a, b *Log) bool {
	return a.TopicID() != b.TopicID() && !a.TopicID().IsZero() && !b.TopicID().IsZero()
}

// markMovedHere creates logfile.MovedHere durably. It exists from just before the copy gets the partition's name until
// the old directory has lost it. After a crash in between, the start finds both directories. (Kafka refuses to start
// then.)
func (l *Log) markMovedHere() error {
	return l.markDurably(logfile.MovedHere)
}

func (l *Log) unmarkMovedHere() error {
	if err := removeIfThere(l.dir.fs.Remove(l.path(logfile.MovedHere))); err != nil {
		return err
	}
	return l.dir.fs.SyncDir(*l.name.Load())
}
