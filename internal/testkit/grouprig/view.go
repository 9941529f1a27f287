package grouprig

import (
	"maps"
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// View implements group.Topics. The zero value has no topics.
type View struct {
	version uint64
	topics  map[string]group.Topic
	names   []string
}

// Version implements group.Topics.
func (v *View) Version() uint64 { return v.version + 1 }

// Names implements group.Topics.
func (v *View) Names() []string { return v.names }

// ByName implements group.Topics.
func (v *View) ByName(name string) (group.Topic, bool) {
	t, ok := v.topics[name]
	return t, ok
}

// ByID implements group.Topics.
func (v *View) ByID(id cluster.TopicID) (group.Topic, bool) {
	for _, t := range v.topics {
		if t.ID == id {
			return t, true
		}
	}
	return group.Topic{}, false
}

// With returns the view after a topic was created or has grown. With 0 partitions it is deleted.
func (v *View) With(name string, partitions int32) *View {
	next := &View{version: v.version + 1, topics: map[string]group.Topic{}}
	maps.Copy(next.topics, v.topics)
	t, exists := v.topics[name]
	if !exists {
		t = group.Topic{Name: name, ID: cluster.TopicID{byte(next.version >> 8), byte(next.version), 15: 1}}
	}
	t.Partitions = partitions
	if next.topics[name] = t; partitions == 0 {
		delete(next.topics, name)
	}
	next.names = slices.Sorted(maps.Keys(next.topics))
	return next
}

// Restored returns the view after a deleted topic has got its name back.
func (v *View) Restored(t group.Topic) *View {
	next := v.With(t.Name, t.Partitions)
	next.topics[t.Name] = t
	return next
}
