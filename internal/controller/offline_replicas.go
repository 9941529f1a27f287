package controller

import (
	"fmt"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// OfflineReplicas is the policy for replicas that a topic's deletion cannot delete now: their broker is absent, their
// log dir has failed, or their broker's storage refuses (W15, W8: Kafka waits for ever).
//
// A deletion that ends without a replica leaves a record in the store, by broker and topic id. The broker removes the
// replica when it, or its log dir, returns. The name is free at once, because a later topic of that name has another
// id.
//
// The deletion of a topic without an id always waits, because a later topic of the name has no id either. Suppose that
// the broker returns with the log dir still offline, creates the new log in another dir, and later gets the old dir
// back: it could not tell which log to remove. Such topics exist only with an inter.broker.protocol.version below 2.8.
// From that version on, every new controller gives ids to all topics.
type OfflineReplicas uint8

// The policies.
const (
	// OfflineReplicasAuto ends the deletion without such replicas if all brokers with a replica of the topic run klamm,
	// which reads these records. Otherwise it waits.
	OfflineReplicasAuto OfflineReplicas = iota
	// OfflineReplicasComplete always ends it. A Kafka broker does not know the record, so its data stays until somebody
	// removes it.
	OfflineReplicasComplete
	// OfflineReplicasWait waits for every broker, as Kafka does.
	OfflineReplicasWait
)

// String returns the value of topic.deletion.offline.replicas.
func (o OfflineReplicas) String() string { return [...]string{"auto", "complete", "wait"}[o] }

// learnKlammBrokers records which brokers run klamm. A broker that has come back as a Kafka broker is forgotten.
func (c *Core) learnKlammBrokers(r BrokersRead) error {
	known := map[cluster.BrokerID]bool{}
	for _, id := range r.Klamm {
		known[id] = true
	}
	var others []cluster.BrokerID
	for _, b := range r.Brokers {
		if known[b.ID] && !b.Klamm {
			others = append(others, b.ID)
		}
		known[b.ID] = b.Klamm
	}
	c.ctx.klamm = known
	if len(others) == 0 {
		return nil
	}
	items, err := c.remove(ForgetKlammBrokers{others}, len(others))
	for i := range items {
		if items[i].Status == ItemFailed {
			c.noteBroker(Warn, "could not remove the record that this broker runs klamm: it runs Kafka now", others[i], items[i].Err)
		}
	}
	return err
}

// finished reports whether the deletion of a topic can end: all replicas are deleted, or can be left to their brokers.
func (m topicDeletionManager) finished(d *topicDeletion) bool {
	t := d.topic
	deleted, all := t.replicas[ReplicaDeletionSuccessful], t.replicaCount()
	if deleted == all {
		return true
	}
	if !d.started || deleted+t.replicas[OfflineReplica]+t.replicas[ReplicaDeletionIneligible] != all {
		return false
	}
	mayLeave := m.mayLeaveAbsent(t)
	for _, p := range t.partitions {
		for i := range p.replicas {
			if r := &p.replicas[i]; r.state != ReplicaDeletionSuccessful && !m.canLeave(p, r, mayLeave) {
				return false
			}
		}
	}
	return true
}

// mayLeaveAbsent reports whether the policy allows the deletion of a topic to end without offline replicas.
func (m topicDeletionManager) mayLeaveAbsent(t *topicContext) bool {
	switch m.c.cfg.OfflineReplicas {
	case OfflineReplicasComplete:
		return !t.ID.IsZero()
	case OfflineReplicasAuto:
		return !t.ID.IsZero() && m.foreignBroker(t) == cluster.NoBroker
	}
	return false
}

// foreignBroker returns a broker with a replica of the topic that is not known to run klamm, or NoBroker.
func (m topicDeletionManager) foreignBroker(t *topicContext) cluster.BrokerID {
	for _, p := range t.partitions {
		for _, r := range p.replicas {
			if !m.c.ctx.klamm[r.id] {
				return r.id
			}
		}
	}
	return cluster.NoBroker
}

// storageAttempts is how often a broker is asked to delete a replica if it refuses with KAFKA_STORAGE_ERROR. Then the
// deletion may end without it. With the growing pauses that takes some seconds.
const storageAttempts = 5

// canLeave reports whether a deletion may end without a replica. It waits for a broker that is only shutting down,
// which will soon be absent or back.
func (m topicDeletionManager) canLeave(p *partitionContext, r *replicaContext, mayLeave bool) bool {
	if p.topic.ID.IsZero() || m.c.ctx.bouncing[r.id] {
		return false
	}
	if m.c.ctx.isReplicaOnline(p, r.id) {
		return mayLeave && r.lastError == cluster.KafkaStorageError && r.attempts >= storageAttempts
	}
	if slices.Contains(p.topic.deletion.without, r.id) {
		return true
	}
	if at := m.offlineDeadline(r); at != 0 && at <= m.c.now {
		return true
	}
	_, registered := m.c.ctx.brokers[r.id]
	return mayLeave && (!registered || r.offlineDir)
}

// offlineDeadline returns the deadline of an offline replica by topic.deletion.offline.replica.timeout.ms; 0 for none.
func (m topicDeletionManager) offlineDeadline(r *replicaContext) Time {
	if m.c.cfg.OfflineReplicaTimeoutMs <= 0 || r.offlineSince == 0 {
		return 0
	}
	return r.offlineSince + Time(m.c.cfg.OfflineReplicaTimeoutMs)
}

// givesUpAt returns when a waiting deletion will end without its offline replicas; 0 if it waits for something else.
func (m topicDeletionManager) givesUpAt(d *topicDeletion) (at Time) {
	if m.c.cfg.OfflineReplicaTimeoutMs <= 0 || d.topic == nil || !d.started || d.removing {
		return 0
	}
	if m.finished(d) {
		if len(d.toForget) > 0 {
			return 0 // it waits for the answers of brokers
		}
		return m.c.now // its deadline passed while other topics were handled
	}
	mayLeave := m.mayLeaveAbsent(d.topic)
	for _, p := range d.topic.partitions {
		for i := range p.replicas {
			r := &p.replicas[i]
			if r.state == ReplicaDeletionSuccessful || m.canLeave(p, r, mayLeave) {
				continue
			}
			ends := m.offlineDeadline(r)
			if ends == 0 || p.topic.ID.IsZero() || m.c.ctx.isReplicaOnline(p, r.id) {
				return 0
			}
			at = max(at, ends)
		}
	}
	return at
}

// earlier returns the earlier of two moments; 0 stands for none.
func earlier(a, b Time) Time {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// noteOffline starts the timeout of offline replicas.
func (m topicDeletionManager) noteOffline(rs []replicaRef) {
	for _, r := range rs {
		if e := r.replica(r.id); e.offlineSince == 0 && !m.c.ctx.isReplicaOnline(r.partitionContext, r.id) {
			e.offlineSince = m.c.now
		}
	}
}

// whyItWaits returns the reason why a deletion does not end without its absent brokers.
func (m topicDeletionManager) whyItWaits(d *topicDeletion) string {
	key := "topic.deletion.offline.replicas=" + m.c.cfg.OfflineReplicas.String()
	switch {
	case d.topic.ID.IsZero():
		return "the topic has no id"
	case m.c.cfg.OfflineReplicas == OfflineReplicasWait:
		return key
	case m.c.cfg.OfflineReplicas == OfflineReplicasAuto && m.foreignBroker(d.topic) != cluster.NoBroker:
		return fmt.Sprintf("%s, and broker %d is not known to run klamm", key, m.foreignBroker(d.topic))
	}
	return ""
}

// leaveBehind records the replicas that absent brokers must remove, for topics whose deletion ends without them. It
// does so before it removes anything else of the topics: if the controller dies in between, the next one finds the
// markers and starts again. It returns the topics that can continue.
func (m topicDeletionManager) leaveBehind(ds []*topicDeletion) ([]*topicDeletion, error) {
	var records []Leftover
	var of []*topicDeletion
	for _, d := range ds {
		for _, l := range m.leftovers(d) {
			records, of = append(records, l), append(of, d)
		}
	}
	failed := map[*topicDeletion]bool{}
	at := 0
	err := chunks(m.c, records, func(records []Leftover) error {
		items, err := m.c.remove(RecordLeftovers{records}, len(records))
		for i := range items {
			d := of[at+i]
			if items[i].Status != ItemOK {
				failed[d], d.removing = true, true
				m.retryLater(d, itemError("record the replicas that an absent broker must remove", items[i]))
				continue
			}
			message := "topic deletion ends without a broker that is gone; it removes its replicas when it returns"
			if _, registered := m.c.ctx.brokers[records[i].Broker]; registered {
				message = "topic deletion ends without replicas that their broker cannot reach; it removes them when their log dir is back"
			}
			m.c.emit(Note{Level: Warn, Message: message, Topic: d.name, Broker: records[i].Broker,
				Detail: fmt.Sprintf("id %s, %d replicas", records[i].ID, len(records[i].Partitions))})
		}
		at += len(records)
		return err
	})
	return withoutThose(ds, failed), err
}

// leftovers returns the offline replicas of a topic by broker.
func (m topicDeletionManager) leftovers(d *topicDeletion) []Leftover {
	if d.topic == nil {
		return nil
	}
	byBroker := map[cluster.BrokerID][]int32{}
	for _, p := range d.topic.partitions {
		for _, r := range p.replicas {
			if r.state != ReplicaDeletionSuccessful {
				byBroker[r.id] = append(byBroker[r.id], p.Partition)
			}
		}
	}
	out := make([]Leftover, 0, len(byBroker))
	for _, id := range slices.Sorted(maps.Keys(byBroker)) {
		out = append(out, Leftover{Broker: id, TopicRef: d.topic.TopicRef, Partitions: byBroker[id], At: m.c.now})
	}
	return out
}
