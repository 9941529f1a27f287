// Package metadata is a broker's view of the cluster: its live brokers, its topics and partitions, and their leaders.
// Only UpdateMetadata requests of the controller change it (Kafka: ZkMetadataCache).
//
// Readers load an immutable Image through an atomic pointer, without a lock. An update builds the next image from the
// last one. It only copies the parts that it changes: the topics, and their paths in the tables of topics.
//
// Locks: Cache.mu guards the waiters. It is not held during callbacks, IO, or channel operations that could block.
// applyMu serializes updates. It is taken before mu.
package metadata

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

// Changes describes the effect of an update.
type Changes struct {
	// Removed contains the partitions that the controller announced as deleted, in the order of the request, even if
	// they were unknown here. It also contains the partitions of an earlier topic of the same name, if this broker
	// missed its deletion. The group coordinator deletes their committed offsets.
	Removed []cluster.TopicPartition
	// RemovedIDs has the ids of their topics, as far as they are known.
	RemovedIDs map[string]cluster.TopicID
	// Topics contains every topic in the request, in the same order.
	Topics []string
	// Partitions contains every partition that was added or replaced, in the order of the request.
	Partitions []cluster.TopicPartition
}

// remove adds a partition of the topic with this id to Removed. The id may be zero.
func (c *Changes) remove(tp cluster.TopicPartition, id cluster.TopicID) {
	c.Removed = append(c.Removed, tp)
	if id.IsZero() {
		return
	}
	if c.RemovedIDs == nil {
		c.RemovedIDs = map[string]cluster.TopicID{}
	}
	c.RemovedIDs[tp.Topic] = id
}

// Cache contains the current Image. All methods are safe for concurrent use.
type Cache struct {
	log     *slog.Logger
	applyMu sync.Mutex // held during an update
	image   atomic.Pointer[Image]
	waiters waiters

	registrations registrations
}

// New returns an empty cache: no broker, no topic, no controller, generation 0.
func New(log *slog.Logger) *Cache {
	c := &Cache{log: log}
	c.image.Store(&Image{controller: cluster.NoBroker, names: new(lazyList[string]), sorted: new(lazyList[*Topic])})
	c.waiters.init()
	c.registrations.live = map[cluster.BrokerID]registration{}
	return c
}

// Image returns the current image. It never returns nil.
func (c *Cache) Image() *Image { return c.image.Load() }

// Apply applies an UpdateMetadata request of version 0 to 8 and returns the changes. The caller must check the broker
// epoch and the controller epoch (see package replica). Apply does not keep the request.
//
// The request replaces the live brokers and the controller. Its partitions are only the changed ones. Leader -2 removes
// a partition, and a topic is removed with its last partition. The request sets the id of each of its topics, or
// removes it if it contains none. A topic with another id than before starts without partitions.
func (c *Cache) Apply(req *kmsg.UpdateMetadataRequest) Changes {
	c.applyMu.Lock()
	defer c.applyMu.Unlock()
	u := newUpdate(c.image.Load())
	u.setRound(req)
	u.setBrokers(req)
	if id, listener := missingListener(u.next.brokers); listener != "" {
		c.log.Error("a broker lacks a listener that others have: clients of this listener cannot use its partitions. Correct the broker's advertised.listeners",
			"broker", id, "listener", listener)
	}
	for _, t := range topicStates(req) {
		u.applyTopic(t)
	}
	c.image.Store(u.next)
	c.registrations.endAbsent(u.next)
	c.waiters.touched(u.changes.Topics)
	return u.changes
}

// Forget removes topics that were found to be deleted (see Image.Unconfirmed). It only removes a topic if the cache
// still contains the same value, so a topic that was announced in the meantime stays. Like Apply it returns the
// changes.
func (c *Cache) Forget(topics []*Topic) Changes {
	c.applyMu.Lock()
	defer c.applyMu.Unlock()
	u := newUpdate(c.image.Load())
	for _, t := range topics {
		if now, ok := u.next.Topic(t.Name); !ok || now != t {
			continue
		}
		u.changes.Topics = append(u.changes.Topics, t.Name)
		for _, p := range t.Partitions {
			u.changes.remove(cluster.TopicPartition{Topic: t.Name, Partition: p.Index}, t.ID)
		}
		u.next.partitions -= len(t.Partitions)
		u.removeTopic(t)
	}
	if len(u.changes.Topics) == 0 {
		return u.changes
	}
	c.image.Store(u.next)
	c.waiters.touched(u.changes.Topics)
	return u.changes
}

// missingListener returns a broker without a listener that another broker has. The listener is "" if all have the same.
func missingListener(brokers []cluster.Broker) (cluster.BrokerID, string) {
	for _, b := range brokers[min(1, len(brokers)):] {
		for _, pair := range [][2]cluster.Broker{{b, brokers[0]}, {brokers[0], b}} {
			for _, e := range pair[1].Endpoints {
				if _, ok := pair[0].Endpoint(e.Listener); !ok {
					return pair[0].ID, e.Listener
				}
			}
		}
	}
	return cluster.NoBroker, ""
}
