package txn

import (
	"iter"

	"klamm/internal/protocol/cluster"
)

// IDs returns the transactional ids with the partitions of their transactions, in any order.
func (c *Core) IDs() iter.Seq2[string, []cluster.TopicPartition] {
	return func(yield func(string, []cluster.TopicPartition) bool) {
		for id, e := range c.entries {
			if !yield(id, e.partitions) {
				return
			}
		}
	}
}
