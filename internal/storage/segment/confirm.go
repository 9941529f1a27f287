package segment

import (
	"math"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// Offset indexes and time indexes have no checksums, and a start only reads their ends. So an entry is compared with
// its batch before it is used. The callers of a segment's methods have acquired it.

// confirms reports whether a batch matches an entry of the offset index. If none does, it schedules a repair.
func (s *Segment) confirms(e indexEntry) (bool, error) {
	size := s.size.Load()
	if int64(e.val) >= size {
		return false, nil // an append adds its entries before it publishes the size
	}
	_, _, right, err := s.findFrom(int64(e.val), s.base+e.key, 0, size)
	if !right {
		s.requestRepair()
		return false, nil
	}
	return err == nil, err
}

// findWithTimestamp returns the position of the batch with an offset. It returns 0 and false unless the timestamp is
// the largest of that batch.
func (s *Segment) findWithTimestamp(timestamp, offset int64) (position int64, ok bool, err error) {
	at, found, err := s.Find(offset, s.size.Load())
	if err != nil || !found || at.Header.MaxTimestamp != timestamp {
		return 0, false, err
	}
	return at.Position, true, nil
}

// PositionOfTime returns the position of the batch that the time index names for a timestamp. If the index is wrong, it
// schedules a repair and returns the start of the segment.
func (s *Segment) PositionOfTime(timestamp, offset int64) (int64, error) {
	position, ok, err := s.findWithTimestamp(timestamp, offset)
	if err == nil && !ok {
		s.requestRepair()
	}
	return position, err
}

// confirmLastTime schedules a repair if the last entry of the time index does not match its batch.
func (s *Segment) confirmLastTime() error {
	last, ok := s.times.last()
	if !ok {
		return nil
	}
	_, err := s.PositionOfTime(last.key, s.base+int64(last.val))
	if err != nil && record.Code(err) != cluster.UnknownServerError {
		return nil // a damaged batch must not fail searches in other segments
	}
	return err
}

// ConfirmMaxTimestamp compares the last entry of the time index with its batch, once after LoadIndexes. It acquires the
// segment for that. It then calls repair, which must rebuild the indexes at once if TakeRepair says so: a search by
// time skips segments because of these entries.
func (s *Segment) ConfirmMaxTimestamp(repair func(*Segment) error) error {
	if !s.unconfirmed.Load() || !s.Acquire() {
		return nil
	}
	err := s.confirmLastTime()
	s.Release()
	if err == nil {
		err = repair(s)
	}
	if err == nil {
		s.unconfirmed.Store(false)
	}
	return err
}

// PositionBefore returns a position before which all records are older than a timestamp.
func (s *Segment) PositionBefore(timestamp int64) (int64, error) {
	e, ok, err := s.times.floor(timestamp)
	if !ok {
		return 0, err
	}
	return s.PositionOfTime(e.key, s.base+int64(e.val))
}

// OffsetAfter returns an offset above all batches that begin before a position. ok is false if the offset index has
// none.
func (s *Segment) OffsetAfter(position int64) (offset int64, ok bool, err error) {
	e, ok, err := s.offsets.ceilVal(int32(min(position, math.MaxInt32)))
	if ok {
		ok, err = s.confirms(e)
	}
	return s.base + e.key, ok, err
}

func (s *Segment) requestRepair() {
	if !s.wrongIndex.Swap(true) {
		s.env.Owner.RequestRepair(s)
	}
}

// DoubtIndexes makes a repair pending without a request to the owner.
func (s *Segment) DoubtIndexes() { s.wrongIndex.Store(true) }

// TakeRepair reports whether a repair is pending, and ends that. The caller is the writer, and then calls Reindex.
func (s *Segment) TakeRepair() bool { return s.wrongIndex.Swap(false) }
