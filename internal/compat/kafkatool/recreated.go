package kafkatool

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/wait"
)

// followRecreated lets a consumer go on with a new topic of the same name, as Java's does. The client library would
// keep the id of the deleted one for ever.
func (c *call) followRecreated(client *kgo.Client, fetches kgo.Fetches) {
	isGone := func(p kgo.FetchPartition) bool { return errors.Is(p.Err, kerr.UnknownTopicID) }
	fetches.EachTopic(func(t kgo.FetchTopic) {
		if !slices.ContainsFunc(t.Partitions, isGone) {
			return
		}
		req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &t.Topic}}}
		resp, err := req.RequestWith(c, c.client())
		// A topic that returns from the trash has its id again, and the consumer its position.
		if err != nil || len(resp.Topics) != 1 || resp.Topics[0].ErrorCode != 0 || resp.Topics[0].TopicID == t.TopicID {
			wait.Sleep(c, shortestWait)
			return
		}
		c.logged("WARN", "org.apache.kafka.clients.consumer.KafkaConsumer", "Topic %s was deleted and created again", t.Topic)
		client.PurgeTopicsFromClient(t.Topic)
		inGroup := client.OptValue(kgo.ConsumerGroup) != "" || client.OptValue(kgo.ShareGroup) != ""
		if inGroup || !c.has("topic") {
			client.AddConsumeTopics(t.Topic) // a pattern finds it by itself
			return
		}
		starts := map[int32]kgo.Offset{} // all its records came after the start of the tool
		for _, p := range resp.Topics[0].Partitions {
			starts[int32(c.number("partition", int64(p.Partition)))] = kgo.NewOffset().AtStart()
		}
		client.AddConsumePartitions(startOffsets{t.Topic: starts})
	})
}
