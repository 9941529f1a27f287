package controller

import (
	"cmp"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// requestBatch collects the requests to brokers that result from a set of transitions (Kafka:
// ControllerBrokerRequestBatch). It belongs to one call. If the call fails, the batch is dropped, so no requests are
// left in it (W18).
//
// A LeaderAndIsr for a partition also adds it to the UpdateMetadata for all brokers. Later additions replace earlier
// ones, but isNew and delete stay set. Every partition in UpdateMetadata goes to every broker in it. send emits all
// LeaderAndIsr, then UpdateMetadata, then StopReplica, each by ascending broker. Brokers that are neither live nor
// shutting down are left out.
type requestBatch struct {
	c    *Core
	lisr map[cluster.BrokerID]map[*partitionContext]lisrEntry
	stop map[cluster.BrokerID]map[*partitionContext]stopEntry

	updateBrokers    map[cluster.BrokerID]bool
	updatePartitions map[*partitionContext]bool
}

type lisrEntry struct {
	state      *cluster.LeaderAndISR
	assignment cluster.ReplicaAssignment
	isNew      bool
}

type stopEntry struct {
	leaderEpoch cluster.LeaderEpoch
	delete      bool
}

func (c *Core) newBatch() *requestBatch {
	return &requestBatch{
		c:                c,
		lisr:             map[cluster.BrokerID]map[*partitionContext]lisrEntry{},
		stop:             map[cluster.BrokerID]map[*partitionContext]stopEntry{},
		updateBrokers:    map[cluster.BrokerID]bool{},
		updatePartitions: map[*partitionContext]bool{},
	}
}

// addLeaderAndISR sends the partition's leadership to the brokers, and its metadata to all. Partitions queued for
// deletion get no LeaderAndIsr (W16), which would create logs only to delete them.
func (b *requestBatch) addLeaderAndISR(p *partitionContext, to []cluster.BrokerID, isNew bool) {
	if p.queued() {
		return
	}
	for _, id := range to {
		b.addLeadership(p, id, isNew)
	}
	b.addUpdateMetadata(b.c.ctx.brokerIDs(), p)
}

// repeatToLeader sends a leader the state that it has, to begin or end a handover. The metadata stays as it is.
func (b *requestBatch) repeatToLeader(p *partitionContext) {
	if p.leadership != nil {
		b.addLeadership(p, p.leadership.Leader, false)
	}
}

func (b *requestBatch) addLeadership(p *partitionContext, id cluster.BrokerID, isNew bool) {
	if _, known := b.c.ctx.brokers[id]; !known {
		return
	}
	if b.lisr[id] == nil {
		b.lisr[id] = map[*partitionContext]lisrEntry{}
	}
	b.lisr[id][p] = lisrEntry{p.leadership, p.assignment, isNew || b.lisr[id][p].isNew}
}

// addStopReplica makes a broker stop a replica. If the topic is queued for deletion or gone, or the partition has no
// leadership, the leader epoch is the special value that every broker accepts.
func (b *requestBatch) addStopReplica(p *partitionContext, id cluster.BrokerID, deletion bool) {
	if _, known := b.c.ctx.brokers[id]; !known {
		return
	}
	epoch := cluster.NoLeaderEpoch
	switch {
	case p.forgotten():
		epoch = cluster.LeaderEpochDuringDelete
	case p.leadership != nil:
		epoch = p.leadership.LeaderEpoch
	}
	b.addStopReplicaAt(p, id, epoch, deletion)
}

func (b *requestBatch) addStopReplicaAt(p *partitionContext, id cluster.BrokerID, epoch cluster.LeaderEpoch, deletion bool) {
	if b.stop[id] == nil {
		b.stop[id] = map[*partitionContext]stopEntry{}
	}
	b.stop[id][p] = stopEntry{epoch, deletion || b.stop[id][p].delete}
}

// addUpdateMetadata adds brokers and partitions to the metadata. Without partitions only the live brokers are sent.
func (b *requestBatch) addUpdateMetadata(to []cluster.BrokerID, partitions ...*partitionContext) {
	for _, id := range to {
		b.updateBrokers[id] = true
	}
	for _, p := range partitions {
		b.updatePartitions[p] = true
	}
}

// send emits the effects. The batch must not be used afterwards.
func (b *requestBatch) send() {
	x := b.c.ctx
	for _, id := range x.brokerIDs() {
		if entries := b.lisr[id]; len(entries) > 0 {
			b.c.emit(b.leaderAndISR(id, entries))
		}
	}
	var update *MetadataUpdate
	for _, id := range x.brokerIDs() {
		if !b.updateBrokers[id] {
			continue
		}
		if update == nil {
			update = b.metadataUpdate()
		}
		b.c.emit(SendUpdateMetadata{b.target(id), update})
	}
	for _, id := range x.brokerIDs() {
		if entries := b.stop[id]; len(entries) > 0 {
			b.c.emit(b.stopReplica(id, entries))
		}
	}
	*b = requestBatch{}
}

func (b *requestBatch) target(id cluster.BrokerID) Target {
	x := b.c.ctx
	return Target{Broker: id, BrokerEpoch: x.brokers[id].Epoch, Controller: b.c.cfg.Broker, ControllerEpoch: x.epoch}
}

func (b *requestBatch) leaderAndISR(id cluster.BrokerID, entries map[*partitionContext]lisrEntry) SendLeaderAndISR {
	e := SendLeaderAndISR{Target: b.target(id)}
	leads := map[cluster.BrokerID]bool{}
	for p := range groupByTopic(entries, &e.Topics, func(ref TopicRef) LeaderAndISRTopic { return LeaderAndISRTopic{TopicRef: ref} }) {
		entry := entries[p]
		t := &e.Topics[len(e.Topics)-1]
		var handover HandoverID
		if p.handover != nil && entry.state.Leader == id {
			handover = p.handover.id
		}
		t.Partitions = append(t.Partitions, LeaderAndISRPartition{p.Partition, *entry.state, entry.assignment, entry.isNew,
			p.isChosen(entry.state), p.grounds, handover})
		leads[entry.state.Leader] = true
		if entry.state.Leader == id && b.c.ctx.unreachable[id] {
			b.c.ctx.leadersUnconfirmed = true
		}
	}
	for _, broker := range b.c.ctx.brokerIDs() {
		if leads[broker] {
			e.LiveLeaders = append(e.LiveLeaders, b.c.ctx.brokers[broker])
		}
	}
	return e
}

func (b *requestBatch) stopReplica(id cluster.BrokerID, entries map[*partitionContext]stopEntry) SendStopReplica {
	e := SendStopReplica{Target: b.target(id)}
	for p := range groupByTopic(entries, &e.Topics, func(ref TopicRef) StopReplicaTopic { return StopReplicaTopic{TopicRef: ref} }) {
		t := &e.Topics[len(e.Topics)-1]
		t.Partitions = append(t.Partitions, StopReplicaPartition{p.Partition, entries[p].leaderEpoch, entries[p].delete, entries[p].delete && p.queued()})
	}
	return e
}

// metadataUpdate has all partitions of each topic that a broker may not know in its present size, or has to forget.
// Brokers show clients the partitions that they know, and clients choose the partition of a key by their number. A new
// controller cannot know what its predecessor has still told the brokers. (Kafka sends only the changed partitions.)
func (b *requestBatch) metadataUpdate() *MetadataUpdate {
	x := b.c.ctx
	changed := map[*topicContext][]*partitionContext{}
	for p := range b.updatePartitions {
		changed[p.topic] = append(changed[p.topic], p)
	}
	toAll := !slices.ContainsFunc(x.brokerIDs(), func(id cluster.BrokerID) bool { return !b.updateBrokers[id] })
	u := &MetadataUpdate{LiveBrokers: x.liveBrokers()}
	for _, t := range slices.SortedFunc(maps.Keys(changed), compareIncarnations) {
		ps := changed[t]
		if t.announced != len(t.partitions) || ps[0].forgotten() || len(ps) == len(t.partitions) {
			ps = t.partitions
		} else {
			sortPartitions(ps)
		}
		if toAll {
			t.announced = len(t.partitions)
		}
		topic := UpdateMetadataTopic{t.TopicRef, make([]UpdateMetadataPartition, len(ps))}
		for i, p := range ps {
			topic.Partitions[i] = x.metadataOf(p)
		}
		u.Topics = append(u.Topics, topic)
	}
	return u
}

// metadataOf returns a partition's entry in UpdateMetadata. A partition that never had a leader gets leader -1, so that
// its topic is visible and can be deleted (W6: Kafka leaves it out).
func (x *controllerContext) metadataOf(p *partitionContext) UpdateMetadataPartition {
	m := UpdateMetadataPartition{Partition: p.Partition, Replicas: p.assignment.Replicas}
	if p.leadership != nil {
		m.State = *p.leadership
	} else {
		m.State = cluster.LeaderAndISR{Leader: cluster.NoBroker, ControllerEpoch: x.epoch}
	}
	if p.forgotten() {
		m.State = cluster.LeaderAndISR{Leader: cluster.LeaderDuringDelete, ISR: m.State.ISR, ControllerEpoch: m.State.ControllerEpoch}
	}
	for _, id := range p.assignment.Replicas {
		if !x.isReplicaOnline(p, id) {
			m.OfflineReplicas = append(m.OfflineReplicas, id)
		}
	}
	return m
}

// groupByTopic iterates over the partitions of a batch in order. Before the first partition of each topic it appends
// the topic to topics.
func groupByTopic[V, T any](entries map[*partitionContext]V, topics *[]T, open func(TopicRef) T) func(yield func(*partitionContext) bool) {
	ps := make([]*partitionContext, 0, len(entries))
	for p := range entries {
		ps = append(ps, p)
	}
	sortPartitions(ps)
	return func(yield func(*partitionContext) bool) {
		var last *topicContext
		for _, p := range ps {
			if p.topic != last {
				last = p.topic
				*topics = append(*topics, open(p.topic.TopicRef))
			}
			if !yield(p) {
				return
			}
		}
	}
}

// sortPartitions sorts by topic and partition.
func sortPartitions(ps []*partitionContext) {
	slices.SortFunc(ps, func(a, b *partitionContext) int {
		if a.topic != b.topic {
			return compareIncarnations(a.topic, b.topic)
		}
		return int(a.Partition) - int(b.Partition)
	})
}

// compareIncarnations orders by name and creation. A batch can have two incarnations of a name if a topic was deleted
// and created again without the controller's knowledge.
func compareIncarnations(a, b *topicContext) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.czxid, b.czxid))
}

// sendUpdateMetadata sends partitions to brokers, or without partitions the live brokers.
func (c *Core) sendUpdateMetadata(to []cluster.BrokerID, partitions ...*partitionContext) {
	b := c.newBatch()
	b.addUpdateMetadata(to, partitions...)
	b.send()
}
