package sim

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// A replica that leaves an ISR below min.insync.replicas becomes eligible, and stays so. It may lead if it has all
// acknowledged records, and must lead if it is running and complete while no other replica does (noNeedlessWait).

// isEligible reports whether a state lists a replica that is assigned, and not being added.
func isEligible(id cluster.BrokerID, s cluster.LeaderAndISR, a cluster.ReplicaAssignment) bool {
	return slices.Contains(s.Eligible, id) && slices.Contains(a.Replicas, id) && !slices.Contains(a.Adding, id)
}

// mayBeInDoubt reports whether a controller may have been told that a log lacks records.
func (n *Node) mayBeInDoubt(tp cluster.TopicPartition) bool {
	log, ok := n.logs[tp]
	return !ok || log.missing != cluster.NothingMissing
}

// staysEligible checks a state that is being written.
func (k *checks) staysEligible(tp cluster.TopicPartition, t *topicNode, old *cluster.LeaderAndISR, s cluster.LeaderAndISR) {
	w, a := k.w, t.partitions[tp.Partition]
	if len(s.Eligible) > 0 && w.opts.NoEligible {
		w.failf("%s gets eligible replicas before all brokers know them: {%s}", tp, s)
	}
	_, queued := w.store.markers[tp.Topic]
	switch leader := w.nodes[s.Leader]; {
	case old == nil, old.Restored, queued, k.touchedByHand[tp.Topic], a.BeingReassigned():
		return
	case w.opts.NoEligible, w.opts.OnZooKeeper, len(w.opts.Kafka) > 0:
		return
	case len(s.ISR) >= w.opts.MinISR, w.storedMinISR != nil:
		return
	case leader != nil && (leader.disk.minISRInFile != 0 || s.Recovery == cluster.Recovering):
		return
	case leader != nil && old.Leader != s.Leader && !k.isSureElection(tp, *old, leader):
		return
	}
	for _, id := range slices.Concat(old.ISR, old.Eligible) {
		isKept := slices.Contains(s.ISR, id) || slices.Contains(s.Eligible, id)
		if !isKept && slices.Contains(a.Replicas, id) && !w.nodes[id].mayBeInDoubt(tp) && !w.nodes[id].isUnseen() {
			w.failf("%s forgets that broker %d has all records: {%s} after {%s}", tp, id, s, *old)
		}
	}
}

// isSureElection reports whether the controller knew that the new leader has all records.
func (k *checks) isSureElection(tp cluster.TopicPartition, old cluster.LeaderAndISR, leader *Node) bool {
	return slices.Contains(slices.Concat(old.ISR, old.Eligible), leader.id) && !leader.mayBeInDoubt(tp) && !leader.isUnseen()
}

// mayLeadAsEligible reports whether a broker may lead from outside the ISR. If it has lost records since its report, it
// refuses to lead.
func (k *checks) mayLeadAsEligible(n *Node, tp cluster.TopicPartition, t *topicNode, old cluster.LeaderAndISR) bool {
	isComplete := hasAll(n.logs[tp].records, k.acked[stray{tp: tp, id: t.id}])
	return isEligible(n.id, old, t.partitions[tp.Partition]) && (isComplete || n.isUnseen() || k.givenUp(tp))
}

// completeEligible returns a running eligible replica that has lost nothing, or nil.
func (k *checks) completeEligible(tp cluster.TopicPartition, t *topicNode) *Node {
	for _, n := range k.w.sorted {
		if isEligible(n.id, t.states[tp.Partition], t.partitions[tp.Partition]) && !n.isKafka() && !n.mayBeInDoubt(tp) &&
			k.isProvablyComplete(n.id, tp, t) {
			return n
		}
	}
	return nil
}
