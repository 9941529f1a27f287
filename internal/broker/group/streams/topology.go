package streams

import (
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"

	"klamm/internal/broker/group/epochs"
	"klamm/internal/protocol/cluster"
)

// Topology tells which topics an application uses, and how.
type Topology struct {
	Epoch         int32
	Subtopologies []Subtopology
}

// Subtopology is a part of an application that is connected to the others only through topics.
type Subtopology struct {
	ID                 string
	Sources, Patterns  []string // of topics that the application does not own
	Changelogs         []InternalTopic
	RepartitionSinks   []string
	RepartitionSources []InternalTopic
	Copartitions       []Copartition
}

// InternalTopic is a topic that belongs to an application. A number of 0 is left to the broker.
type InternalTopic struct {
	Name              string
	Partitions        int32
	ReplicationFactor int16
	Settings          []KeyValue
}

// KeyValue is a setting of a topic, or a tag of a client.
type KeyValue struct{ Key, Value string }

func (kv KeyValue) compare(o KeyValue) int {
	return cmp.Or(cmp.Compare(kv.Key, o.Key), cmp.Compare(kv.Value, o.Value))
}

// Copartition has topics that need the same number of partitions, as indexes in the lists of their subtopology.
type Copartition struct{ Sources, Patterns, RepartitionSources []int16 }

// Topics returns the names of all topics, sorted.
func (t *Topology) Topics() []string {
	var all []string
	for _, s := range t.Subtopologies {
		all = append(append(append(all, s.inputs()...), s.RepartitionSinks...), namesOf(s.Changelogs)...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// inputs returns the topics that the subtopology reads.
func (s *Subtopology) inputs() []string {
	return slices.Concat(s.Sources, namesOf(s.RepartitionSources))
}

func namesOf(topics []InternalTopic) (names []string) {
	for _, t := range topics {
		names = append(names, t.Name)
	}
	return names
}

func invalidTopology(format string, args ...any) *cluster.APIError {
	return epochs.Refuse(cluster.StreamsInvalidTopology, format, args...)
}

// check returns the first fault of a topology that does not depend on the cluster's topics.
func (t *Topology) check() *cluster.APIError {
	ids := map[string]bool{}
	for _, s := range t.Subtopologies {
		if ids[s.ID] {
			return invalidTopology("The topology has two subtopologies with the id %s.", s.ID)
		}
		ids[s.ID] = true
		if err := s.check(); err != nil {
			return err
		}
	}
	return nil
}

func (s *Subtopology) check() *cluster.APIError {
	for _, t := range s.Changelogs {
		if t.Partitions != 0 {
			return invalidTopology("Changelog topic %s must have an undefined partition count, but it is set to %d.",
				t.Name, t.Partitions)
		}
	}
	if len(s.Patterns) > 0 {
		return epochs.Invalid("Regular expressions for source topics are not supported yet.")
	}
	for _, t := range s.RepartitionSources {
		if t.Partitions < 0 {
			return invalidTopology("Repartition topic %s cannot have %d partitions.", t.Name, t.Partitions)
		}
	}
	isWithin := func(indexes []int16, n int) bool {
		return !slices.ContainsFunc(indexes, func(i int16) bool { return i < 0 || int(i) >= n })
	}
	for _, c := range s.Copartitions {
		if !isWithin(c.Sources, len(s.Sources)) || !isWithin(c.RepartitionSources, len(s.RepartitionSources)) {
			return invalidTopology("A copartition group of subtopology %s names a topic that it does not read.", s.ID)
		}
	}
	return nil
}

// topology is a Topology that has passed its check, with indexes. It is never changed.
type topology struct {
	Topology // as the client has sent it, because Kafka compares the order, too

	sorted  []*Subtopology // by id
	inputs  [][]string     // of each of sorted
	index   map[string]int // in sorted, by id
	readers map[string]int // by topic, the first of sorted that reads it
	topics  []string
	bytes   int // of memory
}

func newTopology(given Topology) *topology {
	t := &topology{Topology: given, index: map[string]int{}, readers: map[string]int{}, topics: given.Topics()}
	for i := range t.Subtopologies {
		t.sorted = append(t.sorted, &t.Subtopologies[i])
	}
	slices.SortFunc(t.sorted, func(a, b *Subtopology) int { return cmp.Compare(a.ID, b.ID) })
	for i, s := range t.sorted {
		t.index[s.ID], t.inputs = i, append(t.inputs, sortedSet(s.inputs()))
		for _, name := range t.inputs[i] {
			if _, found := t.readers[name]; !found {
				t.readers[name] = i
			}
		}
		t.bytes += s.memory()
	}
	return t
}

// The approximate memory of the parts of a topology, with their share of its indexes and its plan.
const (
	subtopologyBytes = 300
	topicBytes       = 250
	copartitionBytes = 80
	keyValueBytes    = 32
)

func (s *Subtopology) memory() int {
	n := subtopologyBytes + len(s.ID)
	for _, name := range slices.Concat(s.Sources, s.RepartitionSinks) {
		n += topicBytes + len(name)
	}
	for _, t := range slices.Concat(s.Changelogs, s.RepartitionSources) {
		n += topicBytes + len(t.Name) + keyValuesMemory(t.Settings)
	}
	for _, c := range s.Copartitions {
		n += copartitionBytes + 2*(len(c.Sources)+len(c.Patterns)+len(c.RepartitionSources))
	}
	return n
}

func keyValuesMemory(all []KeyValue) (n int) {
	for _, kv := range all {
		n += keyValueBytes + len(kv.Key) + len(kv.Value)
	}
	return n
}

// sortedSet reuses the memory of the names.
func sortedSet(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// fingerprint is equal for topologies that differ only in the order of their lists. Java builds those from hash tables.
func (t *topology) fingerprint() [sha256.Size]byte {
	canonical := Topology{Epoch: t.Epoch}
	for _, s := range t.sorted {
		canonical.Subtopologies = append(canonical.Subtopologies, s.canonical())
	}
	return sha256.Sum256(topologyValue(&canonical))
}

// canonical returns a copy in which all lists are sorted.
func (s *Subtopology) canonical() Subtopology {
	c := Subtopology{ID: s.ID, Sources: slices.Sorted(slices.Values(s.Sources)), Changelogs: sortedTopics(s.Changelogs),
		RepartitionSinks: slices.Sorted(slices.Values(s.RepartitionSinks)), RepartitionSources: sortedTopics(s.RepartitionSources)}
	before, after := namesOf(s.RepartitionSources), namesOf(c.RepartitionSources)
	for _, p := range s.Copartitions {
		c.Copartitions = append(c.Copartitions, Copartition{Sources: reindex(p.Sources, s.Sources, c.Sources),
			RepartitionSources: reindex(p.RepartitionSources, before, after)})
	}
	slices.SortFunc(c.Copartitions, func(a, b Copartition) int {
		return cmp.Or(slices.Compare(a.Sources, b.Sources), slices.Compare(a.RepartitionSources, b.RepartitionSources))
	})
	return c
}

// sortedTopics returns a copy of topics that is sorted by name, and has sorted settings.
func sortedTopics(topics []InternalTopic) []InternalTopic {
	topics = slices.Clone(topics)
	for i, t := range topics {
		topics[i].Settings = slices.SortedFunc(slices.Values(t.Settings), KeyValue.compare)
	}
	slices.SortStableFunc(topics, func(a, b InternalTopic) int { return cmp.Compare(a.Name, b.Name) })
	return topics
}

// reindex turns indexes of names into sorted indexes of the sorted names.
func reindex(indexes []int16, names, sorted []string) (out []int16) {
	for _, i := range indexes {
		at, _ := slices.BinarySearch(sorted, names[i])
		out = append(out, int16(at))
	}
	slices.Sort(out)
	return out
}
