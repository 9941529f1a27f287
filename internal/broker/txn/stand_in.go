package txn

import (
	"slices"
	"strings"
)

// A merge asks about a transaction that is open in its stand-in only when the restored topic has the name. No
// transaction of the stand-in can commit then (see replaced.go), and all producers of the topic wait for the merge. So
// the question aborts them, and all at once, because the merge would find them one after the other.

// abortInStandIn begins to abort the transactions that have written to the topic of one that is open in a stand-in. The
// merge asks again for those that are busy.
func (c *Core) abortInStandIn(o Open) {
	var chosen []*entry
	for _, e := range c.entries {
		// A record may lack the ids of its topics.
		hasWritten := e.topicIDs[o.Partition.Topic] == o.Partition.TopicID || e.producerID == o.ProducerID && e.has(o.Partition)
		if e.state == Ongoing && hasWritten && !e.unreadable && !e.isBusy() {
			chosen = append(chosen, e)
		}
	}
	slices.SortFunc(chosen, func(a, b *entry) int { return strings.Compare(a.id, b.id) })
	for _, e := range chosen {
		e.reason = topicReplaced
		c.fence(e, true)
	}
}

// mayEnd reports whether the unfinished transaction may be one that is open in a partition. For a stand-in, that
// excludes one in the restored topic. Its producer waits for the merge, so the merge must not wait for it.
func (s *status) mayEnd(o Open) bool {
	if o.InStandIn {
		return s.has(o.Partition)
	}
	return s.mayInclude(o.Partition)
}
