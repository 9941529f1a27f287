package segment

import (
	"errors"
	"fmt"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
)

// The methods in this file are for the writer. A loaded segment begins with Adopt. It then gets its indexes from their
// files with LoadIndexes, or from the batches: with Reindex if those are durable, and otherwise with Recover.

// ErrIndexMissing is returned for a segment that has bytes but lacks an index.
var ErrIndexMissing = errors.New("the index is missing")

// FileSizes has the sizes of the files in a segment's directory, by their names.
type FileSizes map[string]int64

// Adopt gives a new segment its existing .log file. The caller has made sure that the disk has these bytes, so they
// count as written.
func (s *Segment) Adopt(size, modifiedMs int64) {
	s.size.Store(size)
	s.appendedMs.Store(modifiedMs)
	s.written.size.Store(size)
}

// LoadIndexes reads the ends of the offset index and the time index. After an error they have to be rebuilt. clean is
// set if the last shutdown was clean.
func (s *Segment) LoadIndexes(files FileSizes, clean bool) error {
	if s.size.Load() == 0 {
		return nil
	}
	for _, x := range []*index{&s.offsets, &s.times} {
		size, ok := files[logfile.Name(s.base, x.name)]
		if !ok {
			return fmt.Errorf("%s: %w", s.Path(x.name), ErrIndexMissing)
		}
		if size == 0 && x == &s.times && !clean {
			return fmt.Errorf("%s is empty: %w", s.Path(x.name), ErrIndexMissing) // preallocated, or the log was deleted and restored
		}
		if err := x.load(size); err != nil {
			return err
		}
		s.files.made[fileSlot(x.name)] = true
	}
	if e, ok := s.offsets.last(); ok && int64(e.val) >= s.size.Load() {
		return fmt.Errorf("index %s points to byte %d of a log of %d bytes", s.Path(logfile.IndexSuffix), e.val, s.size.Load())
	}
	if last, ok := s.times.last(); ok {
		s.maxTimestamp, s.maxTimestampAt = last.key, s.base+int64(last.val)
		s.unconfirmed.Store(true)
	}
	return nil
}

// Tail is the end of a segment.
type Tail struct {
	End     int64               // the offset after the last batch
	Epoch   cluster.LeaderEpoch // of the last batch, or NoLeaderEpoch
	IsWhole bool                // the last batch ends at the end of the file
}

// LoadTail reads the headers after the last index entry, so that appends can continue the indexes.
func (s *Segment) LoadTail() (Tail, error) {
	t, size := Tail{End: s.base, Epoch: cluster.NoLeaderEpoch, IsWhole: true}, s.size.Load()
	if size == 0 {
		return t, nil
	}
	var from int64
	if e, ok := s.offsets.last(); ok {
		from = int64(e.val)
	}
	pos := from
	err := s.Headers(from, size, func(at BatchAt) bool {
		pos = at.Position + int64(at.Header.Size())
		t.End, t.Epoch = at.Header.NextOffset(), cluster.LeaderEpoch(at.Header.PartitionLeaderEpoch)
		if at.Header.MaxTimestamp > s.maxTimestamp {
			s.maxTimestamp, s.maxTimestampAt = at.Header.MaxTimestamp, at.Header.LastOffset()
		}
		return true
	})
	if err != nil && record.Code(err) == cluster.UnknownServerError {
		return Tail{}, err
	}
	s.bytesSinceIndex = int(size - from)
	t.IsWhole = err == nil && pos == size
	return t, nil
}

// Reindexed is what Reindex has found in the batches.
type Reindexed struct {
	End        int64 // the offset after the last readable batch
	Damage     error // why the bytes after that batch cannot be read; nil if there are none
	HasMarkers bool  // of transactions
}

// Reindex builds the offset index and the time index from the headers of the batches. It leaves the .log file as it is,
// even if that is damaged. The caller then seals and syncs the segment.
func (s *Segment) Reindex(files FileSizes, indexInterval int) (Reindexed, error) {
	s.forgetIndexes()
	r := Reindexed{End: s.base}
	var bad error
	err := s.Headers(0, s.size.Load(), func(at BatchAt) bool {
		if at.Header.BaseOffset < r.End || !s.Fits(at.Header.LastOffset()) {
			bad = fmt.Errorf("%w: offset %d after %d", ErrCorrupt, at.Header.BaseOffset, r.End)
		} else {
			r.End = at.Header.NextOffset()
			r.HasMarkers = r.HasMarkers || at.Header.IsControl()
			bad = s.note(&at.Header, at.Position, indexInterval)
		}
		return bad == nil
	})
	err = errors.Join(err, bad)
	if err != nil && record.Code(err) == cluster.UnknownServerError && !errors.Is(err, ErrCorrupt) {
		return Reindexed{}, err
	}
	r.Damage = err
	return r, s.finishIndexes(files)
}

// Recover checks and indexes all batches, and calls visit for each (Kafka: LogSegment.recover). It returns the offset
// and the position after the last good batch, and ErrCorrupt if that is not the end of the file. FinishRecovery
// follows.
//
// A damaged batch below the recovery point does not end the segment, and visit gets the damage. The batch was durable,
// so no interrupted write has caused that, and the records after it are still valid.
func (s *Segment) Recover(recoveryPoint int64, indexInterval int, visit func(b record.Batch, damage error) error) (next, valid int64, err error) {
	next, size := s.base, s.size.Load()
	s.forgetIndexes()
	if size == 0 {
		return next, 0, nil
	}
	f, err := s.file(logfile.LogSuffix, true)
	if err != nil {
		return 0, 0, err
	}
	valid, err = ScanFile(f, 0, size, false, func(pos int64, b record.Batch) error {
		if b.BaseOffset < next || !s.Fits(b.LastOffset()) {
			return fmt.Errorf("%w: offset %d after %d", ErrCorrupt, b.BaseOffset, next)
		}
		damage := b.Validate()
		if damage != nil && b.NextOffset() > recoveryPoint {
			return fmt.Errorf("%w at byte %d: %w", ErrCorrupt, pos, damage)
		}
		next = b.NextOffset()
		if err := s.note(&b.BatchHeader, pos, indexInterval); err != nil {
			return err
		}
		return visit(b, damage)
	})
	return next, valid, err
}

// FinishRecovery ends the segment at the position that Recover has returned. The file keeps the later bytes until
// TruncateFile, so that the log can set them aside.
func (s *Segment) FinishRecovery(valid int64, files FileSizes) error {
	s.size.Store(valid)
	return s.finishIndexes(files)
}

// forgetIndexes empties the indexes in memory before they are rebuilt from the batches.
func (s *Segment) forgetIndexes() {
	s.offsets.reset()
	s.times.reset()
	s.maxTimestamp, s.maxTimestampAt, s.bytesSinceIndex, s.firstTimestamp = -1, s.base, 0, noFirstTimestamp
}

// finishIndexes completes the indexes that were built from a segment's batches. Like Kafka's LogSegment.recover it adds
// the largest timestamp. It corrects the index files if they differ.
func (s *Segment) finishIndexes(files FileSizes) error {
	if err := s.indexTime(); err != nil {
		return err
	}
	for _, x := range []*index{&s.offsets, &s.times} {
		size, exists := files[logfile.Name(s.base, x.name)]
		if exists {
			s.files.made[fileSlot(x.name)] = true
		}
		if err := x.rebuilt(size); err != nil {
			return err
		}
	}
	return nil
}
