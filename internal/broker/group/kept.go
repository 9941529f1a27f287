package group

import (
	"iter"

	"klamm/internal/protocol/cluster"
)

// KeptOffset is an offset that a core has in memory.
type KeptOffset struct {
	Group string
	cluster.TopicPartition
	Metadata string
	IsStaged bool // it belongs to the open transaction of Producer
	Producer int64
}

// Offsets returns all offsets, in any order.
func (c *Core) Offsets() iter.Seq[KeptOffset] {
	return func(yield func(KeptOffset) bool) {
		for _, g := range c.groups {
			for tp, o := range g.offsets {
				if !yield(KeptOffset{g.id, tp, o.metadata, false, 0}) {
					return
				}
			}
			for producer, offsets := range g.txn {
				for tp, all := range offsets {
					if !yield(KeptOffset{g.id, tp, latest(all).metadata, true, producer}) {
						return
					}
				}
			}
		}
	}
}

// loadedMemberBytes is the approximate memory of a loaded member and its timer, without names, metadata and assignment.
const loadedMemberBytes = 500

// Unclaimed returns the approximate memory that neither Offsets nor a Claim covers. Most of it belongs to loaded
// members that have not joined again, and to loaded assignments.
func (c *Core) Unclaimed() (bytes int) {
	for _, g := range c.groups {
		bytes += len(g.protocolType)
		isLoaded := false
		for _, m := range g.members {
			if m.claim == 0 {
				isLoaded = true
				bytes += loadedMemberBytes + len(m.id) + len(m.instance) + len(m.clientID) + len(m.metadata(g.protocol))
				bytes += SubscriptionBytes(g.protocolType, m.protocols)
			}
			if g.assigned == 0 {
				bytes += len(m.assignment)
			}
		}
		if isLoaded {
			bytes += unusedGroupBytes + len(g.id) + len(g.protocol)
		}
	}
	return bytes
}
