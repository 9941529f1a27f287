package group

import (
	"iter"
	"maps"

	"klamm/internal/protocol/cluster"
)

// offsetTable has the stored offsets of a group, and the appends that may replace them. Both share an entry, so that a
// commit looks each partition up only once.
type offsetTable struct {
	entries   map[cluster.TopicPartition]*offsetEntry
	numStored int // entries with an offset
	appending int // entries with appends in flight
	bytes     int // the memory of the stored offsets
	most      int // entries that the map has had
}

// offsetEntry is in its table as long as it has an offset or appends in flight.
type offsetEntry struct {
	offset   // zero unless isStored
	isStored bool
	inFlight int32    // appends without a result
	removed  AppendID // the last of them that a tombstone has revoked
}

// lookup returns the stored offset of a partition.
func (t *offsetTable) lookup(tp cluster.TopicPartition) (offset, bool) { return t.entries[tp].stored() }

// of is like lookup, and returns a zero offset if there is none.
func (t *offsetTable) of(tp cluster.TopicPartition) offset {
	o, _ := t.lookup(tp)
	return o
}

// stored returns the offset of an entry, which may be nil.
func (e *offsetEntry) stored() (offset, bool) {
	if e == nil {
		return offset{}, false
	}
	return e.offset, e.isStored
}

// all returns the stored offsets in no particular order.
func (t *offsetTable) all() iter.Seq2[cluster.TopicPartition, offset] {
	return func(yield func(cluster.TopicPartition, offset) bool) {
		for tp, e := range t.entries {
			if e.isStored && !yield(tp, e.offset) {
				return
			}
		}
	}
}

// partitions returns the partitions of all.
func (t *offsetTable) partitions() iter.Seq[cluster.TopicPartition] {
	return func(yield func(cluster.TopicPartition) bool) {
		for tp := range t.all() {
			if !yield(tp) {
				return
			}
		}
	}
}

// isInFlight reports whether an append for the partition has no result yet.
func (t *offsetTable) isInFlight(tp cluster.TopicPartition) bool {
	e := t.entries[tp]
	return e != nil && e.inFlight > 0
}

// open returns the entry of a partition. The caller must pass it to store or beginAppend.
func (t *offsetTable) open(tp cluster.TopicPartition) *offsetEntry {
	e := t.entries[tp]
	if e == nil {
		if t.entries == nil {
			t.entries = map[cluster.TopicPartition]*offsetEntry{}
		}
		e = new(offsetEntry)
		t.entries[tp] = e
	}
	return e
}

// store stores an offset, and reports whether it has. It keeps a later one.
func (t *offsetTable) store(tp cluster.TopicPartition, e *offsetEntry, v offset) bool {
	switch {
	case !e.isStored:
		t.numStored++
	case e.order > v.order:
		return false
	default:
		t.bytes -= offsetMemory(tp, e.offset)
	}
	e.offset, e.isStored = v, true
	t.bytes += offsetMemory(tp, v)
	return true
}

// remove removes the offset of a partition, and revokes its appends in flight. last is the latest append of the core.
func (t *offsetTable) remove(tp cluster.TopicPartition, last AppendID) {
	e := t.entries[tp]
	if e == nil {
		return
	}
	if e.isStored {
		t.numStored--
		t.bytes -= offsetMemory(tp, e.offset)
	}
	e.offset, e.isStored, e.removed = offset{}, false, last
	if e.inFlight == 0 {
		delete(t.entries, tp)
	}
}

// isTakenBack reports whether a tombstone follows an offset that is in flight.
func (e *offsetEntry) isTakenBack(v offset) bool { return v.order <= e.removed }

// beginAppend notes an append. The entry stays in the table until endAppend.
func (t *offsetTable) beginAppend(e *offsetEntry) {
	if e.inFlight == 0 {
		t.appending++
	}
	e.inFlight++
}

// endAppend notes the result of an append, after its offset was stored or discarded.
func (t *offsetTable) endAppend(tp cluster.TopicPartition, e *offsetEntry) {
	e.inFlight--
	if e.inFlight > 0 {
		return
	}
	t.appending--
	e.removed = 0
	if !e.isStored {
		delete(t.entries, tp)
	}
}

// shrink replaces a map that has lost most of its entries, because a map keeps its memory.
func (t *offsetTable) shrink() {
	n := len(t.entries)
	t.most = max(t.most, n)
	if t.most > 2*n+8 {
		t.entries, t.most = maps.Collect(maps.All(t.entries)), n
	}
}
