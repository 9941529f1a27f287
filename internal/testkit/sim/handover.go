package sim

import (
	"slices"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// handoverState says whether a leader may have acknowledged records with acks=1 that a member of its ISR lacks. The
// model has no such records, so a leader counts as having some unless it has found otherwise.
type handoverState uint8

const (
	acknowledgesAlone handoverState = iota
	waitsForISR                     // new records wait for the ISR, which lacks earlier ones
	handedOver
)

// SlowDownFollowers sets how many answers in a hundred say that a leader's ISR is still behind.
func (w *World) SlowDownFollowers(percent int) { w.faults.behind = percent }

// handOver applies the mark of a partition in LeaderAndIsr, and reports whether the ISR is behind.
func (n *Node) handOver(tp cluster.TopicPartition, p controller.LeaderAndISRPartition) bool {
	h := n.hosted[tp]
	switch {
	case h == nil || n.isKafka():
		return false
	case p.Handover == 0 || h.state.Leader != n.id:
		h.handover = acknowledgesAlone
	case h.handover == handedOver:
	case n.w.chance(n.w.faults.behind):
		h.handover = waitsForISR
	default:
		h.handover = handedOver
	}
	return h.handover == waitsForISR
}

// handedOver checks the replacement of a leader that stays in the ISR, so that no failure is the reason. The exception
// is a leader that a controller could not reach.
func (k *checks) handedOver(tp cluster.TopicPartition, t *topicNode, old *cluster.LeaderAndISR, s cluster.LeaderAndISR) {
	if old == nil || s.Leader == old.Leader || s.Leader == cluster.NoBroker || !slices.Contains(s.ISR, old.Leader) {
		return
	}
	n := k.w.nodes[old.Leader]
	if n == nil || !n.up || n.isKafka() || n.stopping || k.unreached[n.id] {
		return
	}
	if h := n.hosted[tp]; h != nil && h.id == t.id && h.state.Leader == n.id && h.handover != handedOver {
		k.w.failf("broker %d loses %s to broker %d without a handover", n.id, tp, s.Leader)
	}
}

// noHandoverIsLeft checks a cluster that has settled.
func (k *checks) noHandoverIsLeft(n *Node) {
	for _, tp := range sortedPartitions(n.hosted) {
		if h := n.hosted[tp]; h.handover != acknowledgesAlone && h.state.Leader == n.id && k.w.Leader(tp) == n.id {
			k.w.failf("broker %d still hands %s over", n.id, tp)
		}
	}
}
