package group

import (
	"slices"
	"testing"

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
