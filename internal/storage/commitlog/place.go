package commitlog

import (
	"fmt"
	"slices"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/integrity"
	"klamm/internal/storage/logfile"
)

// A start can find a partition in two log dirs. A move leaves both if it is interrupted between its renames. And
// nothing reaches a dir while it is offline: meanwhile the replica may continue in the other dir, be deleted, or be
// assigned to this broker again. No mark can tell all that, so the logs themselves decide, as between two replicas.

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
			if err := m.noteLoser(loser); err != nil {
				return err
			}
			doomed = append(doomed, loser)
		}
	}
	for _, f := range m.Futures() {
		l, ok := m.Get(f.tp)
		if !ok || l.dir != f.dir {
			if err := f.leaveRegister(); err != nil {
				m.log.Warn("cannot remove replicas from a log dir's list", "dir", f.dir.path, "err", err)
			}
		}
		if ok && (differ(f, l) || f.broken.Load() != nil) {
			doomed = append(doomed, f) // the log itself exists, and this copy is of a deleted topic's log or cannot be loaded
		}
		if !ok && !m.MayLieOffline(f.tp, cluster.TopicID{}) {
			if err := m.endOrphan(f); err != nil {
				return m.orOffline(f.dir, err)
			}
		}
	}
	renamed := map[*logDir]int{}
	for _, l := range doomed {
		m.log.Info("deleting the second log of a partition, left by a move between log dirs or while the log dir was offline",
			"partition", l.tp.String(), "dir", l.dir.path, "name", *l.name.Load(), "id", l.TopicID())
		ofTopic := m.o.Deleted(l.tp, l.TopicID())
		if err := m.deleteLog(l, renamed, ofTopic); err != nil {
			return m.orOffline(l.dir, err)
		}
	}
	m.makeDeletionsDurable(renamed)
	m.noteUnplaced(loaded, doomed)
	for _, l := range m.liveLogs() {
		m.active.adopt(l)
	}
	m.dropFormerHomes()
	for _, l := range marked {
		if err := l.unmarkMovedHere(); err != nil {
			return m.orOffline(l.dir, err)
		}
	}
	return nil
}

// noteLoser precedes the deletion of a partition's second log. Unless the two are the ends of a move, nothing proves
// that the other one was in use last. So that is in doubt, and the loser is set aside if it has records of its own.
func (m *Manager) noteLoser(loser *Log) error {
	winner, ok := m.Get(loser.tp)
	if !ok || loser.future.Load() || loser.TopicID() != winner.TopicID() || loser.movedHere != winner.movedHere {
		return nil
	}
	if epoch, end := loser.LastRecord(); winner.HasLostSegments() || !winner.reaches(end, epoch) {
		loser.kept.Store(true)
	}
	winner.learn(isInDoubt)
	if err := winner.dir.enter([]*Log{winner}); err != nil && winner.dir.online() {
		return err
	}
	return nil
}

// dropFormerHomes removes the logs from the registers of the dirs that they have left. If a log's own dir were lost,
// such an entry would pass for a replica without records.
func (m *Manager) dropFormerHomes() {
	logs := m.liveLogs()
	for _, d := range m.dirs {
		var left []cluster.TopicPartition
		for _, l := range logs {
			if l.dir != d && d.register.entryOf(l.tp) != (logfile.Registered{}) {
				left = append(left, l.tp)
			}
		}
		if err := d.leave(left); err != nil && d.online() {
			m.log.Warn("cannot remove replicas from a log dir's list", "dir", d.path, "err", err)
		}
	}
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

// endOrphan ends the move of a log that is gone. If the log may be lost, the copy may be all that is left of the
// records, and the move would truncate it to the empty log that replaces the lost one. So it is renamed to
// "<topic>-<p>.<uuid>-stray", unless the replica was deleted while the copy's dir was offline.
func (m *Manager) endOrphan(f *Log) error {
	if home, _, whole := m.home(f.tp, f.TopicID()); home != nil || !whole || !m.hasAllDirsBeside(f.dir) {
		m.log.Warn("setting the partial copy of a move aside: its log may be lost",
			"partition", f.tp.String(), "dir", f.dir.path, "end", f.LogEndOffset())
		f.kept.Store(true)
	}
	return m.DropFuture(f.tp)
}

// hasAllDirsBeside reports whether the other log dirs of the last start are here, and know all replicas that they had.
func (m *Manager) hasAllDirsBeside(own *logDir) bool {
	return len(m.o.Witness) == len(m.dirs) && !slices.ContainsFunc(m.dirs, func(d *logDir) bool {
		return !d.online() || !slices.Contains(m.o.Witness, d.history.Witnessed) ||
			d != own && (d.former.state == integrity.EndsLost || d.former.flags&mayLackReplicas != 0)
	})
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
// offline while the topic was deleted and another one of the same name created. Otherwise it is the one with the
// earlier last record, or else the one that was moved away. It returns nil if the two may belong to different topics.
func (m *Manager) chooseLoser(l, other *Log) *Log {
	deleted := func(l *Log) bool {
		return !l.TopicID().IsZero() && m.o.Deleted(l.tp, l.TopicID())
	}
	switch {
	case l.TopicID() != other.TopicID() && deleted(l):
		return l
	case l.TopicID() != other.TopicID() && deleted(other):
		return other
	case l.future.Load():
	case differ(l, other), l.movedHere == other.movedHere && (l.TopicID().IsZero() || other.TopicID().IsZero()):
		return nil
	}
	var own, others cluster.ReplicaLog
	own.Epoch, own.End = l.LastRecord()
	others.Epoch, others.End = other.LastRecord()
	if !own.Has(others) || others.Has(own) && !l.movedHere {
		return l
	}
	return other
}

// differ reports whether two logs belong to different topics of the same name.
func differ(a, b *Log) bool {
	return a.TopicID() != b.TopicID() && !a.TopicID().IsZero() && !b.TopicID().IsZero()
}
