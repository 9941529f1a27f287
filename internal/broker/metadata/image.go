package metadata

import (
	"iter"
	"slices"
	"sync"

	"klamm/internal/base/cowmap"
	"klamm/internal/protocol/cluster"
)

// Partition is a partition as the controller last announced it. It is immutable after its publication.
type Partition struct {
	Index           int32
	Leader          cluster.BrokerID // cluster.NoBroker if there is none
	LeaderEpoch     cluster.LeaderEpoch
	ControllerEpoch cluster.ControllerEpoch // epoch of the controller that chose the leader
	PartitionEpoch  cluster.PartitionEpoch
	ISR             []cluster.BrokerID
	Replicas        []cluster.BrokerID
	OfflineReplicas []cluster.BrokerID // assigned replicas whose broker or log dir was offline
	Eligible        []cluster.BrokerID // see cluster.LeaderAndISR
}

// Topic is a topic of an Image. It is immutable after its publication. So two images share a *Topic if and only if the
// topic is the same in both.
type Topic struct {
	Name       string
	ID         cluster.TopicID // zero if the controller knows none
	Internal   bool
	Partitions []*Partition // sorted by Index, never empty

	round   uint64  // of the last update with this topic, see Image.Unconfirmed
	pending []int32 // partitions that no update of that round has contained yet
}

// Partition returns the partition with the index.
func (t *Topic) Partition(index int32) (*Partition, bool) {
	// Indexes have no gaps, unless only some partitions of a topic were announced. So the position is nearly always the
	// index.
	if i := int(index); i >= 0 && i < len(t.Partitions) && t.Partitions[i].Index == index {
		return t.Partitions[i], true
	}
	if i, ok := t.search(index); ok {
		return t.Partitions[i], true
	}
	return nil, false
}

func (t *Topic) search(index int32) (int, bool) {
	return slices.BinarySearchFunc(t.Partitions, index, func(p *Partition, i int32) int { return int(p.Index) - int(i) })
}

// Image is the cluster as this broker knows it at one point in time. It is immutable and safe for concurrent use.
//
// Invariants:
//   - Every topic has at least one partition.
//   - The id table contains exactly the non-zero ids of the topics, with the names of their topics.
type Image struct {
	generation uint64
	controller cluster.BrokerID
	// A round begins with a new controller epoch or a new registration of this broker. The controller then announces
	// every topic again.
	round           uint64
	controllerEpoch cluster.ControllerEpoch
	brokerEpoch     cluster.BrokerEpoch
	hasEpochs       bool             // the last update contained a broker epoch
	brokers         []cluster.Broker // sorted by id; Epoch is NoBrokerEpoch, because UpdateMetadata does not contain it
	partitions      int
	topics          cowmap.Map[string, *Topic]
	ids             cowmap.Map[cluster.TopicID, string]
	former          cowmap.Map[cluster.TopicID, string] // the names of the topics that were deleted last
	lastFormer      cowmap.Map[string, cluster.TopicID] // the last of these for each name
	formerOrder     []cluster.TopicID
	names           *lazyList[string] // shared by images with the same names
	sorted          *lazyList[*Topic]
}

// lazyList is a list that is filled at its first use, so that updates stay cheap.
type lazyList[T any] struct {
	once sync.Once
	list []T
}

// Generation returns the number of updates so far. Two images of a Cache with the same generation are the same image,
// so an encoded response is valid for both.
func (im *Image) Generation() uint64 { return im.generation }

// Controller returns the active controller, or cluster.NoBroker if it is unknown.
func (im *Image) Controller() cluster.BrokerID { return im.controller }

// Brokers returns the live brokers, sorted by id. The slice must not be changed.
func (im *Image) Brokers() []cluster.Broker { return im.brokers }

// Broker returns a live broker.
func (im *Image) Broker(id cluster.BrokerID) (cluster.Broker, bool) {
	i, ok := slices.BinarySearchFunc(im.brokers, id, func(b cluster.Broker, id cluster.BrokerID) int { return int(b.ID) - int(id) })
	if !ok {
		return cluster.Broker{}, false
	}
	return im.brokers[i], true
}

// HasBroker reports whether the broker is live.
func (im *Image) HasBroker(id cluster.BrokerID) bool {
	_, ok := im.Broker(id)
	return ok
}

// Endpoint returns a live broker's endpoint on a listener. It returns false if the broker is not live or lacks the
// listener.
func (im *Image) Endpoint(id cluster.BrokerID, listener string) (cluster.Endpoint, bool) {
	b, ok := im.Broker(id)
	if !ok {
		return cluster.Endpoint{}, false
	}
	return b.Endpoint(listener)
}

// BrokersOn returns the live brokers that have the listener, sorted by id.
func (im *Image) BrokersOn(listener string) []cluster.Broker {
	out := make([]cluster.Broker, 0, len(im.brokers))
	for _, b := range im.brokers {
		if _, ok := b.Endpoint(listener); ok {
			out = append(out, b)
		}
	}
	return out
}

// TopicCount returns the number of topics.
func (im *Image) TopicCount() int { return im.topics.Len() }

// PartitionCount returns the number of partitions of all topics.
func (im *Image) PartitionCount() int { return im.partitions }

// TopicNames returns all topic names, sorted. The slice must not be changed.
func (im *Image) TopicNames() []string {
	im.names.once.Do(func() {
		im.names.list = im.topics.Keys()
		slices.Sort(im.names.list)
	})
	return im.names.list
}

// Topics iterates over all topics, sorted by name.
func (im *Image) Topics() iter.Seq[*Topic] {
	im.sorted.once.Do(func() {
		im.sorted.list = make([]*Topic, im.topics.Len())
		for i, name := range im.TopicNames() {
			im.sorted.list[i], _ = im.topics.Get(name)
		}
	})
	return slices.Values(im.sorted.list)
}

// Topic returns a topic by name.
func (im *Image) Topic(name string) (*Topic, bool) { return im.topics.Get(name) }

// IsFor reports whether a controller has sent metadata to this broker since it registered with that epoch. Controllers
// with an inter.broker.protocol.version below 2.2 do not send the broker epoch. For them any update is enough.
func (im *Image) IsFor(registration cluster.BrokerEpoch) bool {
	return im.generation > 0 && (!im.hasEpochs || im.brokerEpoch >= registration)
}

// IsConfirmed reports whether the controller has announced the topic again in the current round (see Unconfirmed): at
// least the given number of partitions, and all known ones. A controller of Kafka or of an earlier release may announce
// the partitions of a topic in several updates.
func (im *Image) IsConfirmed(name string, partitions int) bool {
	t, ok := im.Topic(name)
	return ok && t.round == im.round && len(t.pending) == 0 && len(t.Partitions) >= partitions
}

// Unconfirmed returns the topics that the controller has not announced since its election or this broker's
// registration, whichever was later. It announces all topics at both times. So a topic that stays in the list was
// deleted when this broker could not receive the request. Kafka's brokers keep such a topic until they are restarted.
// The caller looks it up in the metadata store and calls Cache.Forget.
func (im *Image) Unconfirmed() []*Topic {
	var out []*Topic
	for t := range im.Topics() {
		if t.round < im.round {
			out = append(out, t)
		}
	}
	return out
}

// TopicByID returns a topic by id. No topic has the zero id.
func (im *Image) TopicByID(id cluster.TopicID) (*Topic, bool) {
	name, ok := im.ids.Get(id)
	if !ok {
		return nil, false
	}
	return im.Topic(name)
}

// TopicName returns the name of the topic with the id.
func (im *Image) TopicName(id cluster.TopicID) (string, bool) { return im.ids.Get(id) }

// TopicID returns a topic's id, or the zero id if the topic is unknown or has none.
func (im *Image) TopicID(name string) cluster.TopicID {
	if t, ok := im.Topic(name); ok {
		return t.ID
	}
	return cluster.TopicID{}
}

// Partition returns a partition by name and index.
func (im *Image) Partition(tp cluster.TopicPartition) (*Partition, bool) {
	t, ok := im.Topic(tp.Topic)
	if !ok {
		return nil, false
	}
	return t.Partition(tp.Partition)
}

// FollowsOther reports whether another topic has had the name of this one. It only knows the deletions that this broker
// has seen.
func (im *Image) FollowsOther(t *Topic) bool {
	id, wasDeleted := im.lastFormer.Get(t.Name)
	return wasDeleted && id != t.ID
}

// RestoredInPlaceOf returns the name of a deleted topic, if a restored one has that name now. It only knows the
// deletions that this broker has seen.
func (im *Image) RestoredInPlaceOf(id cluster.TopicID) (name string, ok bool) {
	name, _ = im.former.Get(id)
	t, exists := im.Topic(name)
	return name, exists && t.MayBeRestored()
}

// Round changes with the controller and with this broker's registration. Within one round, it misses no update.
func (im *Image) Round() uint64 { return im.round }

// MayBeRestored is false for a topic that has never returned from the trash.
func (t *Topic) MayBeRestored() bool { return t.Partitions[0].LeaderEpoch >= cluster.RestorationRise }
