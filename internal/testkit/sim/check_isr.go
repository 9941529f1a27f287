package sim

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// The ISR is never empty and is a subset of the assignment. The leader is in the ISR. A new leader was in the ISR
// before, unless the election was unclean. An unclean election must be allowed by the topic, the broker default or the
// request.

func (k *checks) isr(tp cluster.TopicPartition, t *topicNode, s cluster.LeaderAndISR) {
	if len(s.ISR) == 0 || s.Leader != cluster.NoBroker && !slices.Contains(s.ISR, s.Leader) {
		k.w.failf("%s has a leader outside of its ISR: {%s}", tp, s)
	}
	for _, id := range s.ISR {
		// A topic that was replaced by hand can have the state of its predecessor. It must be right at the end, see
		// states.
		if a, ok := t.partitions[tp.Partition]; ok && !slices.Contains(a.Replicas, id) && !k.touchedByHand[tp.Topic] {
			k.w.failf("%s has %d in its ISR, which is not assigned", tp, id)
		}
	}
}

// leader checks a new leader that was not in the ISR. That takes an unclean election, unless the leader has all
// acknowledged records. Then it must be eligible, or all in-sync replicas must lack some, or the ISR must be unknown
// because the store was put back to an earlier state.
func (k *checks) leader(tp cluster.TopicPartition, t *topicNode, old *cluster.LeaderAndISR, s cluster.LeaderAndISR) {
	if old == nil || s.Leader == cluster.NoBroker || slices.Contains(old.ISR, s.Leader) || k.touchedByHand[tp.Topic] {
		return
	}
	n, alone := k.w.nodes[s.Leader], s.Recovery == cluster.Recovered && slices.Equal(s.ISR, []cluster.BrokerID{s.Leader})
	if len(s.ISR) == 1 && s.Recovery == old.Recovery && k.mayLeadAsEligible(n, tp, t, *old) {
		return
	}
	if alone && (k.mayReplaceISR(n, tp, t.id, old.ISR) || old.Restored && hasAll(n.logs[tp].records, k.acked[stray{tp: tp, id: t.id}])) {
		return
	}
	if !k.w.uncleanAsked && !k.uncleanTopics[tp.Topic] {
		k.w.failf("%s gets leader %d, which was not in its ISR %v, and nobody allowed it", tp, s.Leader, old.ISR)
	}
	if s.Recovery != cluster.Recovering || !slices.Equal(s.ISR, []cluster.BrokerID{s.Leader}) {
		k.w.failf("%s has an unclean leader and {%s}", tp, s)
	}
}

// counted checks that within a leadership no replica joins the ISR unless the leader counts it as a member or a
// candidate. The leader decides by these replicas which records clients may read. Kafka's leaders are exempt: they do
// not send the registrations of the members, so an old request may still succeed.
func (k *checks) counted(tp cluster.TopicPartition, old *cluster.LeaderAndISR, s cluster.LeaderAndISR) {
	leader := k.w.nodes[s.Leader]
	if old == nil || leader == nil || leader.isKafka() || s.LeaderEpoch != old.LeaderEpoch || k.touchedByHand[tp.Topic] {
		return
	}
	h := leader.hosted[tp]
	if h == nil || h.state.LeaderEpoch != s.LeaderEpoch {
		return
	}
	for _, id := range s.ISR {
		candidate := h.proposed != nil && slices.Contains(h.proposed.req.ISR, id)
		if !slices.Contains(old.ISR, id) && !slices.Contains(h.state.ISR, id) && !candidate {
			k.w.failf("%s gets %d into its ISR, and its leader %d does not know: {%s}", tp, id, s.Leader, h.state)
		}
	}
}

// states checks that at the end every partition has a leader and an ISR of assigned brokers.
func (k *checks) states() {
	for name, t := range k.w.store.topics {
		for p, a := range t.partitions {
			tp := cluster.TopicPartition{Topic: name, Partition: p}
			state, ok := t.states[p]
			if !ok || state.Leader == cluster.NoBroker {
				k.w.failf("%s has no leader: {%s}", tp, state)
			}
			for _, id := range state.ISR {
				if !slices.Contains(a.Replicas, id) {
					k.w.failf("%s has %d in its ISR, which is not assigned", tp, id)
				}
			}
		}
	}
}

func (k *checks) noLeaderInFailedDir() {
	for name, t := range k.w.store.topics {
		if _, queued := k.w.store.markers[name]; queued {
			continue
		}
		for p, state := range t.states {
			tp := cluster.TopicPartition{Topic: name, Partition: p}
			if _, assigned := t.partitions[p]; !assigned {
				continue // written while the topic was replaced by hand
			}
			if n := k.w.nodes[state.Leader]; n != nil {
				if log, ok := n.logs[tp]; ok && n.badDirs[log.dir] {
					k.w.failf("%s is led by broker %d, where it is in a failed log dir", tp, n.id)
				}
			}
		}
	}
}
