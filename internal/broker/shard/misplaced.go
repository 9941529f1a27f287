package shard

import (
	"context"
	"maps"
	"slices"
)

// Misplaced counts the keys on this broker that belong into another of the topic's partitions. They were written
// before somebody added partitions, and no request reaches them. Shards that are busy until ctx ends do not count.
func (m *Manager[M]) Misplaced(ctx context.Context, partitions int) (keys int) {
	m.mu.Lock()
	shards := slices.Collect(maps.Values(m.mu.shards))
	m.mu.Unlock()
	shards = slices.DeleteFunc(shards, func(s *Shard) bool {
		isAhead := int(s.partition) >= partitions // of the metadata
		return isAhead || !s.loaded.Load() || s.placedAmong.Load() == int64(partitions)
	})
	counts := make(chan int, len(shards))
	for _, s := range shards {
		s.PostAwaited(func() { counts <- s.misplaced(partitions) }, func() { counts <- 0 })
	}
	for range shards {
		select {
		case n := <-counts:
			keys += n
		case <-ctx.Done():
		}
	}
	return keys
}

func (s *Shard) misplaced(partitions int) (keys int) {
	for key := range s.machine.Keys() {
		if PartitionOf(key, partitions) != s.partition {
			keys++
		}
	}
	if keys == 0 {
		s.placedAmong.Store(int64(partitions))
	}
	return keys
}
