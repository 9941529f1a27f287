package commitlog

import (
	"cmp"
	"maps"
	"sync"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/integrity"
	"klamm/internal/storage/logfile"
)

// A log holds the facts that its broker's start has found (evidence.go), and integrity.Judge draws the conclusion.
// These events change the facts:
//
//	it has caught up with a leader, or leads    no doubt is left                 SetComplete
//	one of its files has failed                 its last records may be missing  breakDown
//	it is in two log dirs                       the same                         noteLoser, keepBoth
//	it replaces the log of another topic        its files are lost               SetLost
//	it gets records from the backup             the same                         Fill
//	it moves to another log dir                 the copy takes the facts         takeOver
//	its topic is deleted                        the doubt goes into the trash    heldDirName, noteDeleted

// foundFacts returns the facts without those that follow from the present state of the log.
func (l *Log) foundFacts() (f integrity.Facts) {
	if found := l.found.Load(); found != nil {
		f = *found
	}
	return f
}

// learn changes the facts.
func (l *Log) learn(change func(*integrity.Facts)) {
	for {
		old, f := l.found.Load(), new(integrity.Facts)
		if old != nil {
			*f = *old
		}
		if change(f); *f == (integrity.Facts{}) {
			f = nil
		}
		if l.found.CompareAndSwap(old, f) {
			return
		}
	}
}

func isShort(f *integrity.Facts)   { f.Short = true }
func isInDoubt(f *integrity.Facts) { f.Noted = max(f.Noted, cluster.EndMissing) }

func endedAt(offset int64) func(*integrity.Facts) {
	return func(f *integrity.Facts) { f.Short, f.FormerEnd = true, max(f.FormerEnd, offset) }
}

func (l *Log) facts() integrity.Facts {
	f := l.foundFacts()
	lost := l.segmentList.lost()
	f.Hole = len(lost) > 0 && lost[0].Base < l.active().Base() // otherwise only the end is missing
	f.HasRecords = l.LogEndOffset() > l.Floor()
	if l.IsFilled() {
		f.Files, f.HasRecords = integrity.Removed, false
	}
	return f
}

// Missing returns which acknowledged records the log may lack.
func (l *Log) Missing() cluster.MissingRecords { return integrity.Judge(l.facts()).Missing }

// Complete reports whether there is no evidence of missing records. If there is, it outlasts restarts.
func (l *Log) Complete() bool { return integrity.Lasting(l.foundFacts()) == cluster.NothingMissing }

// Report describes the log for the controller.
func (l *Log) Report() cluster.ReplicaLog {
	f := l.facts()
	f.Reached = l.reached()
	v := integrity.Judge(f)
	epoch, end := l.LastRecordWithRest()
	return cluster.ReplicaLog{Missing: v.Missing, Epoch: epoch, End: end, CompleteTo: v.CompleteTo, MinISR: l.Config().MinInSyncReplicas}
}

// SetLost records that the replica has lost all records that this broker acknowledged for it.
func (l *Log) SetLost() { l.learn(func(f *integrity.Facts) { f.Files = integrity.Removed }) }

// SetComplete durably records that replicas have every record that this broker acknowledged for them, or that the
// missing ones are given up.
func (m *Manager) SetComplete(logs []*Log) error {
	var err error
	for _, l := range logs {
		l.found.Store(nil)
		err = cmp.Or(err, unmarkFilled(l))
	}
	return cmp.Or(err, m.RecordReplicas(logs))
}

// LastRecord returns the leader epoch of the last record and the log end offset. The epoch is NoLeaderEpoch if there is
// no record.
func (l *Log) LastRecord() (cluster.LeaderEpoch, int64) {
	end := l.LogEndOffset()
	if end == l.Floor() {
		return cluster.NoLeaderEpoch, end
	}
	epoch, _ := l.epochs.forOffset(end - 1)
	return epoch, end
}

// untraced is what a broker knows about replicas that no log dir lists.
type untraced struct {
	mu sync.Mutex // guards the fields below; a leaf lock
	// start has the doubts of this start. They end with EndDoubts.
	start integrity.Facts
	// deleted has the verdicts about replicas without a directory whose topics were deleted in this run. They leave no
	// trace, but may be restored. Complete ones are only listed while the start has doubts.
	deleted map[logfile.Replica]cluster.MissingRecords
}

// noteDeleted remembers the verdict about a replica without a directory, whose topic is deleted.
func (u *untraced) noteDeleted(l *Log) {
	u.mu.Lock()
	defer u.mu.Unlock()
	id, missing := l.replica(), integrity.Lasting(l.foundFacts())
	if id.ID.IsZero() || missing == cluster.NothingMissing && u.start == (integrity.Facts{}) {
		delete(u.deleted, id)
		return
	}
	u.deleted[id] = missing
}

func (u *untraced) facts(id logfile.Replica, wholeRegisters bool) integrity.Facts {
	u.mu.Lock()
	defer u.mu.Unlock()
	if missing, known := u.deleted[id]; known {
		return integrity.Facts{Files: integrity.NeverWritten, Noted: missing}
	}
	f := u.start
	f.Files, f.PartialRegister = integrity.NoTrace, !wholeRegisters
	return f
}

// EndDoubts ends the doubts of this start about replicas that no log dir lists. The broker calls it when a controller
// has named all its replicas: those that were lost are marked by then, and any other is younger than the loss.
func (m *Manager) EndDoubts() {
	u := &m.untraced
	u.mu.Lock()
	defer u.mu.Unlock()
	u.start = integrity.Facts{}
	maps.DeleteFunc(u.deleted, func(_ logfile.Replica, missing cluster.MissingRecords) bool { return missing == cluster.NothingMissing })
}

// MissingWithoutFiles returns which records the replica of a deleted topic may lack, if it has no held directory.
func (m *Manager) MissingWithoutFiles(id cluster.TopicID, partition int32) cluster.MissingRecords {
	_, _, whole := m.home(cluster.TopicPartition{}, id)
	return integrity.Judge(m.untraced.facts(logfile.Replica{ID: id, Partition: partition}, whole)).Missing
}

// factsWithoutFiles returns the facts about a replica that is not new and has no directory. The last arguments are the
// results of Manager.home.
func (m *Manager) factsWithoutFiles(id logfile.Replica, home *logDir, entry logfile.Registered, whole bool) integrity.Facts {
	if home == nil {
		return m.untraced.facts(id, whole)
	}
	return integrity.Facts{Dir: home.facts, Files: integrity.NeverWritten, Noted: entry.Missing}
}
