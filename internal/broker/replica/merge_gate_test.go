package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/protocol/record"
)

func TestNoBatchOvertakesOneThatAMergeHasRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var gate mergeGate
		for _, step := range []struct {
			why              string
			after            time.Duration
			producer         int64
			sequence         int32
			merging, refused bool
		}{
			{why: "during the merge", producer: 1, sequence: 10, merging: true, refused: true},
			{why: "the next batch", producer: 1, sequence: 11, merging: true, refused: true},
			{why: "another producer", producer: 2, sequence: 10, merging: true, refused: true},
			{why: "in flight at the end", producer: 1, sequence: 11, refused: true},
			{why: "a new producer", producer: 3, sequence: 50},
			{why: "the retry", producer: 1, sequence: 10},
			{why: "after the retry", producer: 1, sequence: 11},
			{why: "the first was given up", after: refusalLife, producer: 2, sequence: 11},
		} {
			time.Sleep(step.after) // advances synctest's clock
			b := record.NewBuilder(record.BuilderOptions{Idempotent: true, ProducerID: step.producer, BaseSequence: step.sequence})
			b.Append(0, nil, nil)
			batch, err := b.Build()
			if got := gate.refuses(batch, step.merging); err != nil || got != step.refused {
				t.Errorf("%s: refused=%v, %v", step.why, got, err)
			}
		}
	})
}
