package producer

import (
	"cmp"
	"slices"

	"klamm/internal/protocol/record"
)

// Table holds a log's producers and transactions (Kafka: ProducerStateManager). The zero Table is empty. Only one
// goroutine may use it at a time.
type Table struct {
	entries      map[int64]*entry
	ongoing      []txn // undecided, by first offset
	unreplicated []txn // decided, but with the marker at or above the high watermark; by first offset

	guards    map[int64]*guardState // by producer
	lastGuard uint64                // the id of the newest guard

	prepared []prepared // the producers of the present append
	ended    []endedTxn // the transactions that the present append ends
}

// Len returns the number of producers.
func (t *Table) Len() int { return len(t.entries) }

// Get returns the state of a producer, if the table has it.
func (t *Table) Get(id int64) (s State, ok bool) {
	e := t.entries[id]
	if e == nil {
		return s, false
	}
	return e.describe(), true
}

// All returns the states of all producers, sorted by id.
func (t *Table) All() []State {
	all := make([]State, 0, len(t.entries))
	for _, e := range t.entries {
		all = append(all, e.describe())
	}
	slices.SortFunc(all, func(a, b State) int { return cmp.Compare(a.ProducerID, b.ProducerID) })
	return all
}

// NextID returns the lowest number above the ids of all producers, or 0. It ignores ids that are too high for any
// cluster. Clients can write them.
func (t *Table) NextID() (next int64) {
	const tooHigh = 1 << 62
	for id := range t.entries {
		if id < tooHigh {
			next = max(next, id+1)
		}
	}
	return next
}

// Duplicate returns the batch that has the producer, the epoch and the sequence numbers of a header, if that is among
// the producer's last batches.
func (t *Table) Duplicate(h *record.BatchHeader) (b Batch, found bool) {
	e := t.entries[h.ProducerID]
	if e == nil {
		return b, false
	}
	return e.duplicateOf(h)
}

// Latest identifies the batch from which a log that is read again learns a producer's state.
type Latest struct {
	Epoch  int16
	Offset int64 // of the last record of that batch; -1 if the producer only has a marker in this epoch
}

// Latest returns the latest batch of each producer, by id.
func (t *Table) Latest() map[int64]Latest {
	all := make(map[int64]Latest, len(t.entries))
	for id, e := range t.entries {
		latest := Latest{Epoch: e.epoch, Offset: -1}
		if e.n > 0 {
			latest.Offset = e.batches[e.n-1].LastOffset
		}
		all[id] = latest
	}
	return all
}

// Reset removes all producers and transactions. The guards stay valid.
func (t *Table) Reset() {
	clear(t.entries)
	t.ongoing, t.unreplicated = nil, nil
}

// Clone returns a copy that shares no memory with t. The guards of t are valid in it, too.
func (t *Table) Clone() Table {
	return Table{entries: cloneValues(t.entries), guards: cloneValues(t.guards), lastGuard: t.lastGuard,
		ongoing: slices.Clone(t.ongoing), unreplicated: slices.Clone(t.unreplicated)}
}

func cloneValues[V any](m map[int64]*V) map[int64]*V {
	out := make(map[int64]*V, len(m))
	for id, v := range m {
		out[id] = new(*v)
	}
	return out
}

// put adds a copy of an entry, or replaces the one with its id.
func (t *Table) put(e *entry) {
	if old, ok := t.entries[e.id]; ok {
		*old = *e
		return
	}
	if t.entries == nil {
		t.entries = map[int64]*entry{}
	}
	t.entries[e.id] = new(*e)
}
