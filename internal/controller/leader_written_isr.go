package controller

import (
	"klamm/internal/protocol/cluster"
)

// Below inter.broker.protocol.version 2.7-IV2 leaders write their ISRs into the state nodes themselves and send a
// notification seconds later. The partition epochs in the context are then old, which a conditional write detects. But
// some decisions depend on the ISR alone: that no leader can be elected, that a broker has already left, or that all
// targets are in sync. The state must be read before such a decision (Kafka reads it each time, at any version).
//
// While the version is being raised broker by broker, this controller's own may be above that of some leaders. So the
// controller also looks at the brokers' registrations.

// leadersWriteISR reports whether a leader may have changed an ISR in the context.
func (c *Core) leadersWriteISR() bool { return c.cfg.LeadersWriteISR || c.ctx.isrWriters }

func writesISR(b cluster.Broker) bool { return b.WritesISR }

// refreshISRs reads the leaderships of partitions again if leaders may have changed them. It ignores state nodes that
// are gone or unreadable, because the write that follows fails then.
func (c *Core) refreshISRs(ps []*partitionContext) error {
	if !c.leadersWriteISR() {
		return nil
	}
	var known []*partitionContext
	var tps []cluster.TopicPartition
	for _, p := range ps {
		if p != nil && p.leadership != nil {
			known, tps = append(known, p), append(tps, p.TopicPartition)
		}
	}
	if len(known) == 0 {
		return nil
	}
	states, err := c.readStates(tps)
	if err == nil {
		err = c.checkFenced(states)
	}
	if err != nil {
		return err
	}
	for i, p := range known {
		if s := states[i]; s.Status == ItemOK && s.State.PartitionEpoch != p.leadership.PartitionEpoch {
			p.leadership = &s.State
			c.doubtAll(p) // the leader may have removed the last member that did not restart
		}
	}
	return nil
}

// watchState watches the state of a partition that waits for new replicas to join the ISR, because the notification
// arrives late.
func (c *Core) watchState(p *partitionContext) {
	if c.leadersWriteISR() && !p.stateWatched {
		p.stateWatched = true
		c.emit(Watch{stateWatch(p)})
	}
}

func (c *Core) unwatchState(p *partitionContext) {
	if p.stateWatched {
		p.stateWatched = false
		c.emit(Unwatch{stateWatch(p)})
	}
}

func (c *Core) unwatchStates(t *topicContext) {
	for _, p := range t.partitions {
		c.unwatchState(p)
	}
}

func stateWatch(p *partitionContext) Watched {
	return Watched{Kind: WatchPartition, Topic: p.Topic, Partition: p.Partition}
}

func (c *Core) handleReassignmentISRChange(ev ReassignmentISRChange) error {
	p := c.ctx.partition(ev.TopicPartition)
	if p == nil || !p.isReassigned() {
		return nil
	}
	ps := []*partitionContext{p}
	if err := c.refreshISRs(ps); err != nil || !c.canComplete(p) {
		return err
	}
	// A klamm broker that had lost its log refuses to lead until it has learned that it is in the ISR again.
	klamm := filter(targetOf(p.assignment), func(id cluster.BrokerID) bool { return c.ctx.brokers[id].Klamm })
	if len(klamm) > 0 {
		c.sendUpdateMetadata(klamm, p)
	}
	return c.completeReassignments(ps)
}

func contextsOf(rs []replicaRef) []*partitionContext {
	ps := make([]*partitionContext, len(rs))
	for i, r := range rs {
		ps[i] = r.partitionContext
	}
	return ps
}

// partitionsNamed returns the named partitions that are in the context.
func (x *controllerContext) partitionsNamed(tps []cluster.TopicPartition) []*partitionContext {
	var ps []*partitionContext
	for _, tp := range tps {
		if p := x.partition(tp); p != nil {
			ps = append(ps, p)
		}
	}
	return ps
}
