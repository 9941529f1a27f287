package wire

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

// topicIDTag is a tag that klamm's brokers add to the topics of AddPartitionsToTxn and WriteTxnMarkers. These requests
// only have names. A broker whose metadata is late would confuse a deleted topic with its successor. Kafka's brokers
// ignore the tag.
const topicIDTag uint32 = 10_104

// TagTopicID adds an id to the tags of a topic, unless it is zero.
func TagTopicID(tags *kmsg.Tags, id cluster.TopicID) {
	if !id.IsZero() {
		tags.Set(topicIDTag, id[:])
	}
}

// TaggedTopicID returns the id in the tags of a topic, or zero.
func TaggedTopicID(tags *kmsg.Tags) (id cluster.TopicID) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == topicIDTag && len(value) == len(id) {
			id = cluster.TopicID(value)
		}
	})
	return id
}
