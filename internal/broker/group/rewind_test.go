package group

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

func TestARewindWaitsForATransactionWithAnOffsetBeyondTheEnd(t *testing.T) {
	c, tp := New(Config{}), cluster.TopicPartition{Topic: "t"}
	c.Step(0, Loaded{})
	stored := func(ev Event) any {
		return c.Step(0, Appended{Append: c.Step(0, ev)[0].(Append).ID})[0].(Reply).Value
	}
	commit := func(group string, id cluster.TopicID, offset int64, txn *Producer) {
		stored(Commit{Group: group, Generation: -1, Txn: txn, Offsets: []CommitOffset{
			{TopicPartition: tp, TopicID: id, Offset: offset, LeaderEpoch: 3, CommitTimestamp: -1, ExpireTimestamp: -1}}})
	}
	commit("ahead", cluster.TopicID{1}, 150, &Producer{ID: 7})
	commit("at the end", cluster.TopicID{1}, 100, nil)
	commit("of another topic", cluster.TopicID{2}, 150, nil)
	rewind := Rewind{Ends: map[cluster.TopicPartition]cluster.LostEnd{tp: {TopicID: cluster.TopicID{1}, End: 100}}}
	if got := c.Step(0, rewind)[0].(Reply).Value.(RewindResult); got.Err != cluster.UnstableOffsetCommit {
		t.Fatalf("during the transaction: %+v", got)
	}
	c.Step(0, TxnEnded{ProducerID: 7, Commit: true})
	got, now := stored(rewind).(RewindResult), c.groups["ahead"].offsets[tp]
	if !slices.Equal(got.Lowered, []LoweredOffset{{"ahead", tp, 150, 100}}) || now.offset != 100 || now.leaderEpoch != -1 {
		t.Errorf("after it: %+v, and the offset is %+v", got, now)
	}
}

func TestANewMemberCannotBringPartitionsAlongForAMinute(t *testing.T) {
	for _, event := range []Event{
		Rewind{Ends: map[cluster.TopicPartition]cluster.LostEnd{{Topic: "t"}: {}}},
		Rejoin{Topic: Topic{Name: "t", ID: cluster.TopicID{1}}},
	} {
		c := New(Config{})
		c.Step(0, Loaded{})
		c.Step(0, event)
		for _, test := range []struct {
			at            Time
			member, topic string
			owned         []int32
			refused       bool
		}{
			{1, "", "t", []int32{0}, true},
			{1, "", "t", nil, false},
			{1, "", "other", []int32{0}, false},
			{1, "known", "t", []int32{0}, false},
			{rejoiningMs, "", "t", []int32{0}, false},
		} {
			subscription := kmsg.ConsumerMemberMetadata{Version: 1, Topics: []string{"t"},
				OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: test.topic, Partitions: test.owned}}}
			join := Join{Group: "g", MemberID: test.member, ProtocolType: ConsumerProtocol,
				Protocols: []Protocol{{Metadata: subscription.AppendTo(nil)}}}
			code := c.Step(test.at, join)[0].(Reply).Value.(JoinResult).Err
			if (code == cluster.IllegalGeneration) != test.refused {
				t.Errorf("after a %T, %+v gets %v", event, test, code)
			}
		}
	}
}
