package coordinator

import (
	"context"
	"maps"
	"slices"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/wait"
	"klamm/internal/broker/shard"
	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
)

// Keys have the id of their topic, and a restored topic has its old id. So the state of a deleted topic just stays
// until the topic has left the trash.

// storeTimeout limits a request to the metadata store.
const storeTimeout = 30 * time.Second

var pruneTask = background.Task{Name: "pruning of share group state", Effect: "Its internal topic keeps growing."}

// followPurges removes the state of topics that are missing from the metadata, and that the store has called purged
// twice in a row.
func (c *Coordinator) followPurges(ctx context.Context) {
	var before []cluster.TopicID
	wait.Every(ctx, c.o.Config.Broker().ShareState.PruneInterval, func(time.Time) {
		purged, err := c.purged(ctx)
		c.o.Replicas.Failures().Note(pruneTask, err)
		if err != nil && ctx.Err() == nil {
			c.o.Log.Warn("cannot check whether share groups have state of removed topics, trying again later", "err", err)
		}
		gone := map[cluster.TopicID]bool{}
		for _, id := range purged {
			if slices.Contains(before, id) {
				gone[id] = true
			}
		}
		if before = purged; len(gone) > 0 {
			for _, m := range c.shards.Machines() {
				m.Post(func() { m.remove(gone) })
			}
		}
	})
}

func (c *Coordinator) purged(ctx context.Context) ([]cluster.TopicID, error) {
	found := make(chan [][]cluster.TopicID, 1)
	shard.Gather(c.shards.Machines(), func(m *machine, done func(any)) {
		m.PostAwaited(func() { done(m.unknownTopics()) }, func() { done([]cluster.TopicID(nil)) })
	}, func(all [][]cluster.TopicID) { found <- all })
	ids := map[cluster.TopicID]bool{}
	select {
	case all := <-found:
		for _, id := range slices.Concat(all...) {
			ids[id] = true
		}
	case <-ctx.Done():
	}
	if len(ids) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	return c.o.Topics.Purged(ctx, slices.Collect(maps.Keys(ids)))
}

// unknownTopics returns the topics with state that the metadata lacks.
func (m *machine) unknownTopics() (ids []cluster.TopicID) {
	im := m.c.o.Cache.Image()
	for _, k := range m.core.Keys() {
		if _, known := im.TopicName(k.TopicID); !known {
			ids = append(ids, k.TopicID)
		}
	}
	return slices.Compact(ids)
}

// remove deletes the state of topics. If the records are refused, the next round finds it again.
func (m *machine) remove(topics map[cluster.TopicID]bool) {
	for _, k := range m.core.Keys() {
		if topics[k.TopicID] {
			m.do(state.Request{Op: state.Delete, Key: k}, func(state.Result) {})
		}
	}
}
