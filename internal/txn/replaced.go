package txn

import (
	"cmp"
	"maps"
	"slices"

	"klamm/internal/cluster"
)

// Leaders that verify transactions keep their records out of a topic that was deleted and created again. Kafka before
// 3.5 does not verify, and no broker does with transaction.partition.verification.enable=false. The coordinator then
// compares the topics' ids at the commit. Otherwise only the records in the new topic would be committed.

// hasSameTopics reports whether the request can go on. It returns false while the store is asked, and when it has begun
// to abort the transaction because one of its topics was created again.
func (c *Core) hasSameTopics(e *entry, w *waiter, r End) bool {
	if !r.Commit || r.TopicID == nil || e.state != Ongoing || e.checkOwner(r.ProducerID, r.Epoch) != cluster.None {
		return true
	}
	isReplaced := func(tp cluster.TopicPartition) bool {
		return e.isOfAnotherTopic(Partition{tp, cmp.Or(w.storeIDs[tp.Topic], r.TopicID(tp.Topic))})
	}
	switch {
	case slices.ContainsFunc(e.partitions, isReplaced):
		e.reason = topicReplaced
		c.fence(e, true)
		return false
	case w.askedStore:
		return w.storeIDs != nil
	}
	// A topic that is missing from this broker's metadata may exist again already.
	topics := slices.DeleteFunc(slices.Sorted(maps.Keys(e.topicIDs)), func(topic string) bool { return !r.AskStore && !r.TopicID(topic).IsZero() })
	if len(topics) == 0 {
		return true
	}
	w.askedStore, w.deadline = true, c.now+commitWaitMs
	c.startTimer(TimerWait, e.id, min(e.nextDeadline(), w.deadline))
	c.effects = append(c.effects, AskTopicIDs{e.id, w.token, topics})
	return false
}

// topicIDsAnswered continues the commit that has asked. If the store has failed, the client repeats the commit.
func (c *Core) topicIDsAnswered(a TopicIDsAnswer) {
	e := c.entries[a.ID]
	if e == nil || len(e.queue) == 0 || e.queue[0].token != a.Token {
		return // the request has timed out
	}
	if w := e.queue[0]; a.Failed {
		w.deadline = c.now
	} else {
		w.storeIDs = map[string]cluster.TopicID{}
		maps.Copy(w.storeIDs, a.IDs)
	}
	c.endWaits(e)
}
