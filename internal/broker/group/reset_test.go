package group

import (
	"slices"
	"testing"

	"klamm/internal/protocol/cluster"
)

// settle passes a request to the core, lets all appends succeed, and returns the result.
func settle(c *Core, now Time, ev Event) (result any) {
	for effects := c.Step(now, ev); len(effects) > 0; effects = effects[1:] {
		switch e := effects[0].(type) {
		case Append:
			effects = append(effects, c.Step(now, Appended{Append: e.ID})...)
		case Reply:
			result = e.Value
		}
	}
	return result
}

func TestAResetWaitsForATransactionWithAnOffsetBeyondTheEnd(t *testing.T) {
	c, tp := New(Config{}), cluster.TopicPartition{Topic: "t"}
	c.Step(0, Loaded{})
	commit := func(group string, id cluster.TopicID, offset int64, txn *Producer) {
		settle(c, 0, Commit{Group: group, Generation: -1, Txn: txn, Offsets: []CommitOffset{
			{TopicPartition: tp, TopicID: id, Offset: offset, LeaderEpoch: 3, CommitTimestamp: -1, ExpireTimestamp: -1}}})
	}
	commit("ahead", cluster.TopicID{1}, 150, &Producer{ID: 7})
	commit("at the end", cluster.TopicID{1}, 100, nil)
	commit("of another topic", cluster.TopicID{2}, 150, nil)
	reset := ResetPositions{Ends: map[cluster.TopicPartition]cluster.LostEnd{tp: {TopicID: cluster.TopicID{1}, End: 100}}}
	if got := c.Step(0, reset)[0].(Reply).Value.(ResetResult); got.Err != cluster.UnstableOffsetCommit {
		t.Fatalf("during the transaction: %+v", got)
	}
	c.Step(0, TxnEnded{ProducerID: 7, Commit: true})
	got, now := settle(c, 0, reset).(ResetResult), c.groups["ahead"].offsets.of(tp)
	if !slices.Equal(got.Lowered, []LoweredOffset{{"ahead", tp, 150, 100}}) || now.offset != 100 || now.leaderEpoch != -1 {
		t.Errorf("after it: %+v, and the offset is %+v", got, now)
	}
}
