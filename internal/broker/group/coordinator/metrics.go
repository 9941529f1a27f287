package coordinator

import (
	"context"
	"sync/atomic"
	"time"

	"klamm/internal/broker/group"
	"klamm/internal/broker/shard"
)

// Metrics holds the metrics of a coordinator: gauges at the time of the call and counters since the start.
type Metrics struct {
	Groups             map[group.Type]map[group.State]int
	Members            int
	Offsets            int // committed offsets of all groups
	Partitions         int // partitions of __consumer_offsets that this broker coordinates or is loading
	Loads              int64
	LoadsFailed        int64
	LoadTime           time.Duration // total time of all loads
	LoadTimeMax        time.Duration
	Rebalances         int64 // generations and group epochs that have begun
	ConsumerRebalances int64 // those of consumer groups
	StreamsRebalances  int64 // those of streams groups
	// RecordsAppended counts stored offsets, group records and tombstones. AppendsFailed counts batches.
	RecordsAppended int64
	AppendsFailed   int64
}

type counters struct {
	appends        shard.AppendCounts
	rebalances     atomic.Int64
	consumerEpochs atomic.Int64
	streamsEpochs  atomic.Int64
}

// Metrics collects the metrics of all shards. It omits those that do not respond before the context ends.
func (c *Coordinator) Metrics(ctx context.Context) Metrics {
	k := &c.counters
	loads := c.shards.LoadStats()
	m := Metrics{Groups: map[group.Type]map[group.State]int{}, Loads: loads.Loads, LoadsFailed: loads.Failed, LoadTime: loads.Time, LoadTimeMax: loads.TimeMax,
		Rebalances: k.rebalances.Load(), ConsumerRebalances: k.consumerEpochs.Load(), StreamsRebalances: k.streamsEpochs.Load(),
		RecordsAppended: k.appends.Records.Load(), AppendsFailed: k.appends.Failed.Load()}
	shards := c.shards.Machines()
	m.Partitions = len(shards)
	answers := make(chan group.Stats, len(shards))
	for _, s := range shards {
		s.ask("", group.CollectStats{}, func(v any) { answers <- v.(group.Stats) })
	}
	for range shards {
		select {
		case <-ctx.Done():
			return m
		case part := <-answers:
			for t, states := range part.Groups {
				if m.Groups[t] == nil {
					m.Groups[t] = map[group.State]int{}
				}
				for state, n := range states {
					m.Groups[t][state] += n
				}
			}
			m.Members += part.Members
			m.Offsets += part.Offsets
		}
	}
	return m
}
