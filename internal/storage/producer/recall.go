package producer

import "klamm/internal/protocol/record"

// recallWindowMs is the inactivity, before the log's latest write by any producer, after which a producer does not
// repeat a batch any more. (Java's and librdkafka's clients give up after two and five minutes.)
const recallWindowMs = 10 * 60 * 1000

// Recall is a search for the batches that a snapshot lacks. A snapshot only has the last batch of each producer. But a
// producer with five batches in flight while the broker stops may repeat any of them. So the log passes its batches to
// Add, from its end backwards, until the search is done.
type Recall struct {
	want  map[int64]*entry  // producers that may lack batches, by id
	found map[int64][]Batch // newest first
}

// Recall starts a search. The table must not change until Finish.
func (t *Table) Recall() Recall {
	r := Recall{want: map[int64]*entry{}, found: map[int64][]Batch{}}
	newest := int64(-1)
	for _, e := range t.entries {
		newest = max(newest, e.lastTimestamp)
	}
	for id, e := range t.entries {
		mayLack := e.n > 0 && e.n < duplicateWindow && e.batches[0].firstSequence() != 0
		if mayLack && newest-e.lastTimestamp <= recallWindowMs {
			r.want[id] = e
		}
	}
	return r
}

// Add notes a batch that is no marker, if its producer lacks it.
func (r *Recall) Add(h *record.BatchHeader) {
	e, ok := r.want[h.ProducerID]
	if !ok || e.epoch != h.ProducerEpoch || h.LastOffset() >= e.batches[0].LastOffset {
		return
	}
	r.found[h.ProducerID] = append(r.found[h.ProducerID], batchOf(h))
}

// Done reports whether all producers have their last batches, or all that exist.
func (r *Recall) Done() bool {
	for id, e := range r.want {
		found := r.found[id]
		hasFirst := len(found) > 0 && found[len(found)-1].firstSequence() == 0
		if len(found)+int(e.n) < duplicateWindow && !hasFirst {
			return false
		}
	}
	return true
}

// Finish puts the batches that were found into the table. The search need not be done.
func (r *Recall) Finish() {
	for id, e := range r.want {
		for _, b := range r.found[id] {
			if e.n == duplicateWindow {
				break
			}
			copy(e.batches[1:], e.batches[:e.n])
			e.batches[0] = b
			e.n++
		}
	}
}
