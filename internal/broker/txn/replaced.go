package txn

import (
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// A transaction must not commit if one of its topics was deleted and created again, because only the records in the new
// topic would be committed. klamm's leaders name their topic's id when they verify a transaction, which keeps its
// records out of the new topic. Kafka's leaders name no id, and no leader verifies with
// transaction.partition.verification.enable=false. The coordinator then compares the topics with those in the
// metadata store at the commit. Its own metadata is not sufficient, because it may lag behind that of a leader.
// It compares them, too, if its metadata shows a new topic to which the transaction has not tried to write.
//
// Before inter.broker.protocol.version 2.8, topics have no ids. The number of the store's change that created a topic
// then takes the place of its id. It is read before the topic joins the transaction.

// hasSameTopics reports whether the request can go on. It returns false while the store is asked, and when it has begun
// to abort the transaction because one of its topics was created again.
func (c *Core) hasSameTopics(e *entry, w *waiter, r End) bool {
	if !r.Commit || e.state != Ongoing || e.checkOwner(r.ProducerID, r.Epoch) != cluster.None {
		return true
	}
	if !w.askedStore {
		topics := slices.Collect(maps.Keys(e.createdBy))
		if r.Unverified || r.Replaced || c.mayHaveMetKafka(e) {
			topics = slices.AppendSeq(topics, maps.Keys(e.topicIDs))
		}
		return c.askStore(e, w, topics, len(e.createdBy) == 0)
	}
	for topic, present := range w.inStore {
		created, known := e.createdBy[topic]
		if known && created != present.Change || e.isOfAnotherTopic(Partition{cluster.TopicPartition{Topic: topic}, present.ID}) {
			e.reason = topicReplaced
			c.fence(e, true)
			return false
		}
	}
	return w.inStore != nil
}

// HasReplacedTopic reports whether another topic has the name of one in the transaction of an id. present returns the
// id of the topic with a name, or zero.
func (c *Core) HasReplacedTopic(id string, present func(topic string) cluster.TopicID) bool {
	if e := c.entries[id]; e != nil {
		for topic := range e.topicIDs {
			if e.isOfAnotherTopic(Partition{cluster.TopicPartition{Topic: topic}, present(topic)}) {
				return true
			}
		}
	}
	return false
}

// mayHaveMetKafka reports whether a Kafka broker may have been in the cluster since the transaction began.
func (c *Core) mayHaveMetKafka(e *entry) bool {
	return c.isBesideKafka() || c.cfg.SharedWithKafka && e.startMs < int64(c.versionSince)
}

// identifyTopics notes the creation of each topic without an id that is about to join the transaction. It returns false
// while the store is asked.
func (c *Core) identifyTopics(e *entry, w *waiter, r AddPartitions, next *status) bool {
	topics := c.unidentified(next, r)
	if len(topics) == 0 {
		return true
	}
	if w.inStore == nil {
		return !w.askedStore && c.askStore(e, w, topics, false)
	}
	createdBy := map[string]int64{}
	maps.Copy(createdBy, next.createdBy)
	for _, topic := range topics {
		createdBy[topic] = w.inStore[topic].Change // 0 for a deleted topic, which differs from all later ones
	}
	next.createdBy = createdBy
	return true
}

// unidentified returns the topics of a request that have neither an id nor a known creation.
func (c *Core) unidentified(s *status, r AddPartitions) (topics []string) {
	if !c.cfg.NoTopicIDs {
		return nil
	}
	for _, p := range r.Partitions {
		if _, known := s.createdBy[p.Topic]; !known {
			topics = append(topics, p.Topic)
		}
	}
	return withoutOffsetsTopic(topics)
}

// withoutOffsetsTopic returns each topic once, in order. Groups do not survive the deletion of their topic anyway.
func withoutOffsetsTopic(topics []string) []string {
	slices.Sort(topics)
	return slices.DeleteFunc(slices.Compact(topics), func(topic string) bool { return topic == cluster.GroupOffsetsTopic })
}

// askStore asks for the present topics of the names on behalf of a request. It returns true if there is nothing to ask.
func (c *Core) askStore(e *entry, w *waiter, topics []string, idsOnly bool) bool {
	if topics = withoutOffsetsTopic(topics); len(topics) == 0 {
		return true
	}
	w.askedStore, w.deadline = true, c.now+commitWaitMs
	c.startTimer(TimerWait, e.id, min(e.nextDeadline(), w.deadline))
	c.effects = append(c.effects, AskCreations{ID: e.id, Token: w.token, Topics: topics, IDsOnly: idsOnly})
	return false
}

// storeAnswered continues the request that has asked. If the store has failed, the client repeats the request.
func (c *Core) storeAnswered(a CreationsAnswer) {
	e := c.entries[a.ID]
	if e == nil || len(e.queue) == 0 || e.queue[0].token != a.Token {
		return // the request has timed out
	}
	if w := e.queue[0]; a.Failed {
		w.deadline = c.now
	} else {
		w.inStore = map[string]cluster.TopicCreation{}
		maps.Copy(w.inStore, a.Topics)
	}
	c.endWaits(e)
}
