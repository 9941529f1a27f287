package commitlog

import (
	"slices"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// A producer snapshot only has the last batch of each producer. But a producer with five batches in flight while the
// broker stops may repeat any of them. So the others are read from the end of the log.
const (
	// recallWindow is the inactivity, before the log's latest write by any producer, after which a producer does not
	// repeat a batch any more. (Java's and librdkafka's clients give up after two and five minutes.)
	recallWindow = 10 * time.Minute
	// recallFirst and recallMost limit how much of the log is read, in entries of the offset index: in the first step,
	// and in all.
	recallFirst = 8
	recallMost  = 1024
)

// recall is one search for earlier batches.
type recall struct {
	want  map[int64]*producerEntry // producers that may lack batches, by id
	found map[int64][]batchMeta    // newest first
	left  int                      // number of index entries that may still be read
}

// recallBatches completes the last batches of the producers as of an offset. The caller holds mu, or is loading the
// log.
func (l *Log) recallBatches(before int64) error {
	r := recall{want: map[int64]*producerEntry{}, found: map[int64][]batchMeta{}, left: recallMost}
	newest := int64(-1)
	for _, e := range l.producers.entries {
		newest = max(newest, e.lastTimestamp)
	}
	for id, e := range l.producers.entries {
		if e.n > 0 && e.n < duplicateWindow && e.batches[0].firstSequence() != 0 && newest-e.lastTimestamp <= recallWindow.Milliseconds() {
			r.want[id] = e
		}
	}
	list := *l.segments.Load()
	for i := floorSegment(list, before-1); i >= 0 && !r.done(); i-- {
		if err := r.readBack(list[i], before); err != nil && record.Code(err) == cluster.UnknownServerError {
			return err
		}
	}
	for id, e := range r.want {
		for _, m := range r.found[id] {
			if e.n == duplicateWindow {
				break
			}
			copy(e.batches[1:], e.batches[:e.n])
			e.batches[0] = m
			e.n++
		}
	}
	return nil
}

func (r *recall) done() bool { return len(r.want) == 0 || r.left <= 0 || r.complete() }

// complete reports whether all producers have their last batches, or all that exist.
func (r *recall) complete() bool {
	for id, e := range r.want {
		found := r.found[id]
		if len(found)+int(e.n) >= duplicateWindow || len(found) > 0 && found[len(found)-1].firstSequence() == 0 {
			continue
		}
		return false
	}
	return true
}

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
			r.add(&h)
		}
		upTo = from
	}
	return nil
}

func (r *recall) add(h *record.BatchHeader) {
	e, ok := r.want[h.ProducerID]
	if !ok || e.epoch != h.ProducerEpoch || h.LastOffset() >= e.batches[0].lastOffset {
		return
	}
	r.found[h.ProducerID] = append(r.found[h.ProducerID], metaOf(h))
}
