package txn

import (
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// The state records of Kafka's coordinators have no topic ids. So an open transaction in such a record may have written
// to a topic that was deleted and created again. It may only continue if all these topics are older than itself. They
// then get their ids, as if it had begun here. Otherwise it is aborted like one that has timed out.
//
// The two times are from the clocks of the metadata store and of the former coordinator. There is no margin for
// their difference, because applications often begin a transaction right after they have created its topic.

// topicsWithoutID returns the topics of the transaction whose ids are unknown.
func (s *status) topicsWithoutID() (topics []string) {
	for _, tp := range s.partitions {
		if _, known := s.topicIDs[tp.Topic]; !known {
			topics = append(topics, tp.Topic)
		}
	}
	return slices.Compact(topics)
}

// noteUnchecked notes whether the topics of a loaded status need the check. Its times must be those of the record.
func (c *Core) noteUnchecked(id string, s *status) {
	if s.state != Ongoing || len(s.topicsWithoutID()) == 0 {
		return
	}
	ahead := max(s.updatedMs-int64(c.now)-c.shift, 0) // the former coordinator's clock, compared with this one
	c.unchecked[id] = s.startMs - ahead
}

// awaitsCheck reports whether a request has to wait for the check. An abort does not.
func (c *Core) awaitsCheck(e *entry, r Request) bool {
	if _, unchecked := c.unchecked[e.id]; !unchecked {
		return false
	}
	switch r := r.(type) {
	case AddPartitions, Verify:
		return true
	case End:
		return r.Commit
	}
	return false
}

// askCreations begins the check, if the transaction needs it.
func (c *Core) askCreations(e *entry) {
	if _, unchecked := c.unchecked[e.id]; unchecked {
		c.effects = append(c.effects, AskCreations{ID: e.id, Topics: e.topicsWithoutID()})
	}
}

// checkCreations lets the transaction continue or aborts it. The next record stores the ids. Without that record, the
// next coordinator repeats the check.
func (c *Core) checkCreations(a CreationsAnswer) {
	before, unchecked := c.unchecked[a.ID]
	if !unchecked {
		return // the transaction has ended
	}
	e := c.entries[a.ID]
	topics := e.topicsWithoutID()
	mayBeNewer := func(topic string) bool { return a.Topics[topic].AtMs == 0 || a.Topics[topic].AtMs >= before }
	if a.Failed || slices.ContainsFunc(topics, mayBeNewer) {
		if !a.Failed && !e.isBusy() {
			e.reason = topicMayBeNewer
			c.fence(e, true)
		}
		c.startTimer(TimerCreations, e.id, c.now+retryMaxMs) // also for an abort whose record is refused
		return
	}
	ids, createdBy := map[string]cluster.TopicID{}, map[string]int64{}
	maps.Copy(ids, e.topicIDs)
	for _, topic := range topics {
		if present := a.Topics[topic]; present.ID.IsZero() || c.cfg.NoTopicIDs {
			createdBy[topic] = present.Change
		} else {
			ids[topic] = present.ID
		}
	}
	e.topicIDs, e.createdBy = ids, createdBy
	delete(c.unchecked, e.id)
	c.serveQueue(e)
}
