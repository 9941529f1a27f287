package controller

import (
	"fmt"

	"klamm/internal/protocol/cluster"
)

// A registered broker can be out of the controller's reach: a link is cut, or its advertised.listeners has a wrong
// address. It keeps the partitions that it leads, because followers and clients may reach it. But it does not learn
// that it leads another one, or that a leader epoch has changed, which its followers already use. Such a partition
// would have no working leader until the broker can be reached again or its session ends. So it gets another leader
// if an in-sync replica can be reached. Where there is a choice, unreachable brokers are the last to become leaders.
// (Kafka waits for the broker.)
//
// A controller assumes that the leaders which it finds at its failover know of their leaderships.

// handleBrokerUnreachable records that a broker does not answer. Afterwards replaceUnconfirmedLeaders moves the
// leaderships that the broker does not know of.
func (c *Core) handleBrokerUnreachable(ev BrokerUnreachable) error {
	x := c.ctx
	if b, known := x.brokers[ev.Broker]; !known || b.Epoch != ev.BrokerEpoch || x.unreachable[ev.Broker] {
		return nil
	}
	x.unreachable[ev.Broker], x.leadersUnconfirmed = true, true
	c.noteBroker(Warn, "broker is registered, but the controller cannot reach it: it gets no new leaderships", ev.Broker, ev.Reason)
	return nil
}

// noteAnswer records that a broker has answered.
func (c *Core) noteAnswer(id cluster.BrokerID) {
	if c.ctx.unreachable[id] {
		delete(c.ctx.unreachable, id)
		c.ctx.leadersUnconfirmed = true // it can replace leaders that are still unreachable
	}
}

// noteConfirmed records that a broker knows of its leaderships, because it has answered the request with them.
func (c *Core) noteConfirmed(answered SendLeaderAndISR) {
	for _, t := range answered.Topics {
		for _, asked := range t.Partitions {
			if asked.State.Leader != answered.Target.Broker {
				continue
			}
			if p := c.ctx.partitionOf(t.TopicRef, asked.Partition); p != nil {
				p.confirmedEpoch = max(p.confirmedEpoch, asked.State.LeaderEpoch)
			}
		}
	}
}

// replaceUnconfirmedLeaders runs after each event. It elects other leaders for partitions whose leader cannot be
// reached and does not know of its leadership.
func (c *Core) replaceUnconfirmedLeaders() error {
	if c.ctx == nil || !c.ctx.leadersUnconfirmed {
		return nil
	}
	var ps []*partitionContext
	for p := range c.ctx.partitions() {
		if p.state != OnlinePartition || p.queued() || !c.ctx.unreachable[p.leadership.Leader] || p.confirmedEpoch == p.leadership.LeaderEpoch {
			continue
		}
		if _, possible := electLeader(ReachableStrategy, c.candidates(p, ReachableStrategy)); possible {
			ps = append(ps, p)
		}
	}
	if len(ps) > 0 {
		c.note(Info, "moving leaderships from brokers that cannot be reached and do not know of them yet", "",
			fmt.Sprintf("%d partitions, among them %s", len(ps), ps[0]))
		if _, err := c.changePartitionStates(ps, OnlinePartition, ReachableStrategy); err != nil {
			return err
		}
	}
	c.ctx.leadersUnconfirmed = false
	return nil
}
