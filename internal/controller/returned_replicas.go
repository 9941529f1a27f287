package controller

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// After a start a broker may lack records that it acknowledged, because it has a new disk, or a power cut lost records
// that were not on disk yet. An active controller sees each start, since the registration has another epoch, and
// removes the broker from the ISRs. It misses a start if it ran on that broker or died at the same time. The next
// failover detects it: the registration is newer than the last write of the state node. Such members of an ISR are
// called returned. If another member has been running all the time, the returned ones neither lead nor count as in
// sync, and join the ISR again by catching up. Kafka's controller keeps such a leader, and the others truncate their
// logs to match it.

// noteReturned finds the returned members of a partition's ISR. changed is the id of the state node's last change, or 0
// if it is unknown.
func (c *Core) noteReturned(p *partitionContext, changed int64) {
	p.returned, p.unproven = nil, false
	if p.leadership.Leader == cluster.NoBroker {
		p.unproven = true // a controller may have written it after a start that it did not know of
		return
	}
	if changed == 0 {
		return
	}
	steady := false
	for _, id := range p.leadership.ISR {
		switch b, registered := c.ctx.brokers[id]; {
		case registered && int64(b.Epoch) > changed:
			p.returned = append(p.returned, id)
		case registered:
			steady = true
		}
	}
	if !steady {
		p.unproven = len(p.returned) > 0
		p.returned = nil
	}
}

// isrInSync returns the ISR without the returned members.
func (p *partitionContext) isrInSync() []cluster.BrokerID {
	if len(p.returned) == 0 {
		return p.leadership.ISR
	}
	return difference(p.leadership.ISR, p.returned)
}

// doubtAll handles an ISR whose online members have all restarted. Returned members must not lead, so such a partition
// would never get a leader. doubtAll clears the list of returned members and marks the partition as unproven, so that
// their logs decide the election. It reports whether it changed the partition.
func (c *Core) doubtAll(p *partitionContext) bool {
	online := func(id cluster.BrokerID) bool { return c.ctx.isReplicaOnlineOrShuttingDown(p, id) }
	if len(p.returned) == 0 || p.queued() || slices.ContainsFunc(p.isrInSync(), online) {
		return false
	}
	p.returned, p.unproven = nil, true
	return true
}

// ledByReturned reports whether another replica must replace the leader.
func (p *partitionContext) ledByReturned() bool {
	return slices.Contains(p.returned, p.leadership.Leader)
}

// dropReturned removes the returned followers from the ISRs of partitions with a leader. It returns these partitions.
// The caller must tell their replicas.
func (c *Core) dropReturned() ([]*partitionContext, error) {
	byBroker := map[cluster.BrokerID][]replicaRef{}
	for p := range c.ctx.partitions() {
		if p.state != OnlinePartition || p.queued() {
			continue
		}
		for _, id := range p.returned {
			byBroker[id] = append(byBroker[id], replicaRef{p, id})
		}
	}
	var changed []*partitionContext
	for _, id := range c.ctx.brokerIDs() {
		removed, err := c.removeFromISR(id, byBroker[id])
		if err != nil {
			return nil, err
		}
		for _, r := range removed {
			r.returned = without(r.returned, id)
			changed = append(changed, r.partitionContext)
		}
	}
	return changed, nil
}

// retryReturned repeats dropReturned for partitions whose write failed, and tells their replicas.
func (c *Core) retryReturned() error {
	changed, err := c.dropReturned()
	if err != nil || len(changed) == 0 {
		return err
	}
	b := c.newBatch()
	for _, p := range changed {
		b.addLeaderAndISR(p, p.assignment.Replicas, false)
	}
	b.send()
	return nil
}
