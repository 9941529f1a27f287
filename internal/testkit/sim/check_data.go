package sim

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// The data of a wanted topic is never deleted, especially not the data of a topic that was created again. Brokers may
// delete a log only if a user asked to delete the topic, or if a reassignment moved the replica away and it has left
// the ISR.

func (k *checks) logDeleted(n *Node, tp cluster.TopicPartition, id cluster.TopicID) {
	t := k.w.store.topics[tp.Topic]
	moved := t != nil && t.id == id && !slices.Contains(t.states[tp.Partition].ISR, n.id)
	if i := k.byID[id]; i != nil && i.wanted && !moved {
		k.w.failf("broker %d deletes %s of a topic that nobody asked to delete", n.id, tp)
	} else if i != nil && !i.wanted && !i.byHand && !moved {
		k.recordedBefore(n, tp, id)
	}
}
