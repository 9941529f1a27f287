package admin

import (
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/metadata"
)

func TestABrokerOnlyWaitsForPartitionsWhoseLeaderRuns(t *testing.T) {
	cache := metadata.New(slog.New(slog.DiscardHandler))
	cache.Apply(&kmsg.UpdateMetadataRequest{Version: 8, ControllerID: 1, ControllerEpoch: 7, LiveBrokers: []kmsg.UpdateMetadataRequestLiveBroker{{ID: 1}, {ID: 2}},
		TopicStates: []kmsg.UpdateMetadataRequestTopicState{{Topic: "t", PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{
			{Partition: 0, Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1}},
			{Partition: 1, Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2}},
			{Partition: 2, Leader: -1, Replicas: []int32{3, 2}, ISR: []int32{3}},
			{Partition: 3, Leader: 3, Replicas: []int32{3, 2}, ISR: []int32{3}},
			{Partition: 4, Leader: 1, Replicas: []int32{1}, ISR: []int32{1}},
		}}}})
	if one, two := behindLeaders(cache.Image(), 1), behindLeaders(cache.Image(), 2); one != 0 || two != 1 {
		t.Errorf("broker 1 waits for %d partitions and broker 2 for %d, want 0 and 1", one, two)
	}
}
