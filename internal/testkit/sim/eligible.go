package sim

import (
	"slices"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// A leader commits nothing while its state has eligible replicas, and releases them when its ISR is large enough.
// Kafka's leaders do not know them. They stay enabled beside those, as in the moment before a broker notices Kafka.

func (n *Node) eligibility(string) controller.Eligibility {
	return controller.Eligibility{
		Enabled: !n.w.opts.NoEligible, KafkaMayReturn: n.w.opts.OnZooKeeper,
		MinISR: func(int) int { return n.w.minISR(n.id) },
	}
}

// eligibleWith returns the eligible replicas that a leader proposes with an ISR.
func (n *Node) eligibleWith(h *hosted, isr []cluster.BrokerID) []cluster.BrokerID {
	if n.isKafka() || n.w.opts.NoEligible || len(isr) >= min(n.w.minISR(n.id), len(h.replicas)) {
		return nil
	}
	inSync := func(id cluster.BrokerID) bool { return slices.Contains(isr, id) }
	return slices.DeleteFunc(slices.Concat(h.state.Eligible, h.state.ISR), inSync)
}

// isBound reports whether eligible replicas keep a leader from committing records.
func (n *Node) isBound(h *hosted) bool {
	return h.state.Leader == n.id && len(h.state.Eligible) > 0 && !n.isKafka()
}

// releaseEligible proposes the present ISRs without the eligible replicas that are not needed.
func (n *Node) releaseEligible() {
	n.mayRelease = false
	for _, tp := range sortedPartitions(n.hosted) {
		switch h := n.hosted[tp]; {
		case !n.isBound(h) || len(n.eligibleWith(h, h.state.ISR)) > 0:
		case n.writesISR:
			if n.w.Leader(tp) == n.id {
				n.w.WriteISR(tp, h.state.ISR...)
			}
		default:
			n.w.propose(n, n.w.Active(), tp, h.state.ISR)
		}
	}
}

// passRecoveryWait runs the cluster for the seconds in which eligible replicas leave the lead to a returning member.
func (w *World) passRecoveryWait() {
	if n := w.Active(); n == nil || len(n.core.WaitingPartitions()) == 0 {
		return
	}
	end := w.now + 10_000
	if slices.ContainsFunc(w.sorted, func(n *Node) bool { return n.stopping }) {
		end += 25_000 // a last leader that shuts down cleanly gets that much longer
	}
	w.SettleUntil(func() bool { return w.now > end && len(w.progressUpTo(1)) == 0 })
}
