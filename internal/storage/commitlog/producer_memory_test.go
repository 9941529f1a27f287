package commitlog

import (
	"maps"
	"slices"
	"testing"
	"time"
)

func TestIdleProducersAreDroppedOldestFirst(t *testing.T) {
	m := newBroker(t).open()
	l := m.log("t", 0)
	l.producers.entries = map[int64]*producerEntry{}
	for id, idle := range []time.Duration{5 * time.Hour, 4 * time.Hour, 3 * time.Hour, 2 * time.Hour, time.Minute} {
		e := unknownProducer(int64(id))
		e.seenMs = m.Millis() - idle.Milliseconds() // its records may be much older
		l.producers.entries[e.id] = &e
	}
	l.producers.entries[0].txnFirst = 0
	for _, step := range []struct {
		bytes int64
		left  []int64
	}{{1, []int64{0, 2, 3, 4}}, {1 << 30, []int64{0, 4}}} {
		m.DropIdleProducers(step.bytes, time.Hour)
		if got := slices.Sorted(maps.Keys(l.producers.entries)); !slices.Equal(got, step.left) || m.ProducerMemory() != int64(len(got))*ProducerBytes {
			t.Errorf("producers %v are left and count as %d bytes, want %v", got, m.ProducerMemory(), step.left)
		}
	}
}
