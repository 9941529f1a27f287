package commitlog

import (
	"slices"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/producer"
)

// recallFirst and recallMost limit how much of the log is read, in entries of the offset index: in the first step, and
// in all.
const (
	recallFirst = 8
	recallMost  = 1024
)

// recall reads the end of a log for the batches that a producer snapshot lacks.
type recall struct {
	producer.Recall
	left int // number of index entries that may still be read
}

// recallBatches completes the last batches of the producers as of an offset. The caller holds mu, or is loading the
// log.
func (l *Log) recallBatches(before int64) error {
	r := recall{l.producers.Recall(), recallMost}
	list := *l.segments.Load()
	for i := floorSegment(list, before-1); i >= 0 && !r.done(); i-- {
		if err := r.readBack(list[i], before); err != nil && record.Code(err) == cluster.UnknownServerError {
			return err
		}
	}
	r.Finish()
	return nil
}

func (r *recall) done() bool { return r.left <= 0 || r.Done() }

// readBack reads a segment's headers from its end, in steps of increasing size.
func (r *recall) readBack(s *segment, before int64) error {
	upTo, step := s.size.Load(), recallFirst
	v := s.offsets.ownView()
	defer v.close()
	for next := s.offsets.count(); upTo > 0 && !r.done(); step *= 2 {
		next = max(next-min(step, r.left), 0)
		r.left -= step
		from := int64(0)
		if next > 0 {
			e, err := v.entry(next)
			if err != nil {
				return err
			}
			if right, err := s.confirms(e); err != nil {
				return err
			} else if !right {
				continue // the next step includes these batches
			}
			from = int64(e.val)
		}
		var part []record.BatchHeader
		if err := s.headers(from, upTo, func(at batchAt) bool {
			if at.header.HasProducerID() && !at.header.IsControl() && at.header.BaseOffset < before {
				part = append(part, at.header)
			}
			return true
		}); err != nil {
			return err
		}
		for _, h := range slices.Backward(part) {
			r.Add(&h)
		}
		upTo = from
	}
	return nil
}
