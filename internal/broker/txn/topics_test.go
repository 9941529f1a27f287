package txn

import "klamm/internal/protocol/cluster"

// topicState counts the deletions and creations of topic a. The topic exists while the number is even.
type topicState byte

// resolve adds the topic's id to a partition. The id is zero while the topic does not exist.
func (s topicState) resolve(tp cluster.TopicPartition) Partition {
	switch {
	case tp.Topic != "a":
		return Partition{tp, cluster.TopicID{0, 1}}
	case s%2 == 1:
		return Partition{TopicPartition: tp}
	}
	return Partition{tp, cluster.TopicID{byte(s/2 + 1)}}
}

// hasDeleted reports whether the topic of a partition existed before this state, and does not exist in it.
func (s topicState) hasDeleted(p Partition) bool {
	return p.Topic == "a" && byte(s) > 2*(p.TopicID[0]-1)
}

// topicViews holds the state of topic a in the metadata store, and the states that brokers received. A
// controller that crashes, or cannot reach a broker, sends them late.
type topicViews struct {
	inStore, atCoordinator, atLeaders topicState
	changed                           Time // in the store; 0 if it never has
}

// recreateTopic deletes topic a and creates it again.
func (w *world) recreateTopic(coordinatorLate, leadersLate bool) {
	v := &w.topics
	change := func() {
		v.inStore++
		v.changed = w.now
		state := v.inStore
		w.note("topic a has state %d in the store", state)
		tell := func(who string, view *topicState, late bool) {
			w.send(late, func() {
				*view = max(*view, state)
				w.note("topic a has state %d at %s", *view, who)
			})
		}
		tell("the coordinator", &v.atCoordinator, coordinatorLate)
		tell("the leaders", &v.atLeaders, leadersLate)
	}
	change()
	w.send(false, change)
}

// isGone reports whether the topic of a partition is deleted in the store.
func (w *world) isGone(p Partition) bool {
	stored := w.topics.inStore.resolve(p.TopicPartition)
	return stored.TopicID.IsZero() || !p.TopicID.IsZero() && p != stored
}

// hasReplicas reports whether the leaders have not removed the topic with this id yet.
func (w *world) hasReplicas(p Partition) bool {
	return !p.TopicID.IsZero() && w.topics.atLeaders.resolve(p.TopicPartition) == p
}

// named returns a partition as the coordinator's metadata names it.
func (w *world) named(p Partition) Partition {
	if w.config.NoTopicIDs {
		p.TopicID = cluster.TopicID{}
	}
	return p
}

// creations reads topics in the store.
func (w *world) creations(q AskCreations) CreationsAnswer {
	if w.often(5, "store", "does not answer") {
		return CreationsAnswer{ID: q.ID, Token: q.Token, Failed: true}
	}
	topics := map[string]cluster.TopicCreation{}
	for _, name := range q.Topics {
		if c, exists := w.creation(name); exists {
			topics[name] = c
		}
	}
	return CreationsAnswer{ID: q.ID, Token: q.Token, Topics: topics}
}

func (w *world) creation(name string) (c cluster.TopicCreation, exists bool) {
	stored := w.topics.inStore.resolve(cluster.TopicPartition{Topic: name})
	if stored.TopicID.IsZero() {
		return c, false
	}
	c = cluster.TopicCreation{ID: w.named(stored).TopicID, AtMs: 1, Change: int64(stored.TopicID[0]) + 1, Partitions: 50}
	if name == "a" && w.topics.changed != 0 {
		c.AtMs = int64(w.topics.changed)
	}
	return c, true
}
