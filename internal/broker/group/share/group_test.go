package share

import (
	"fmt"
	"strings"
	"testing"

	"klamm/internal/broker/group"
	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
)

var queue = Asked{Group: "queue"}

func beat(member string, epoch int32, topics ...string) Heartbeat {
	return Heartbeat{Asked: queue, MemberID: member, Epoch: epoch, Topics: topics}
}

func (w *world) want(what string, got, want any) {
	w.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		w.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// offsets returns the start offsets of all partitions of the group.
func (w *world) offsets() (out []string) {
	for _, o := range do[OffsetsResult](w, DescribeOffsets{Asked: queue, All: true}).Offsets {
		out = append(out, fmt.Sprintf("%s-%d:%d", o.Topic, o.Partition, o.StartOffset))
	}
	return out
}

func (w *world) alter(topic string, partition int32, offset int64) OffsetsResult {
	return do[OffsetsResult](w, AlterOffsets{queue, []StartOffset{{cluster.TopicPartition{Topic: topic, Partition: partition}, offset}}})
}

func TestTheAnswerToAJoinHasPartitions(t *testing.T) {
	w := newWorld(t)
	topic := w.newTopic("t", 2)
	r := do[HeartbeatResult](w, beat("a", 0, "t", "unknown"))
	w.want("join", r, HeartbeatResult{Epoch: 3, IntervalMs: intervalMs, Assignment: Assignment{{topic.ID, []int32{0, 1}}}})
	records := len(w.log)
	if r := do[HeartbeatResult](w, beat("a", 3)); r.Assignment != nil || len(w.log) != records {
		t.Errorf("a heartbeat without news gives %+v and %d records", r, len(w.log)-records)
	}
	topic.Partitions++
	w.setTopic(topic)
	w.want("after growing", do[HeartbeatResult](w, beat("a", 3)).Assignment, Assignment{{topic.ID, []int32{0, 1, 2}}})
	w.want("a later partition begins at its first record", w.offsets(), "[t-0:-1 t-1:-1 t-2:0]")
}

func TestAJoinDoesNotWaitLongForShareCoordinators(t *testing.T) {
	w := newWorld(t)
	w.newTopic("t", 1)
	var r HeartbeatResult
	w.ask(beat("a", 0, "t"), func(v any) { r = v.(HeartbeatResult) })
	w.storeAll()
	w.pass(holdMs)
	w.storeAll()
	w.want("join", r, HeartbeatResult{Epoch: 2, IntervalMs: eagerIntervalMs})
	w.settle()
	w.want("partitions", len(do[HeartbeatResult](w, beat("a", 2)).Assignment), 1)
}

func TestBadHeartbeatsChangeNothing(t *testing.T) {
	w := newWorld(t)
	w.newTopic("t", 1)
	for i := range w.maxSize {
		do[HeartbeatResult](w, beat(fmt.Sprint("m", i), 0, "t"))
	}
	before, records := stored(w.kind), len(w.log)
	blankRack, other := beat("m0", 3), beat("m0", 3)
	blankRack.Rack, other.Group = new(" "), "other"
	var many []string
	for i := range 5000 {
		many = append(many, fmt.Sprintf("%0249d", i))
	}
	for _, test := range []struct {
		e    Heartbeat
		want cluster.ErrorCode
	}{
		{beat("", 0, "t"), cluster.InvalidRequest}, {beat("m0", 0), cluster.InvalidRequest}, {beat("m0", -2), cluster.InvalidRequest},
		{blankRack, cluster.InvalidRequest}, {beat(strings.Repeat("m", 1<<15), 0, "t"), cluster.InvalidRequest},
		{other, cluster.GroupIDNotFound}, {beat("stranger", 2), cluster.UnknownMemberID}, {beat("stranger", -1), cluster.UnknownMemberID},
		{beat("m0", 99, "u"), cluster.FencedMemberEpoch}, {beat("m4", 4), cluster.FencedMemberEpoch},
		{beat("sixth", 0, "t"), cluster.GroupMaxSizeReached}, {beat("m0", 3, many...), cluster.UnknownServerError},
	} {
		w.want(fmt.Sprintf("%.80v", fmt.Sprint(test.e)), do[HeartbeatResult](w, test.e).Err.Code, test.want)
	}
	w.noRoom, other.Epoch, other.Topics = true, 0, []string{"t"}
	w.want("a new group without room", do[HeartbeatResult](w, other).Err.Code, cluster.PolicyViolation)
	w.want("more topics without room", do[HeartbeatResult](w, beat("m0", 3, "t", "u")).Err.Code, cluster.PolicyViolation)
	w.want("state", stored(w.kind), before)
	w.want("records", len(w.log), records)
}

func TestAMemberWhoseAnswersAreLostIsNotFenced(t *testing.T) {
	w := newWorld(t)
	w.newTopic("t", 6)
	epoch := do[HeartbeatResult](w, beat("a", 0, "t")).Epoch
	for i, partitions := range []int{3, 2} {
		do[HeartbeatResult](w, beat(fmt.Sprint("m", i), 0, "t"))
		do[HeartbeatResult](w, beat("a", epoch))
		w.want("repeated heartbeat", len(do[HeartbeatResult](w, beat("a", epoch)).Assignment.partitions()), partitions)
	}
}

func TestAShareGroupTakesANameThatOnlyHasOffsets(t *testing.T) {
	w := newWorld(t)
	w.newTopic("t", 1)
	commit := group.Commit{Group: queue.Group, Generation: -1, Offsets: []group.CommitOffset{{TopicPartition: cluster.TopicPartition{Topic: "t"}, Offset: 5, ExpireTimestamp: -1}}}
	do[group.CommitResult](w, commit)
	w.want("an operator", w.alter("t", 0, 1).Err.Code, cluster.GroupIDNotFound)
	w.want("join", do[HeartbeatResult](w, beat("a", 0, "t")).Err.Code, cluster.None)
	w.load()
	w.want("the offset stays", do[group.FetchOffsetsResult](w, group.FetchOffsets{Group: queue.Group, All: true}).Offsets[0].Offset, 5)
	w.want("commit", do[group.CommitResult](w, commit).Errs, []cluster.ErrorCode{cluster.GroupIDNotFound})
	join := group.Join{Group: queue.Group, NewMemberID: "x", SessionTimeoutMs: 100, ProtocolType: "consumer", Protocols: []group.Protocol{{Name: "range"}}}
	w.want("a classic member", do[group.JoinResult](w, join).Err, cluster.InconsistentGroupProtocol)
	join.Group = "classic"
	w.ask(join, func(any) {})
	e := beat("a", 0, "t")
	e.Group = join.Group
	w.want("the name of a classic group", do[HeartbeatResult](w, e).Err.Code, cluster.GroupIDNotFound)
}

func TestATopicKeepsItsStateInTheTrash(t *testing.T) {
	w := newWorld(t)
	topic := w.newTopic("t", 2)
	w.alter("t", 1, 40)
	w.want("before the join", w.offsets(), "[t-1:40]")
	epoch := do[HeartbeatResult](w, beat("a", 0, "t")).Epoch
	w.removeTopic("t")
	w.want("described partitions", do[Description](w, Describe{queue}).Members[0].Assignment, "[]")
	r := do[HeartbeatResult](w, beat("a", epoch))
	if r.Assignment == nil || len(r.Assignment) > 0 || w.offsets() != nil {
		t.Errorf("a deleted topic leaves %+v and %v", r, w.offsets())
	}
	w.load()
	w.setTopic(topic)
	w.want("restored partitions", len(do[HeartbeatResult](w, beat("a", r.Epoch)).Assignment.partitions()), 2)
	w.want("restored offsets", w.offsets(), "[t-0:-1 t-1:40]")
	do[HeartbeatResult](w, beat("a", leaveEpoch))
	w.removeTopic("t")
	do[group.ErrorResult](w, group.DeleteGroup{Group: queue.Group})
	w.want("states after the deletion of the group", w.state.Len(), 0)
}

func TestLostStateIsInitializedAgainWhenTheGroupRestarts(t *testing.T) {
	w := newWorld(t)
	w.newTopic("t", 2)
	do[HeartbeatResult](w, beat("a", 0, "t"))
	w.state = state.New()
	do[HeartbeatResult](w, beat("a", leaveEpoch))
	do[HeartbeatResult](w, beat("b", 0, "t"))
	w.want("states", w.state.Len(), 2)
}

func TestOffsetsOnlyChangeWithoutMembers(t *testing.T) {
	w := newWorld(t)
	w.newTopic("t", 2)
	w.newTopic("u", 1)
	w.want("an unknown partition", w.alter("t", 2, 1).Offsets[0].Err.Code, cluster.UnknownTopicOrPartition)
	w.want("a negative offset", w.alter("t", 0, -1).Offsets[0].Err.Code, cluster.InvalidRequest)
	w.want("an unknown group", do[OffsetsResult](w, DeleteOffsets{queue, []string{"t"}}).Err.Code, cluster.GroupIDNotFound)
	do[HeartbeatResult](w, beat("a", 0, "t"))
	w.want("alter", w.alter("t", 0, 5).Err.Code, cluster.NonEmptyGroup)
	w.want("delete offsets", do[OffsetsResult](w, DeleteOffsets{queue, []string{"t"}}).Err.Code, cluster.NonEmptyGroup)
	w.want("delete", do[group.ErrorResult](w, group.DeleteGroup{Group: queue.Group}).Err, cluster.NonEmptyGroup)
	w.pass(sessionMs)
	w.step(group.ExpireOffsets{})
	w.alter("t", 0, 9)
	w.alter("t", 0, 5)
	w.want("offsets", w.offsets(), "[t-0:5 t-1:-1]")

	var answers []string
	w.ask(DeleteOffsets{queue, []string{"t", "u"}}, func(v any) {
		for _, o := range v.(OffsetsResult).Offsets {
			answers = append(answers, o.Err.Code.String())
		}
	})
	w.ask(beat("b", 0, "t"), func(v any) { answers = append(answers, fmt.Sprint(len(v.(HeartbeatResult).Assignment))) })
	w.settle()
	w.want("a join waits for the deletion", answers, "[NONE UNKNOWN_TOPIC_OR_PARTITION 1]")
	w.want("offsets", w.offsets(), "[t-0:-1 t-1:-1]")
}

func TestAGroupForgetsMostDeletedTopics(t *testing.T) {
	w := newWorld(t)
	for range goneTopicsMax + 20 {
		w.newTopic("t", 1)
		do[HeartbeatResult](w, beat("a", 0, "t"))
	}
	w.want("topics", len(w.kind.find(queue.Group).topics), goneTopicsMax+1)
}

func TestDamagedRecordsAreSkipped(t *testing.T) {
	w := newWorld(t)
	w.newTopic("t", 2)
	do[HeartbeatResult](w, beat("a", 0, "t"))
	log := w.log
	for _, r := range w.log {
		for n := range len(r.Value) - 12 { // the time and the tags at the end are not read
			log = append(log, group.Record{Key: r.Key, Value: r.Value[:n:n]}, group.Record{Key: r.Key[:min(n+2, len(r.Key)-1)], Value: r.Value})
		}
	}
	_, k, _ := w.loaded(log)
	w.want("state", stored(k), stored(w.kind))
}

func TestACoordinatorThatEndsAnswersAResetThatWaitsForTheShareCoordinators(t *testing.T) {
	w := newWorld(t)
	standIn := w.newTopic("t", 1)
	do[HeartbeatResult](w, beat("a", 0, "t"))
	var result group.ResetResult
	w.ask(group.ResetPositions{Restored: w.newTopic("t", 2), StandIn: standIn.ID}, func(v any) { result = v.(group.ResetResult) })
	w.storeAll()
	w.load()
	w.want("the reset", result.Err, cluster.NotCoordinator)
}
