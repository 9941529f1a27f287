package controller

import (
	"fmt"
	"slices"

	"klamm/internal/protocol/cluster"
)

// A replica that has left the ISR still has every committed record until the leader commits one without it. For that
// long the partition's state can list it as eligible (KIP-966), and it leads if no member of the ISR can
// (chooseByLogEnds).
//
// The list binds the leader, which commits nothing before it has emptied the list with AlterPartition. So the proof
// does not depend on min.insync.replicas, which may change, or differ between brokers. The setting only tells where a
// list costs nothing. (Kafka forbids a value per broker, and empties the lists when the value changes.)

// Eligibility has the facts that decide whether the partitions of a topic get eligible replicas.
type Eligibility struct {
	// Enabled is set if all brokers obey the list.
	Enabled bool
	// MinISR returns min.insync.replicas as this broker would apply it to a partition with a replication factor.
	MinISR func(replicas int) int
	// KafkaMayReturn is set if Kafka's brokers can use the metadata store.
	KafkaMayReturn bool
}

// eligibleReplicas returns the part of the stored list that can be trusted.
func (c *Core) eligibleReplicas(p *partitionContext) []cluster.BrokerID {
	s := p.leadership
	if len(s.Eligible) == 0 || s.Restored {
		return nil
	}
	// Kafka's controller tells no leader of the list. Each of klamm's writes the state again (renewEligible), so a term
	// without a write may have been Kafka's.
	skipsTerm := s.ControllerEpoch < c.ctx.epoch-1 && c.cfg.Eligibility(p.Topic).KafkaMayReturn
	if s.Leader != cluster.NoBroker && (skipsTerm || !c.ctx.klamm[s.Leader]) {
		return nil
	}
	return filter(s.Eligible, p.isOriginal)
}

// isOriginal reports whether a replica is assigned, and not being added. An added one is announced as new, so its
// broker would call an empty log complete.
func (p *partitionContext) isOriginal(id cluster.BrokerID) bool {
	return slices.Contains(p.assignment.Replicas, id) && !slices.Contains(p.assignment.Adding, id)
}

// eligibleWith returns the eligible replicas for a state in which the controller changes the ISR.
//
// At or above min.insync.replicas, a list costs the leader a request before it can continue. That is worth it if the
// remaining members may have died together with those that leave, and are only registered still. But a broker that
// shuts down may take the store's quorum with it, and the leader could not empty the list.
func (c *Core) eligibleWith(p *partitionContext, isr []cluster.BrokerID) []cluster.BrokerID {
	leaving := difference(p.leadership.ISR, isr)
	othersMayBeDead := slices.ContainsFunc(leaving, func(id cluster.BrokerID) bool {
		return slices.Contains(p.returned, id) || len(isr) == 1 && !c.ctx.shuttingDown[id]
	})
	minISR := c.cfg.Eligibility(p.Topic).MinISR(p.assignment.ReplicationFactor())
	if len(p.leadership.Eligible) > 0 || othersMayBeDead || len(isr) < minISR {
		return slices.Concat(p.leadership.Eligible, leaving)
	}
	return nil
}

// limitEligible removes the replicas that cannot be eligible from states that are about to be written.
func (c *Core) limitEligible(writes []PartitionStateWrite) {
	for i, w := range writes {
		writes[i].State.Eligible = nil
		if len(w.State.Eligible) == 0 {
			continue
		}
		p := c.ctx.partition(w.TopicPartition)
		obeys := w.State.Leader == cluster.NoBroker || c.ctx.klamm[w.State.Leader]
		if !obeys || !c.cfg.Eligibility(p.Topic).Enabled || p.leadership.Restored || p.queued() {
			continue
		}
		proven := difference(slices.Concat(c.eligibleReplicas(p), p.leadership.ISR), w.State.ISR)
		for _, id := range proven {
			if slices.Contains(w.State.Eligible, id) && p.isOriginal(id) && !p.reportedLoss(id) {
				writes[i].State.Eligible = append(writes[i].State.Eligible, id)
			}
		}
	}
}

// reportedLoss reports whether a broker has said that its log may lack records, since the partition lost its leader.
func (p *partitionContext) reportedLoss(id cluster.BrokerID) bool {
	r := p.replica(id)
	return r != nil && r.log != nil && r.log.Missing > cluster.EndUnproven
}

// renewEligible writes the states that have a leader and eligible replicas at a failover. That drops the lists which
// the leaders would not obey. The caller must tell the replicas.
func (c *Core) renewEligible() error {
	var ps []*partitionContext
	for p := range c.ctx.partitions() {
		if p.state != OnlinePartition || p.queued() || len(p.returned) > 0 { // a write would hide returned members
			continue
		}
		if len(p.leadership.Eligible) > 0 && p.leadership.ControllerEpoch < c.ctx.epoch {
			ps = append(ps, p)
		}
	}
	_, err := c.bumpLeaderEpochs(ps)
	return err
}

// turnToEligible starts the recovery of partitions whose whole ISR is away and which have eligible replicas. Only its
// report shows whether such a replica still has its records.
func (c *Core) turnToEligible(b *requestBatch, ps []*partitionContext) error {
	var begun []*partitionContext
	for _, p := range ps {
		isHere := func(id cluster.BrokerID) bool { return c.ctx.isReplicaOnlineOrShuttingDown(p, id) }
		if p.recovery == nil && len(c.eligibleReplicas(p)) > 0 && !slices.ContainsFunc(p.leadership.ISR, isHere) {
			p.recovery, begun = c.newRecovery(), append(begun, p)
		}
	}
	if err := c.removeLeaders(begun); err != nil {
		return err
	}
	b.addLogQuestions(begun)
	return nil
}

func (c *Core) noteEligibleLeaders(ps []*partitionContext) {
	if len(ps) > 0 {
		c.note(Info, "elected eligible replicas outside the ISR, which have all committed records", ps[0].Topic,
			fmt.Sprintf("%s, among them %s with leader %d", aboutPartitions(len(ps)), ps[0], ps[0].leadership.Leader))
	}
}
