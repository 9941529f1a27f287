package controller

import (
	"maps"
	"math"
	"slices"

	"klamm/internal/protocol/cluster"
)

// A deleted topic can be restored for a while: log.trash.retention.ms, or trash.retention.ms of the topic. Before any
// broker learns of the deletion, the core records the topic under its id. Brokers keep their replicas while that record
// exists. If the record cannot be written, the deletion waits, because without it the data would be lost for good.

// longestTrashMs is the time of a topic that is kept forever: 292 years, like the longest duration of a broker. A later
// end would overflow, or be no date that clients can read.
const longestTrashMs = math.MaxInt64 / 1_000_000

func (c *Core) handleTrashRetention(ev TrashRetention) error {
	c.cfg.TrashRetentionMs = ev.Ms
	return nil
}

// DeletedTopic is a topic as it was before its deletion.
type DeletedTopic struct {
	TopicRef
	// Marker is the creation id of the deletion's marker. If a record with the same marker exists, an earlier
	// controller wrote it. It stays, because the partition states have changed since then.
	Marker     int64
	At, Until  Time
	Partitions []DeletedPartition // ascending
}

// DeletedPartition is one partition of a DeletedTopic.
type DeletedPartition struct {
	Partition int32
	cluster.DeletedPartition
}

// recordQueued records the queued topics at a failover. Their deletion begins later, but the first metadata already
// lacks them. Transaction coordinators then take them for deleted, and can only save outcomes below a record.
func (m topicDeletionManager) recordQueued() error {
	var ds []*topicDeletion
	for _, name := range slices.Sorted(maps.Keys(m.c.ctx.deletions)) {
		if d := m.c.ctx.deletions[name]; d.topic != nil {
			ds = append(ds, d)
		}
	}
	_, err := m.recordDeleted(ds)
	return err
}

// recordDeleted records topics whose deletion is about to begin. It returns the deletions that can continue.
func (m topicDeletionManager) recordDeleted(ds []*topicDeletion) ([]*topicDeletion, error) {
	var fresh []*topicDeletion
	var ps []*partitionContext
	for _, d := range ds {
		if !d.recorded && !d.started && m.isRestorable(d.topic, d.trash) {
			fresh, ps = append(fresh, d), append(ps, d.topic.partitions...)
		}
	}
	if len(fresh) == 0 {
		return ds, nil
	}
	if err := m.c.refreshISRs(ps); err != nil {
		return nil, err
	}
	failed := map[*topicDeletion]bool{}
	err := chunks(m.c, fresh, func(ds []*topicDeletion) error {
		topics := make([]DeletedTopic, len(ds))
		for i, d := range ds {
			topics[i] = m.deletedTopic(d)
		}
		items, err := m.c.remove(RecordDeletedTopics{topics}, len(topics))
		for i := range items {
			ds[i].recorded = items[i].Status == ItemOK
			if items[i].Status != ItemOK {
				failed[ds[i]] = true
				m.retryLater(ds[i], itemError("record the topic, so that it can be restored", items[i]))
			}
		}
		return err
	})
	return withoutThose(ds, failed), err
}

// isRestorable reports whether the deletion of a topic puts it into the trash.
func (m topicDeletionManager) isRestorable(t *topicContext, own *TopicTrash) bool {
	return !t.ID.IsZero() && m.trashRetention(t, own) > 0
}

// trashRetention returns how long a topic can be restored. It ignores a setting that an earlier topic of the name left
// behind.
func (m topicDeletionManager) trashRetention(t *topicContext, own *TopicTrash) int64 {
	all := m.c.cfg.TrashRetentionMs
	switch {
	case own == nil, !own.ID.IsZero() && own.ID != t.ID:
		return all
	case m.c.cfg.TrashLocked:
		return max(own.Ms, all)
	default:
		return own.Ms
	}
}

func (m topicDeletionManager) deletedTopic(d *topicDeletion) DeletedTopic {
	until := m.c.now + Time(min(m.trashRetention(d.topic, d.trash), longestTrashMs))
	t := DeletedTopic{TopicRef: d.topic.TopicRef, Marker: d.markerCzxid, At: m.c.now, Until: until}
	for _, p := range d.topic.partitions {
		one := DeletedPartition{p.Partition, cluster.DeletedPartition{Replicas: p.assignment.Replicas, Leader: cluster.NoBroker}}
		s := p.leadership
		if s == nil {
			s = p.first // the topic was restored, and is deleted before all its partitions have a state
		}
		if s != nil {
			one.DeletedPartition = cluster.DeletedAs(one.Replicas, *s)
		}
		if len(p.assignment.Removing) > 0 {
			one.ReplicationFactor = len(targetOf(p.assignment))
		}
		t.Partitions = append(t.Partitions, one)
	}
	return t
}
