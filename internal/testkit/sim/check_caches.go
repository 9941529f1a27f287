package sim

import "klamm/internal/protocol/cluster"

// Caches converge to the store: at the end every broker's cache has the leaderships of the store, and no others.

func (k *checks) cache(n *Node) {
	for name, t := range k.w.store.topics {
		for p := range t.partitions {
			tp := cluster.TopicPartition{Topic: name, Partition: p}
			if got, cached := n.cache[tp]; !cached || !got.State.Equal(t.states[p]) {
				k.w.failf("broker %d caches %s as {%s}, the store has {%s}", n.id, tp, got.State, t.states[p])
			}
		}
	}
	for _, tp := range sortedPartitions(n.cache) {
		t := k.w.store.topics[tp.Topic]
		if t != nil {
			if _, ok := t.partitions[tp.Partition]; ok {
				continue
			}
		}
		if !k.touchedByHand[tp.Topic] {
			k.w.failf("broker %d caches %s, which does not exist", n.id, tp)
		}
	}
}

// topicSize is a number of partitions that a topic of this name has had in the store.
type topicSize struct {
	name       string
	partitions int
}

// wholeTopic checks that a cache has all partitions that a topic had at some time, or none. Clients choose the
// partition of a key by their number.
func (k *checks) wholeTopic(n *Node, name string) {
	cached, last := 0, int32(-1)
	for tp := range n.cache {
		if tp.Topic == name {
			cached, last = cached+1, max(last, tp.Partition)
		}
	}
	if cached > 0 && (cached != int(last)+1 || !k.sizes[topicSize{name, cached}]) {
		k.w.failf("broker %d caches %d partitions of %s up to number %d, and the topic never had just these", n.id, cached, name, last)
	}
}
