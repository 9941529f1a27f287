package controller

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// A member of the ISR may lack records if it lost its disk while all brokers were down. No controller has removed it
// then, and its leader only does so at its first fetch. So the ISR alone is no reason to delete another replica. A
// replica that stays must also have answered LeaderAndIsr without reporting that its log may lack records. Kafka's
// brokers report nothing, and count as complete.

// askAgainMs is the pause between two questions to a replica that may lack records.
const askAgainMs = 500

// hasComplete reports whether one of the replicas is in the ISR and known to have all acknowledged records.
func (c *Core) hasComplete(p *partitionContext, ids []cluster.BrokerID) bool {
	return slices.ContainsFunc(ids, func(id cluster.BrokerID) bool { return c.isOnlineInISR(p, id) && !c.mayLackRecords(p, id) })
}

func (c *Core) isOnlineInISR(p *partitionContext, id cluster.BrokerID) bool {
	return c.ctx.isReplicaOnlineOrShuttingDown(p, id) && slices.Contains(p.leadership.ISR, id)
}

func (c *Core) mayLackRecords(p *partitionContext, id cluster.BrokerID) bool {
	r := p.replica(id)
	return c.ctx.brokers[id].Klamm && (r == nil || !r.complete)
}

// reportedEmpty reports whether a broker has reported an empty log since the partition lost its leader.
func (p *partitionContext) reportedEmpty(id cluster.BrokerID) bool {
	r := p.replica(id)
	return r != nil && r.log != nil && r.log.End == 0
}

// noteComplete records whether a broker's answer shows that its replica is complete. It reports whether a reassignment
// may have waited for that.
func (c *Core) noteComplete(r replicaRef, pe PartitionError) bool {
	doubted := c.mayLackRecords(r.partitionContext, r.id)
	applied := pe.Err == cluster.None || pe.Err == cluster.StaleControllerEpoch // now or before
	r.replica(r.id).complete = applied && (pe.Log == nil || pe.Log.Missing == cluster.NothingMissing)
	if !r.isReassigned() {
		return false
	}
	if !c.mayLackRecords(r.partitionContext, r.id) {
		return doubted
	}
	if applied && !c.ctx.askAgainArmed {
		c.ctx.askAgainArmed = true
		c.emit(StartTimer{TimerIncompleteReplicas, askAgainMs})
	}
	return false
}

// askIncompleteAgain repeats LeaderAndIsr to the followers that reassignments may wait for, because a broker does not
// report that a replica has caught up. The leader epoch stays. A new one would restart the time after which the leader
// removes a follower from the ISR.
func (c *Core) askIncompleteAgain() error {
	c.ctx.askAgainArmed = false
	b := c.newBatch()
	for p := range c.ctx.partitions() {
		if !p.isReassigned() || p.state != OnlinePartition {
			continue
		}
		doubted := filter(p.leadership.ISR, func(id cluster.BrokerID) bool { return c.ctx.isReplicaOnline(p, id) && c.mayLackRecords(p, id) })
		if len(doubted) > 0 {
			b.addLeaderAndISR(p, doubted, false)
		}
	}
	b.send()
	return nil
}
