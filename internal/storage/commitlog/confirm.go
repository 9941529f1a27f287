package commitlog

import (
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// Offset indexes and time indexes have no checksums, and a start only reads their ends. So an entry is compared with
// its batch before it is used. The callers of a segment's methods have acquired it.

// confirms reports whether a batch matches an entry of the offset index. If none does, it schedules a repair.
func (s *segment) confirms(e indexEntry) (bool, error) {
	size := s.size.Load()
	if int64(e.val) >= size {
		return false, nil // an append adds its entries before it publishes the size
	}
	_, _, right, err := s.findFrom(int64(e.val), s.base+e.key, 0, size)
	if !right {
		s.log.m.repairLater(s)
		return false, nil
	}
	return err == nil, err
}

// findWithTimestamp returns the position of the batch with an offset. It returns 0 and false unless the timestamp is
// the largest of that batch.
func (s *segment) findWithTimestamp(timestamp, offset int64) (position int64, ok bool, err error) {
	at, found, err := s.find(offset, s.size.Load())
	if err != nil || !found || at.header.MaxTimestamp != timestamp {
		return 0, false, err
	}
	return at.position, true, nil
}

// positionOfTime returns the position of the batch that the time index names for a timestamp. If the index is wrong, it
// schedules a repair and returns the start of the segment.
func (s *segment) positionOfTime(timestamp, offset int64) (int64, error) {
	position, ok, err := s.findWithTimestamp(timestamp, offset)
	if err == nil && !ok {
		s.log.m.repairLater(s)
	}
	return position, err
}

// confirmLargestTimestamps compares the last entry of each time index with its batch, once after a start. A search by
// time skips segments because of these entries, so a wrong index is rebuilt at once.
func (l *Log) confirmLargestTimestamps() error {
	for _, s := range *l.segments.Load() {
		if !s.unconfirmed.Load() || s.acquire() != nil {
			continue
		}
		err := s.confirmLastTime()
		s.release()
		if err == nil {
			err = l.repair(s)
		}
		if err != nil {
			return err
		}
		s.unconfirmed.Store(false)
	}
	return nil
}

// confirmLastTime schedules a repair if the last entry of the time index does not match its batch.
func (s *segment) confirmLastTime() error {
	last, ok := s.times.last()
	if !ok {
		return nil
	}
	_, err := s.positionOfTime(last.key, s.base+int64(last.val))
	if err != nil && record.Code(err) != cluster.UnknownServerError {
		return nil // a damaged batch must not fail searches in other segments
	}
	return err
}
