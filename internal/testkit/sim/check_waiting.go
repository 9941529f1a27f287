package sim

import (
	"fmt"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// When faults have ended, a partition has a leader if a running replica provably has every acknowledged record that any
// replica can have. But it waits for an absent replica that acknowledged records which the others may have lost.

// memberships is the history of the ISRs, by broker, partition and topic id.
type memberships struct {
	acked map[stray][]cluster.LeaderEpoch // the records when the replica last acknowledged one as a member
	until map[stray]cluster.LeaderEpoch   // the last leader epoch in which the store allows that it was a member
	// unnoted has the partitions whose leader wrote the state last, without the moments at which replicas left.
	unnoted map[cluster.TopicPartition]bool
	// premature has elections that lose records unless their leader refuses.
	premature map[election]string
}

type election struct {
	stray
	epoch cluster.LeaderEpoch
}

func (k *checks) noteMembers(tp cluster.TopicPartition, t *topicNode, old *cluster.LeaderAndISR, s cluster.LeaderAndISR) {
	isUnknown := old == nil || old.Restored || k.members.unnoted[tp]
	delete(k.members.unnoted, tp)
	for _, n := range k.w.sorted {
		if isUnknown || slices.Contains(s.ISR, n.id) || !slices.Contains(t.partitions[tp.Partition].Replicas, n.id) {
			k.members.until[stray{n.id, tp, t.id}] = s.LeaderEpoch
		}
	}
}

// waitedEnough checks an election after which no member of the ISR is known to be complete, and the leader may lack its
// last records. It must have those that an absent replica has acknowledged and still has.
func (k *checks) waitedEnough(tp cluster.TopicPartition, t *topicNode, old, s cluster.LeaderAndISR) {
	leader := k.w.nodes[s.Leader]
	inDoubt := func(id cluster.BrokerID) bool {
		n := k.w.nodes[id]
		return n != nil && !n.isUnseen() && !n.isKafka() && n.logs[tp].missing == cluster.EndMissing
	}
	isSound := func(id cluster.BrokerID) bool { return !inDoubt(id) }
	if !inDoubt(s.Leader) || slices.ContainsFunc(old.ISR, isSound) || k.givenUp(tp) {
		return
	}
	for _, id := range t.partitions[tp.Partition].Replicas {
		acked := k.members.acked[stray{id, tp, t.id}]
		if hasAll(k.acked[stray{tp: tp, id: t.id}], acked) && hasAll(k.w.nodes[id].logs[tp].records, acked) && !hasAll(leader.logs[tp].records, acked) {
			k.members.premature[election{stray{s.Leader, tp, t.id}, s.LeaderEpoch}] = fmt.Sprintf(
				"%s gets leader %d with %v, although broker %d has acknowledged %v", tp, s.Leader, leader.logs[tp].records, id, acked)
		}
	}
}

// leads reports a broker that accepts a premature election.
func (k *checks) leads(n *Node, tp cluster.TopicPartition) {
	h := n.hosted[tp]
	if fault, ok := k.members.premature[election{stray{n.id, tp, h.id}, h.state.LeaderEpoch}]; ok {
		k.w.failf("%s", fault)
	}
}

// noNeedlessWait checks a cluster that has settled with working links and store, while some brokers may be down.
func (k *checks) noNeedlessWait() {
	if k.w.Active() == nil || len(k.w.failures) > 0 { // a failure ends the run before the cluster has settled
		return
	}
	for _, name := range slices.Sorted(maps.Keys(k.w.store.topics)) {
		t := k.w.store.topics[name]
		if _, queued := k.w.store.markers[name]; queued || k.touchedByHand[name] {
			continue
		}
		for _, p := range slices.Sorted(maps.Keys(t.states)) {
			tp, s := cluster.TopicPartition{Topic: name, Partition: p}, t.states[p]
			if n := k.w.nodes[s.Leader]; n != nil && n.up || s.Restored {
				continue
			}
			if i := slices.IndexFunc(s.ISR, func(id cluster.BrokerID) bool { return k.isProvablyComplete(id, tp, t) }); i >= 0 {
				k.w.failf("%s has no leader, although broker %d is provably complete: {%s}", tp, s.ISR[i], s)
			}
			if n := k.completeEligible(tp, t); n != nil {
				k.w.failf("%s has no leader, although broker %d is eligible and complete: {%s}", tp, n.id, s)
			}
		}
	}
}

// isProvablyComplete reports whether a member of the ISR is running, and either has lost nothing, or has a record that
// was written after every absent replica had left the ISR.
func (k *checks) isProvablyComplete(id cluster.BrokerID, tp cluster.TopicPartition, t *topicNode) bool {
	serves := func(n *Node) bool { return n.up && !n.stopping && n.badDirs == [2]bool{} }
	n := k.w.nodes[id]
	log, ok := n.logs[tp]
	if !ok || log.id != t.id || !serves(n) || log.missing == cluster.NothingMissing {
		return ok && log.id == t.id && serves(n)
	}
	if log.missing != cluster.EndMissing || len(log.records) == 0 || n.disk.earlierRelease || k.w.opts.LeadersWriteISR || k.w.opts.ProtocolRolls {
		return false
	}
	return !slices.ContainsFunc(t.partitions[tp.Partition].Replicas, func(other cluster.BrokerID) bool {
		return !serves(k.w.nodes[other]) && log.records[len(log.records)-1] <= k.members.until[stray{other, tp, t.id}]
	})
}

// CheckLeadersWithoutTheDead ends all faults, but starts no broker. It lets the cluster settle and checks that no
// partition waits needlessly.
func (w *World) CheckLeadersWithoutTheDead() {
	w.faults = faults{}
	clear(w.cutLinks)
	for range 2 { // a broker may be about to stop
		w.ExpireDead()
		for _, n := range w.Nodes() {
			if n.paused = false; n.up && n.frozen {
				n.expire()
			}
		}
		w.SettleFor(60_000)
	}
	w.checks.noNeedlessWait()
}
