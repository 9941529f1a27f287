package commitlog

import (
	"errors"
	"fmt"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/journal"
	"klamm/internal/storage/segment"
)

// The journal of a log dir makes small appends durable before their segment is synced. This file has a log's side of
// that, journal_queue.go the rounds and checkpoints, and journal_replay.go the start.
//
// An entry continues the bytes of the active segment that are durable already. So the first records of a segment are
// always synced by the log itself, which also makes its name and all earlier segments durable. Indexes, leader epochs
// and producers need no entries, because recovery rebuilds them from the batches above the recovery point.

const (
	// journalBytesMax is the most that a log passes to the journal at once. With more it syncs its segment, so that bulk
	// is written once.
	journalBytesMax = 128 << 10
	// journalOverlap is the number of durable bytes that an entry repeats. They show a replay that it has the same
	// segment.
	journalOverlap = 16
)

// logJournal is a log as the owner of entries.
type logJournal struct {
	log *Log
	// end is the offset after its last entry, or 0 if all are retired. It is only raised during a round, under
	// Log.reshaping, and guarded by Log.marks.
	end int64
	// isQueued is guarded by journalQueue.mu.
	isQueued bool
}

// pending returns the range of the records that are not durable. ok is false if they do not suit the journal.
func (lj *logJournal) pending() (from, to OffsetMetadata, ok bool) {
	l := lj.log
	l.marks.Lock()
	from, to = l.marks.durable, l.marks.end
	l.marks.Unlock()
	return from, to, from.Position >= journalOverlap && from.SegmentBase == to.SegmentBase &&
		to.Position-from.Position <= journalBytesMax && l.metaSynced.Load() && !l.staged && !l.future.Load()
}

// takesPending reports whether the records that are not durable should go into the next round.
func (lj *logJournal) takesPending() bool {
	_, _, ok := lj.pending()
	return ok && lj.log.m.o.UsesJournal() && lj.log.usable() == nil
}

// journaled is an entry of a round, as far as the log has to know it afterwards.
type journaled struct {
	log         *Log
	end         OffsetMetadata
	truncations int64
}

// addTo adds the pending records to a round. ok is false if the log has to sync them itself, which also finds the
// meaning of an error.
func (lj *logJournal) addTo(r *journal.Round) (_ journaled, ok bool) {
	l := lj.log
	// Whoever retires entries holds this lock, so that no new one is made before the segments have changed.
	if !l.reshaping.TryLock() {
		return journaled{}, false
	}
	defer l.reshaping.Unlock()
	from, to, ok := lj.pending()
	s, added := l.active(), journaled{l, to, l.truncations.Load()}
	if !ok || s.Base() != to.SegmentBase || l.usable() != nil || !s.Acquire() {
		return added, false
	}
	defer s.Release()
	if from.Position == to.Position {
		return added, from.Offset == to.Offset
	}
	f, err := s.File()
	if err == nil {
		at := from.Position - journalOverlap
		err = r.Add(lj, journal.Entry{TopicID: l.TopicID(), Dir: *l.name.Load(), Base: s.Base(), Position: at,
			Size: int(to.Position - at), End: to.Offset}, f)
	}
	if err != nil {
		return added, false
	}
	l.marks.Lock()
	defer l.marks.Unlock()
	lj.end = to.Offset
	return added, true
}

// advance notes that the records up to an end are durable, unless the log was truncated since it had that end and that
// number of truncations.
func (lj *logJournal) advance(end OffsetMetadata, truncations int64) {
	l := lj.log
	l.marks.Lock()
	defer l.marks.Unlock()
	if l.truncations.Load() == truncations && end.Offset >= l.marks.durable.Offset {
		l.marks.durable = end
		l.durable.Store(end.Offset)
	}
}

// state returns end, and the number of truncations before that entry.
func (lj *logJournal) state() (end, truncations int64) {
	lj.log.marks.Lock()
	defer lj.log.marks.Unlock()
	return lj.end, lj.log.truncations.Load()
}

func (lj *logJournal) hasEntries() bool {
	end, _ := lj.state()
	return end > 0
}

// Sync implements journal.Owner. Its error fails the whole log dir, because only the journal has these acknowledged
// records then: it must stay until the next start has written them.
func (lj *logJournal) Sync() error {
	l := lj.log
	end, truncations := lj.state()
	if end <= l.recovery.Load() {
		return nil
	}
	switch err := l.flushAsOf(end, truncations); {
	case err == nil || end <= l.recovery.Load() || l.truncations.Load() != truncations: // retire has been faster
		return nil
	case isNotExist(err) || errors.Is(err, segment.ErrRemoved): // a replay would not find the segment either
		_ = l.ioError(err)
		return nil
	default:
		return fmt.Errorf("sync partition %s: %w", l.tp, err)
	}
}

// retire syncs the log's entries, and durably makes a replay ignore them. It must precede each change of a segment
// that is not an append, and each rename of the directory: a replay would otherwise bring truncated records back, or
// write them into another file of that name. The caller holds Log.reshaping until that change is done.
//
// Retention needs none, because a replay creates no file, and only a truncation lets a segment's name return.
func (lj *logJournal) retire() error {
	if !lj.hasEntries() {
		return nil
	}
	return lj.log.dir.retire([]*logJournal{lj})
}

// retireAhead does the work of retire for many logs with one round. It leaves errors to the later calls of retire.
func (m *Manager) retireAhead(tps []cluster.TopicPartition) {
	owners := map[*logDir][]*logJournal{}
	for _, tp := range tps {
		if l, ok := m.Get(tp); ok && l.journal.hasEntries() {
			owners[l.dir] = append(owners[l.dir], &l.journal)
		}
	}
	for _, d := range m.dirs {
		if len(owners[d]) > 0 {
			_ = d.retire(owners[d])
		}
	}
}

// retire leaves out the owners that get a new entry meanwhile. The error is a *StorageError.
func (d *logDir) retire(owners []*logJournal) error {
	if err := d.usable(); err != nil {
		return err
	}
	ends := make([]int64, len(owners))
	for i, lj := range owners {
		ends[i], _ = lj.state()
	}
	if err := journal.SyncOwners(owners); err != nil {
		return d.ioError(err)
	}
	r := d.journal.Begin()
	for i, lj := range owners {
		if end, _ := lj.state(); end == ends[i] {
			r.Retire(lj, *lj.log.name.Load())
		}
	}
	err := r.Commit()
	if err == journal.ErrNoRoom { // a deletion must work on a full disk
		err = d.journal.Erase(d.journal.Mark())
	}
	if err != nil {
		return d.ioError(err)
	}
	for i, lj := range owners {
		lj.log.marks.Lock()
		if lj.end == ends[i] {
			lj.end = 0
		}
		lj.log.marks.Unlock()
	}
	return nil
}
