package sim

import "klamm/internal/protocol/cluster"

// Deleted topics do not return.

// logCreated reports a new log of a deleted topic. A broker whose session has expired may still obey a controller that
// has not noticed the end of its term either. The logs that this leaves on disk must be gone at the end.
func (k *checks) logCreated(n *Node, tp cluster.TopicPartition, id cluster.TopicID) {
	if i := k.byID[id]; i != nil && i.removed && !i.byHand && !n.frozen && n.session != 0 {
		k.w.failf("broker %d creates a log of %s, which is deleted", n.id, tp)
	}
}
