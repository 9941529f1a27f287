package commitlog

import (
	"cmp"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// Delete deletes the logs of partitions. It renames each directory to "<topic>-<p>.<uuid>-delete", which is removed
// after the delete delay. The directory of a log that is marked by Keep is renamed to "<topic>-<p>.<uuid>-stray" and
// stays. The renames are durable when Delete returns.
//
// The result has the partitions whose rename failed. Their logs remain in use. A partition without a log only fails
// if it may have one in an offline dir. No caller can check that before, because a dir can fail at any time.
//
// The copy of a log that moves to another dir is deleted first. After a crash in between, the log still exists and is
// deleted when the controller repeats its request. In the other order the copy would remain alone.
func (m *Manager) Delete(tps []cluster.TopicPartition) map[cluster.TopicPartition]error {
	return m.deleteAll(tps, false)
}

func (m *Manager) deleteAll(tps []cluster.TopicPartition, hold bool) map[cluster.TopicPartition]error {
	failed := map[cluster.TopicPartition]error{}
	renamed := map[*logDir]int{} // number of renames
	left := make([]cluster.TopicPartition, 0, len(tps))
	m.retireAhead(tps)
	for _, tp := range tps {
		m.mu.RLock()
		logs := [...]*Log{m.futures[tp], m.logs[tp]}
		m.mu.RUnlock()
		if logs[1] == nil && m.MayLieOffline(tp, cluster.TopicID{}) {
			failed[tp] = refuse(cluster.KafkaStorageError, "The replica may be in a log dir that is offline.")
			continue
		}
		for _, l := range logs {
			if l == nil {
				continue
			}
			if err := m.deleteLog(l, renamed, hold); err != nil {
				failed[tp] = err
				break
			}
		}
		if failed[tp] == nil {
			left = append(left, tp)
		}
	}
	for _, d := range m.dirs {
		if err := d.leave(left); err != nil && d.online() {
			m.log.Warn("cannot remove replicas from a log dir's list", "dir", d.path, "err", err)
		}
	}
	for d := range renamed {
		if err := d.syncDeletes(); err != nil {
			m.log.Error("cannot sync a log dir after deletions", "dir", d.path, "err", err)
		}
	}
	return failed
}

// deleteLog takes a log out of the manager, and renames its directory for a later removal. With hold, the directory
// goes into the trash instead. It counts the rename for its dir, so that the caller can make many durable with one
// sync.
func (m *Manager) deleteLog(l *Log, renamed map[*logDir]int, hold bool) error {
	onDisk, err := l.renameAway(hold)
	if err != nil {
		m.log.Warn("cannot delete a log, leaving it in place", "partition", l.tp.String(), "dir", l.dir.path, "errno", errno(err), "err", err)
		return err
	}
	defer m.forget(l) // last, so that Inventory finds either the log or its held directory
	if !onDisk {
		if hold && !l.future.Load() {
			m.untraced.noteDeleted(l)
		}
		return nil
	}
	renamed[l.dir]++
	if l.kept.Load() {
		m.log.Warn("kept the log of a deleted replica: it may hold records that no other replica has", "partition", l.tp.String(), "dir", l.dir.path, "name", *l.name.Load())
		l.dir.addStray(*l.name.Load())
		return nil
	}
	m.removeLater(l.dir, *l.name.Load())
	return nil
}

func (m *Manager) makeDeletionsDurable(renamed map[*logDir]int) {
	for d := range renamed {
		if err := m.settleDeletes(d); err != nil {
			m.log.Error("cannot sync a log dir after deletions", "dir", d.path, "err", err)
		}
	}
}

// syncDeletes makes the renames durable. If the checkpoints still have deleted logs, it also makes durable that they
// have left the register. After a power cut they would otherwise count as lost.
func (d *logDir) syncDeletes() error {
	if err := d.fs.SyncDir("."); err != nil {
		return d.ioError(err)
	}
	if d.outdated.newest() == 0 {
		return nil
	}
	return d.syncRegister()
}

// settleDeletes makes the renames durable and removes the deleted logs from the checkpoints, once per dir and batch.
func (m *Manager) settleDeletes(d *logDir) error {
	if err := d.fs.SyncDir("."); err != nil {
		return d.ioError(err)
	}
	return m.removeOutdated(d)
}

// renameAway ends the use of the log and renames its directory. It holds mu, so no append, roll or truncation is
// running. gone lets flushes and reads ignore that the files have disappeared (in Kafka they failed the log dir:
// KAFKA-15391). If hold is set, the new name allows the log to be restored (trash.go).
func (l *Log) renameAway(hold bool) (onDisk bool, err error) {
	l.lockSegments()
	defer l.unlockSegments()
	return l.renameAwayLocked(hold)
}

func (l *Log) renameAwayLocked(hold bool) (onDisk bool, err error) {
	if l.gone.Load() {
		return false, nil
	}
	if err := cmp.Or(l.dir.usable(), l.journal.retire()); err != nil {
		return false, err
	}
	l.gone.Store(true)
	if l.onDisk.Load() {
		if hold {
			_ = l.writeRest() // without it, a restoration rebuilds indexes and the state of producers
		}
		err := l.rename(l.awayName(hold))
		switch {
		case isNotExist(err): // removed by hand: nothing is left to delete
			l.onDisk.Store(false)
		case err != nil:
			l.gone.Store(false)
			if !vfs.OutOfFiles(err) && !l.dir.outlives(err) {
				return false, l.dir.fail(err)
			}
			return false, &StorageError{Dir: l.dir.path, Err: err}
		}
	}
	l.owedFiles.set(l.dir.volume, 0)
	l.dropEnd()
	l.leaveCheckpoints()
	for _, s := range *l.segments.Load() {
		s.Drop()
	}
	return l.onDisk.Load(), nil
}

// awayName returns the directory's name after the deletion. The caller holds mu.
func (l *Log) awayName(hold bool) string {
	switch {
	case l.kept.Load():
		return logfile.SuffixedDirName(l.tp, logfile.StrayDirSuffix)
	case hold && !l.future.Load() && l.broken.Load() == nil && !l.TopicID().IsZero():
		return l.heldDirName()
	}
	return logfile.SuffixedDirName(l.tp, logfile.DeleteDirSuffix)
}
