package commitlog

import (
	"errors"
	"slices"
	"testing"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/producer"
)

func TestIdleProducersAreDroppedOldestFirst(t *testing.T) {
	m := newBroker(t).open()
	l := m.log("t", 0)
	for id, idle := range []time.Duration{5 * time.Hour, 4 * time.Hour, 3 * time.Hour, 2 * time.Hour, time.Minute} {
		kind := idempotent(int64(id), 0, 0)
		if id == 0 {
			kind = transactional(0, 0, 0)
		}
		b, _, err := record.NextBatch(batchOf(1, 5, 1, kind)) // its records may be much older
		l.producers.Begin()
		if err := errors.Join(err, l.producers.Accept(b)); err != nil {
			t.Fatal(err)
		}
		l.producers.Commit(m.Millis()-idle.Milliseconds(), clock.Millis)
	}
	for _, step := range []struct {
		bytes int64
		left  []int64
	}{{1, []int64{0, 2, 3, 4}}, {1 << 30, []int64{0, 4}}} {
		m.DropIdleProducers(step.bytes, time.Hour)
		var got []int64
		for _, p := range l.ActiveProducers() {
			got = append(got, p.ProducerID)
		}
		if !slices.Equal(got, step.left) || m.ProducerMemory() != int64(len(got))*producer.EntryBytes {
			t.Errorf("producers %v are left and count as %d bytes, want %v", got, m.ProducerMemory(), step.left)
		}
	}
}
