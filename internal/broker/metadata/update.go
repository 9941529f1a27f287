package metadata

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// update builds the image after one UpdateMetadata request. It is used once, by one goroutine.
type update struct {
	next    *Image
	changes Changes
}

func newUpdate(prev *Image) *update {
	next := *prev
	next.topics, next.ids, next.sorted = prev.topics.Next(), prev.ids.Next(), new(lazyList[*Topic])
	next.former, next.lastFormer = prev.former.Next(), prev.lastFormer.Next()
	next.generation++
	return &update{next: &next}
}

// topicStates returns a request's partitions grouped by topic. Versions 0 to 4 contain a flat list.
func topicStates(req *kmsg.UpdateMetadataRequest) []kmsg.UpdateMetadataRequestTopicState {
	if req.Version >= 5 {
		return req.TopicStates
	}
	var topics cluster.Grouped[kmsg.UpdateMetadataRequestTopicState]
	for _, p := range req.PartitionStates {
		t := topics.Topic(p.Topic, func() kmsg.UpdateMetadataRequestTopicState {
			return kmsg.UpdateMetadataRequestTopicState{Topic: p.Topic}
		})
		t.PartitionStates = append(t.PartitionStates, p)
	}
	return topics.Topics
}

// setRound begins a new round if the request is the first of its controller epoch or of this broker's registration.
func (u *update) setRound(req *kmsg.UpdateMetadataRequest) {
	controllerEpoch, brokerEpoch := cluster.ControllerEpoch(req.ControllerEpoch), cluster.BrokerEpoch(req.BrokerEpoch)
	if controllerEpoch > u.next.controllerEpoch || brokerEpoch > u.next.brokerEpoch {
		u.next.round++
	}
	if controllerEpoch > u.next.controllerEpoch { // it may use another metadata store, whose broker epochs are lower
		u.next.controllerEpoch, u.next.brokerEpoch = controllerEpoch, brokerEpoch
	}
	u.next.brokerEpoch = max(u.next.brokerEpoch, brokerEpoch)
	u.next.hasEpochs = brokerEpoch != cluster.NoBrokerEpoch
}

func (u *update) setBrokers(req *kmsg.UpdateMetadataRequest) {
	u.next.controller = cluster.BrokerID(req.ControllerID)
	if req.ControllerID < 0 {
		u.next.controller = cluster.NoBroker
	}
	brokers := make([]cluster.Broker, 0, len(req.LiveBrokers))
	for _, lb := range req.LiveBrokers {
		brokers = append(brokers, LiveBroker(req.Version, lb))
	}
	slices.SortFunc(brokers, func(a, b cluster.Broker) int { return cmp.Compare(a.ID, b.ID) })
	u.next.brokers = brokers
}

// LiveBroker decodes a broker. Before version 3, the name of a listener is its protocol. Version 0 has only one
// address, for PLAINTEXT (Kafka: UpdateMetadataRequest.liveBrokers).
func LiveBroker(version int16, lb kmsg.UpdateMetadataRequestLiveBroker) cluster.Broker {
	b := cluster.Broker{ID: cluster.BrokerID(lb.ID), Epoch: cluster.NoBrokerEpoch}
	if lb.Rack != nil {
		b.Rack = *lb.Rack
	}
	if version == 0 {
		b.Endpoints = []cluster.Endpoint{{Listener: "PLAINTEXT", SecurityProtocol: "PLAINTEXT", Host: lb.Host, Port: lb.Port}}
		return b
	}
	b.Endpoints = make([]cluster.Endpoint, 0, len(lb.Endpoints))
	for _, e := range lb.Endpoints {
		protocol := securityProtocolName(e.SecurityProtocol)
		listener := e.ListenerName
		if version < 3 {
			listener = protocol
		}
		b.Endpoints = append(b.Endpoints, cluster.Endpoint{Listener: listener, SecurityProtocol: protocol, Host: e.Host, Port: e.Port})
	}
	return b
}

// securityProtocolName returns the name of a protocol number (Kafka: SecurityProtocol).
func securityProtocolName(id int16) string {
	switch id {
	case 1:
		return "SSL"
	case 2:
		return "SASL_PLAINTEXT"
	case 3:
		return "SASL_SSL"
	default:
		return "PLAINTEXT"
	}
}

// applyTopic merges a topic of the request into the next image.
func (u *update) applyTopic(s kmsg.UpdateMetadataRequestTopicState) {
	u.changes.Topics = append(u.changes.Topics, s.Topic)
	old, _ := u.next.topics.Get(s.Topic)
	var had, kept []*Partition
	if old != nil {
		had, kept = old.Partitions, old.Partitions
		if id := cluster.TopicID(s.TopicID); !old.ID.IsZero() && !id.IsZero() && old.ID != id {
			if removesOnly(s) {
				return // a late request about an earlier topic of the same name
			}
			kept = nil // the old topic was deleted, but this broker missed that
			for _, p := range old.Partitions {
				u.changes.remove(cluster.TopicPartition{Topic: old.Name, Partition: p.Index}, old.ID)
			}
		}
	}
	partitions := u.mergePartitions(s, kept)
	u.next.partitions += len(partitions) - len(had)
	if len(partitions) == 0 {
		u.removeTopic(old)
		return
	}
	name := s.Topic
	if old == nil {
		u.next.names = new(lazyList[string])
	} else {
		name = old.Name // all values of the topic share one string, instead of one for each request
	}
	u.setID(name, old, s.TopicID)
	u.next.topics.Set(name, &Topic{Name: name, ID: s.TopicID, Internal: cluster.IsInternalTopic(name), Partitions: partitions,
		round: u.next.round, pending: u.pendingOf(old, kept, s)})
}

// pendingOf returns the kept partitions that no update of this round has contained, including this one.
func (u *update) pendingOf(old *Topic, kept []*Partition, s kmsg.UpdateMetadataRequestTopicState) (pending []int32) {
	if len(kept) == 0 || old.round == u.next.round && len(old.pending) == 0 {
		return nil
	}
	told := make(map[int32]bool, len(s.PartitionStates))
	for i := range s.PartitionStates {
		told[s.PartitionStates[i].Partition] = true
	}
	for _, p := range kept {
		if _, was := slices.BinarySearch(old.pending, p.Index); !told[p.Index] && (old.round != u.next.round || was) {
			pending = append(pending, p.Index)
		}
	}
	return pending
}

func removesOnly(s kmsg.UpdateMetadataRequestTopicState) bool {
	return !slices.ContainsFunc(s.PartitionStates, func(p kmsg.UpdateMetadataRequestTopicPartition) bool {
		return cluster.BrokerID(p.Leader) != cluster.LeaderDuringDelete
	})
}

func (u *update) removeTopic(old *Topic) {
	if old == nil {
		return
	}
	u.next.topics.Delete(old.Name)
	u.next.names = new(lazyList[string])
	u.setID(old.Name, old, cluster.TopicID{})
}

// setID replaces the old id of a topic in the id table by the new one. Either may be zero.
func (u *update) setID(name string, old *Topic, id cluster.TopicID) {
	if old != nil && old.ID == id {
		return
	}
	if old != nil {
		if owner, _ := u.next.ids.Get(old.ID); owner == name {
			u.next.ids.Delete(old.ID)
			u.noteFormer(old.ID, name)
		}
	}
	if !id.IsZero() {
		u.next.ids.Set(id, name)
	}
}

// formerMax limits the deleted topics whose names an image remembers.
const formerMax = 10_000

func (u *update) noteFormer(id cluster.TopicID, name string) {
	im := u.next
	if len(im.formerOrder) == formerMax {
		oldest, _ := im.former.Get(im.formerOrder[0])
		if last, _ := im.lastFormer.Get(oldest); last == im.formerOrder[0] {
			im.lastFormer.Delete(oldest)
		}
		im.former.Delete(im.formerOrder[0])
		im.formerOrder = im.formerOrder[1:]
	}
	im.former.Set(id, name)
	im.lastFormer.Set(name, id)
	im.formerOrder = append(im.formerOrder, id) // only the latest image is ever updated
}

// mergePartitions returns the topic's partitions after the request. It does not change had.
func (u *update) mergePartitions(s kmsg.UpdateMetadataRequestTopicState, had []*Partition) []*Partition {
	slab, told := make([]Partition, len(s.PartitionStates)), make([]*Partition, len(s.PartitionStates))
	ids := newIDArena(s.PartitionStates)
	for i := range s.PartitionStates {
		slab[i] = partition(&s.PartitionStates[i], ids)
		told[i] = &slab[i]
		if tp := (cluster.TopicPartition{Topic: s.Topic, Partition: slab[i].Index}); slab[i].Leader == cluster.LeaderDuringDelete {
			u.changes.remove(tp, s.TopicID)
		} else {
			u.changes.Partitions = append(u.changes.Partitions, tp)
		}
	}
	// The sort is stable, so the later of two entries for a partition counts.
	slices.SortStableFunc(told, func(a, b *Partition) int { return cmp.Compare(a.Index, b.Index) })
	out := make([]*Partition, 0, max(len(had), len(told)))
	for _, p := range keepLast(told) {
		at, replaces := slices.BinarySearchFunc(had, p.Index, func(p *Partition, i int32) int { return cmp.Compare(p.Index, i) })
		if out, had = append(out, had[:at]...), had[at:]; replaces {
			had = had[1:]
		}
		if p.Leader != cluster.LeaderDuringDelete {
			out = append(out, p)
		}
	}
	return append(out, had...)
}

// keepLast returns the last partition of each index.
func keepLast(ps []*Partition) []*Partition {
	out := ps[:0]
	for i, p := range ps {
		if i+1 < len(ps) && ps[i+1].Index == p.Index {
			continue
		}
		out = append(out, p)
	}
	return out
}

func partition(e *kmsg.UpdateMetadataRequestTopicPartition, ids *idArena) Partition {
	return Partition{
		Index:           e.Partition,
		Leader:          cluster.BrokerID(e.Leader),
		LeaderEpoch:     cluster.LeaderEpoch(e.LeaderEpoch),
		ControllerEpoch: cluster.ControllerEpoch(e.ControllerEpoch),
		PartitionEpoch:  cluster.PartitionEpoch(e.ZKVersion),
		ISR:             ids.take(e.ISR),
		Replicas:        ids.take(e.Replicas),
		OfflineReplicas: ids.take(e.OfflineReplicas),
		Eligible:        wire.Eligible(&e.UnknownTags),
	}
}

// idArena contains the lists of broker ids for one topic in one allocation.
type idArena struct{ free []cluster.BrokerID }

func newIDArena(ps []kmsg.UpdateMetadataRequestTopicPartition) *idArena {
	n := 0
	for i := range ps {
		n += len(ps[i].ISR) + len(ps[i].Replicas) + len(ps[i].OfflineReplicas)
	}
	return &idArena{make([]cluster.BrokerID, n)}
}

func (a *idArena) take(ids []int32) []cluster.BrokerID {
	out := a.free[:len(ids):len(ids)]
	a.free = a.free[len(ids):]
	for i, id := range ids {
		out[i] = cluster.BrokerID(id)
	}
	return out
}
