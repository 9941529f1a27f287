package coordinator

import (
	"context"
	"sync/atomic"

	"klamm/internal/broker/shard"
	"klamm/internal/broker/txn"
)

// Metrics holds the metrics of a coordinator: gauges at the time of the call and counters since the start.
type Metrics struct {
	txn.Stats
	Partitions int // partitions of __transaction_state that this broker coordinates or is loading
	shard.LoadStats
	Committed, Aborted int64 // number of decisions
	// TimedOut counts the transactions that the coordinator aborted.
	TimedOut        int64
	RecordsAppended int64
	AppendsFailed   int64
}

type counters struct {
	appends                      shard.AppendCounts
	committed, aborted, timedOut atomic.Int64
}

func (c *counters) changed(e txn.StateChange) {
	switch e.To {
	case txn.PrepareCommit:
		c.committed.Add(1)
	case txn.PrepareAbort:
		c.aborted.Add(1)
		if e.Reason != "" {
			c.timedOut.Add(1)
		}
	}
}

// Metrics collects the metrics of all shards. If the context ends first, it returns only those that need no shard.
func (c *Coordinator) Metrics(ctx context.Context) Metrics {
	k := &c.counters
	m := Metrics{Stats: txn.Stats{IDs: map[txn.State]int{}}, LoadStats: c.shards.LoadStats(), Committed: k.committed.Load(), Aborted: k.aborted.Load(),
		TimedOut: k.timedOut.Load(), RecordsAppended: k.appends.Records.Load(), AppendsFailed: k.appends.Failed.Load()}
	shards := c.shards.Machines()
	m.Partitions = len(shards)
	answers := make(chan []txn.Stats, 1)
	gather(shards, txn.CollectStats{}, func(parts []txn.Stats) { answers <- parts })
	select {
	case <-ctx.Done():
	case parts := <-answers:
		for _, part := range parts {
			for state, n := range part.IDs {
				m.IDs[state] += n
			}
			m.Waiting += part.Waiting
			m.Markers += part.Markers
			m.Leaderless += part.Leaderless
			m.Unfinished += part.Unfinished
		}
	}
	return m
}
