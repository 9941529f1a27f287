package consumer

import (
	"encoding/binary"
	"hash/fnv"
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// subscriptions has the topics of a group's members.
type subscriptions struct {
	distinct map[string]*subscription   // by key
	topics   map[string]*topic          // by name
	topicIDs map[cluster.TopicID]*topic // those that exist
	patterns map[string]*pattern        // by text
	// hash changes with the ids and sizes of the topics. Kafka's also has the racks of the replicas, which no assignor
	// reads; so its groups rebalance for nothing when replicas move.
	hash    int64
	version uint64 // of the view that the topics and patterns are from; 0 after a load
}

func newSubscriptions() subscriptions {
	return subscriptions{distinct: map[string]*subscription{}, topics: map[string]*topic{},
		topicIDs: map[cluster.TopicID]*topic{}, patterns: map[string]*pattern{}}
}

// subscription is a set of topics. Members with the same set share it.
type subscription struct {
	key   string
	names []string // sorted
	users int
}

// topic is a topic that a member subscribes to. Its id is zero if it does not exist.
type topic struct {
	group.Topic
	users int // subscriptions
}

// topicBytes is the approximate memory of a topic with its entries in the maps.
const topicBytes = 200

func (s *subscription) has(name string) bool {
	_, found := slices.BinarySearch(s.names, name)
	return found
}

// sortNames returns names as a sorted set. It reuses their memory.
func sortNames(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}

// sameNames is slices.Equal, but fast for the same slice.
func sameNames(a, b []string) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0] || slices.Equal(a, b))
}

// subscribe sets the topics of a member to its names and those that its pattern has matched. It reports whether they
// have changed.
func (g *Group) subscribe(m *member, matched []string) bool {
	names := m.names
	if len(names) == 0 {
		names = matched
	} else if len(matched) > 0 {
		names = sortNames(slices.Concat(names, matched))
	}
	changed := m.topics == nil || !sameNames(m.topics.names, names)
	if changed {
		old := m.topics
		m.topics = g.acquire(names)
		g.release(old)
	}
	if m.regex == "" {
		m.names = m.topics.names
	}
	return changed
}

func (g *Group) acquire(names []string) *subscription {
	var key []byte
	for _, name := range names {
		key = append(binary.AppendUvarint(key, uint64(len(name))), name...)
	}
	s := g.distinct[string(key)]
	if s == nil {
		s = &subscription{key: string(key), names: names}
		g.distinct[s.key] = s
		g.bytes += len(s.key) + namesMemory(names)
		for _, name := range names {
			if g.topics[name] == nil {
				g.topics[name] = &topic{Topic: group.Topic{Name: name}}
				g.bytes += topicBytes
				g.lookUp(g.topics[name])
			}
			g.topics[name].users++
		}
	}
	s.users++
	return s
}

// release ends a member's use of a subscription, which may be nil.
func (g *Group) release(s *subscription) {
	if s == nil {
		return
	}
	if s.users--; s.users > 0 {
		return
	}
	delete(g.distinct, s.key)
	g.bytes -= len(s.key) + namesMemory(s.names)
	for _, name := range s.names {
		t := g.topics[name]
		if t.users--; t.users == 0 {
			g.setTopic(t, cluster.TopicID{}, 0)
			delete(g.topics, name)
			g.bytes -= topicBytes
		}
	}
}

func (g *Group) lookUp(t *topic) {
	now, _ := g.Topics().ByName(t.Name)
	g.setTopic(t, now.ID, now.Partitions)
}

func (g *Group) setTopic(t *topic, id cluster.TopicID, partitions int32) {
	if t.ID == id && t.Partitions == partitions {
		return
	}
	if g.topicIDs[t.ID] == t {
		delete(g.topicIDs, t.ID)
	}
	g.hash -= t.hash()
	t.ID, t.Partitions = id, partitions
	g.hash += t.hash()
	if !id.IsZero() {
		g.topicIDs[id] = t
	}
}

// hash is 0 for a topic that does not exist.
func (t *topic) hash() int64 {
	if t.ID.IsZero() {
		return 0
	}
	h := fnv.New128a()
	h.Write(binary.BigEndian.AppendUint32(nil, uint32(t.Partitions)))
	h.Write(t.ID[:])
	sum := h.Sum(nil)
	return int64(binary.BigEndian.Uint64(sum) ^ binary.BigEndian.Uint64(sum[8:]))
}

// refresh follows the changes of the cluster's topics. It reports whether the topics of a member have changed. Only
// requests may call it; see group.Topics.
func (g *Group) refresh() (changed bool) {
	if v := g.Topics().Version(); v != g.version {
		g.version = v
		for _, t := range g.topics {
			g.lookUp(t)
		}
	}
	for _, text := range sortedKeys(g.patterns) {
		changed = g.refreshPattern(g.patterns[text]) || changed
	}
	return changed
}

// Reads implements group.Membership.
func (g *Group) Reads(topic string) bool { return g.topics[topic] != nil }
