package commitlog

import (
	"slices"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/producer"
	"klamm/internal/storage/segment"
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
func (p *producerState) recallBatches(before int64) error {
	r := recall{p.Recall(), recallMost}
	list := *p.log.segments.Load()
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
func (r *recall) readBack(s *segment.Segment, before int64) error {
	back := s.Backward()
	defer back.Close()
	for step := recallFirst; !back.Done() && !r.done(); step *= 2 {
		var part []record.BatchHeader
		err := back.Step(min(step, r.left), func(at segment.BatchAt) {
			if at.Header.HasProducerID() && !at.Header.IsControl() && at.Header.BaseOffset < before {
				part = append(part, at.Header)
			}
		})
		if r.left -= step; err != nil {
			return err
		}
		for _, h := range slices.Backward(part) {
			r.Add(&h)
		}
	}
	return nil
}
