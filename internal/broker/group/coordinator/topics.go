package coordinator

import (
	"klamm/internal/broker/group"
	"klamm/internal/broker/metadata"
	"klamm/internal/protocol/cluster"
)

// topics implements group.Topics with an image of the metadata.
type topics struct{ im *metadata.Image }

func (t topics) Version() uint64 { return t.im.Generation() + 1 }

func (t topics) Names() []string { return t.im.TopicNames() }

func (t topics) ByName(name string) (group.Topic, bool) { return topicOf(t.im.Topic(name)) }

func (t topics) ByID(id cluster.TopicID) (group.Topic, bool) { return topicOf(t.im.TopicByID(id)) }

func topicOf(t *metadata.Topic, found bool) (group.Topic, bool) {
	if !found || t.ID.IsZero() {
		return group.Topic{}, false
	}
	// A controller can announce the partitions in several updates, in any order.
	return group.Topic{Name: t.Name, ID: t.ID, Partitions: t.Partitions[len(t.Partitions)-1].Index + 1}, true
}
