package trash

import (
	"math"
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// This file tells the group coordinators which restores have outdated positions, and for how long.

// causeOf returns a restore as the cause of a reset.
func causeOf(r coord.Rejoin) group.Cause {
	cause := group.Cause{At: group.Time(max(r.AtMs, 1)), Until: math.MaxInt64, Stale: group.AllStale()}
	if len(r.Partitions) == 0 {
		cause.Until = group.Time(r.DoneMs + group.ReachMs)
	}
	return cause
}

// LastCause implements coordinator.CauseSource.
func (t *Trash) LastCause() (at, until group.Time) {
	if last := t.view.lastCause.Load(); last != nil {
		return last.At, last.Until
	}
	return 0, 0
}

// Causes implements coordinator.CauseSource.
func (t *Trash) Causes(_ cluster.TopicPartition, id cluster.TopicID) []group.Cause {
	t.view.RLock()
	defer t.view.RUnlock()
	if a := t.view.restored[id]; a != nil {
		return slices.Clone(a.causes)
	}
	return nil
}

// KnowsRestores reports whether the causes have been read.
func (t *Trash) KnowsRestores() bool { return t.view.lastCause.Load() != nil }

// IsRestoring reports whether the groups of a partition of __consumer_offsets may still get other offsets in a topic:
// by their reset, or at the end of a merge.
func (t *Trash) IsRestoring(partition int32, name string) bool {
	topic, exists := t.o.Topics.Image().Topic(name)
	if !exists || !topic.MayBeRestored() {
		return false
	}
	v := &t.view
	v.RLock()
	defer v.RUnlock()
	a := v.restored[topic.ID]
	return v.deleted[topic.ID] != "" || v.reserved[name].Needs(topic.ID) || a != nil && a.rejoin[partition]
}

// IsLastOfName reports whether it is certain that no other topic has had the name of a deleted one since. The store
// does not tell, because the other topic may be purged. But a deletion only ends when each live broker has seen it.
func (t *Trash) IsLastOfName(name string, id cluster.TopicID) bool {
	t.chosen.Lock()
	defer t.chosen.Unlock()
	last := t.chosen.removed[name]
	return last.id == id && last.round == t.o.Topics.Image().Round()
}
