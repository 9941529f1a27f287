package records

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/wait"
	"klamm/internal/tools/ops"
)

// TransactionWait is how long after its start a read waits for the transactions that were open then. Applications with
// exactly-once semantics nearly always have one, but most of them commit several times in this time.
const TransactionWait = 5 * time.Second

// heldBack is the offsets between the last stable offset and the end of each partition at the start of a read.
type heldBack struct {
	from, until map[int32]int64
	deadline    time.Time
}

// add adds the offsets of a partition, if there are any.
func (h *heldBack) add(partition int32, from, until int64) {
	if from >= until {
		return
	}
	if h.from == nil {
		h.from, h.until = map[int32]int64{}, map[int32]int64{}
		h.deadline = time.Now().Add(TransactionWait)
	}
	h.from[partition], h.until[partition] = from, until
}

// await returns how far the offsets have become stable, once all of them have or the deadline has passed.
func (h *heldBack) await(ctx context.Context, c *ops.Client, topic string) (stable map[int32]int64, _ error) {
	stable = maps.Clone(h.from)
	for n := 1; !maps.Equal(stable, h.until); n++ {
		listed, _ := c.Conn.Admin.ListCommittedOffsets(ctx, topic) // after an error, partitions are absent
		for p, end := range h.until {
			if o, ok := listed.Lookup(topic, p); ok && o.Err == nil {
				stable[p] = max(stable[p], min(o.Offset, end))
			}
		}
		if maps.Equal(stable, h.until) || time.Now().After(h.deadline) {
			break
		}
		if !wait.Sleep(ctx, min(ops.RetryPause(n), 200*time.Millisecond)) {
			return nil, ctx.Err()
		}
	}
	return stable, nil
}

// fetch waits for the transactions and passes on the records that have become stable. It reports the other partitions
// to r.Held.
func (h *heldBack) fetch(ctx context.Context, c *ops.Client, r Read, topic kadm.TopicDetail,
	yield func(*kgo.Record) bool) error {
	stable, err := h.await(ctx, c, r.Topic)
	if err != nil {
		return c.Conn.Failed("read "+r.Topic, err)
	}
	for _, p := range slices.Sorted(maps.Keys(stable)) {
		if stable[p] < h.until[p] {
			r.Held(p)
		}
	}
	maps.DeleteFunc(stable, func(p int32, end int64) bool { return end == h.from[p] })
	maps.DeleteFunc(h.from, func(p int32, _ int64) bool { return stable[p] == 0 })
	if len(stable) == 0 {
		return nil
	}
	return r.fetcher(c).Fetch(ctx, r.span(topic, h.from, stable), yield)
}
