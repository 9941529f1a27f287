package node_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testbroker"
)

func TestOffsetsAreCommittedAndFetchedByTopicID(t *testing.T) {
	s := testbroker.NewCluster(t, 1)
	made, err := s.Admin().CreateTopic(t.Context(), 1, 1, nil, "t")
	s.Check(err)
	cl, unknown := s.First().Client(t), [16]byte{1}
	at := []kmsg.OffsetCommitRequestTopicPartition{{Offset: 7}}
	commit := kmsg.OffsetCommitRequest{Group: "g", Generation: 3,
		Topics: []kmsg.OffsetCommitRequestTopic{{TopicID: made.ID, Partitions: at}, {TopicID: unknown, Partitions: at}}}
	for _, want := range []cluster.ErrorCode{cluster.GroupIDNotFound, cluster.None} {
		resp, err := commit.RequestWith(t.Context(), cl)
		if err != nil || resp.Topics[0].TopicID != made.ID || resp.Topics[0].Partitions[0].ErrorCode != int16(want) ||
			resp.Topics[1].Partitions[0].ErrorCode != int16(cluster.UnknownTopicID) {
			t.Fatalf("generation %d: %+v, %v", commit.Generation, resp, err)
		}
		commit.Generation = -1
	}
	fetch := func(topics ...kmsg.OffsetFetchRequestGroupTopic) (got string) {
		req := kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g", MemberEpoch: -1, Topics: topics}}}
		resp, err := req.RequestWith(t.Context(), cl.Broker(1))
		s.Check(err)
		for _, t := range resp.Groups[0].Topics {
			got += fmt.Sprint(t.TopicID == made.ID, t.Partitions[0].Offset, t.Partitions[0].ErrorCode)
		}
		return got
	}
	all, none := fetch(), fetch(kmsg.OffsetFetchRequestGroupTopic{TopicID: unknown, Partitions: []int32{0}})
	if all != "true 7 0" || none != "false -1 100" {
		t.Errorf("all topics: %q; an unknown one: %q", all, none)
	}
	described, err := s.Admin().DescribeGroups(t.Context(), "g", "other")
	if err != nil || described["g"].Err != nil || !errors.Is(described["other"].Err, kerr.GroupIDNotFound) {
		t.Errorf("%+v, %v", described, err)
	}
}
