package replica

import (
	"sync"

	"klamm/internal/broker/metadata"
	"klamm/internal/protocol/cluster"
)

// unannounced holds the partitions that a controller has assigned to this broker by LeaderAndIsr, but has not named in
// an UpdateMetadata request so far.
//
// The controller sends each broker its requests in order, without waiting for other brokers. A broker without replicas
// of a new topic may learn of the topic while its leaders are still processing LeaderAndIsr, and send clients to them.
// The leaders' metadata alone would return an error that the topic does not exist, as in Kafka. Safe for concurrent
// use.
type unannounced struct {
	sync.RWMutex
	topics map[string]*unannouncedTopic
	names  map[cluster.TopicID]string // of the topics that have an id
}

type unannouncedTopic struct {
	id         cluster.TopicID
	partitions map[int32]struct{}
}

func (u *unannounced) add(tp cluster.TopicPartition, id cluster.TopicID) {
	u.Lock()
	defer u.Unlock()
	t := u.topics[tp.Topic]
	if t == nil || t.id != id {
		if t != nil {
			delete(u.names, t.id)
		}
		t = &unannouncedTopic{id, map[int32]struct{}{}}
		u.topics[tp.Topic] = t
		if !id.IsZero() {
			u.names[id] = tp.Topic
		}
	}
	t.partitions[tp.Partition] = struct{}{}
}

// remove removes partitions that the metadata now contains, or that were deleted.
func (u *unannounced) remove(tps []cluster.TopicPartition) {
	u.Lock()
	defer u.Unlock()
	if len(u.topics) == 0 {
		return
	}
	for _, tp := range tps {
		t := u.topics[tp.Topic]
		if t == nil {
			continue
		}
		if delete(t.partitions, tp.Partition); len(t.partitions) == 0 {
			delete(u.topics, tp.Topic)
			delete(u.names, t.id)
		}
	}
}

func (u *unannounced) has(tp cluster.TopicPartition) bool {
	u.RLock()
	defer u.RUnlock()
	t := u.topics[tp.Topic]
	if t == nil {
		return false
	}
	_, ok := t.partitions[tp.Partition]
	return ok
}

func (u *unannounced) topicName(id cluster.TopicID) (string, bool) {
	u.RLock()
	defer u.RUnlock()
	name, ok := u.names[id]
	return name, ok
}

// topicID returns zero for an unknown topic.
func (u *unannounced) topicID(name string) (id cluster.TopicID) {
	u.RLock()
	defer u.RUnlock()
	if t := u.topics[name]; t != nil {
		id = t.id
	}
	return id
}

// Exists reports whether the partition exists according to the metadata image, or because the controller has assigned
// it to this broker.
func (m *Manager) Exists(im *metadata.Image, tp cluster.TopicPartition) bool {
	if _, ok := im.Partition(tp); ok {
		return true
	}
	if m.unannounced.has(tp) {
		return true
	}
	_, ok := m.metadata.Image().Partition(tp) // it may have been announced between the two checks
	return ok
}

// TopicName returns the name of a topic id, from the same sources as Exists.
func (m *Manager) TopicName(im *metadata.Image, id cluster.TopicID) (string, bool) {
	if name, ok := im.TopicName(id); ok {
		return name, true
	}
	if name, ok := m.unannounced.topicName(id); ok {
		return name, true
	}
	return m.metadata.Image().TopicName(id)
}

// IDOfTopic returns the id of a topic, from the same sources as Exists. It is zero if there is none.
func (m *Manager) IDOfTopic(im *metadata.Image, name string) cluster.TopicID {
	if id := im.TopicID(name); !id.IsZero() {
		return id
	}
	if id := m.unannounced.topicID(name); !id.IsZero() {
		return id
	}
	return m.metadata.Image().TopicID(name)
}
