package classic

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// running is a group with one member, which leads and assigns both partitions of topic t to itself.
type running struct {
	*testing.T
	core   *group.Core
	now    group.Time
	log    []group.Event
	causes storedLoss
	// The member.
	id, instance, protocol string
	generation             int32
}

// twoPartitions is a view with topic t, unless that is deleted.
type twoPartitions struct {
	group.Topics
	isDeleted bool
}

var topicT = group.Topic{Name: "t", ID: cluster.TopicID{1}, Partitions: 2}

func (v twoPartitions) ByName(name string) (group.Topic, bool) {
	return topicT, name == "t" && !v.isDeleted
}

func (twoPartitions) Names() []string { return nil }

// storedLoss is a store that has lostEnd from a time on, unless that is 0.
type storedLoss struct{ at group.Time }

func (s *storedLoss) Last() (at, until group.Time) {
	if s.at == 0 {
		return 0, 0
	}
	return s.at, s.at + group.ReachMs
}

func (s *storedLoss) Of(tp cluster.TopicPartition) []group.Cause {
	at, until := s.Last()
	if lost, isLost := lostEnd.Ends[tp]; isLost {
		return []group.Cause{{At: at, Until: until, Stale: group.StaleBeyond(lost)}}
	}
	return nil
}

func (*storedLoss) IsRestoring(string) bool { return false }

func (r *running) loseEnd() {
	r.causes.at = r.now + 1
	r.ask(lostEnd)
}

// drainMs is the time for work in flight.
const drainMs = 60_000

const resetRebalanceMs = 300_000

var (
	application = group.Client{ID: "app", Host: "h"}
	lostEnd     = group.ResetPositions{Ends: map[cluster.TopicPartition]cluster.LostEnd{{Topic: "t"}: {End: 100, Epoch: 5}}}
)

func newRunning(t *testing.T, instance, protocol string) *running {
	r := &running{T: t, instance: instance, protocol: protocol}
	r.load()
	r.wantAssigned(0, 1)
	r.wantCommit(0, 150, cluster.None, 150)
	return r
}

// load starts another coordinator on the log.
func (r *running) load() {
	r.core = newRig(1e9, Config{MaxSessionTimeoutMs: 1e9, MaxSize: 10}).core
	r.core.SetTopics(twoPartitions{})
	r.core.SetCauses(&r.causes)
	for _, e := range r.log {
		r.ask(e)
	}
	r.ask(group.Loaded{})
}

// ask lets all appends succeed, and returns the last reply.
func (r *running) ask(ev group.Event) (result any) {
	for effects := r.core.Step(r.now, ev); len(effects) > 0; effects = effects[1:] {
		switch e := effects[0].(type) {
		case group.Append:
			for _, record := range e.Records {
				r.log = append(r.log, group.LoadRecord{Key: record.Key, Value: record.Value, Note: record.Note, Resets: record.Resets})
			}
			effects = append(effects, r.core.Step(r.now, group.Appended{Append: e.ID})...)
		case group.StartTimer:
			if e.At <= r.now {
				effects = append(effects, r.core.Step(r.now, group.TimerFired{Timer: e.Timer})...)
			}
		case group.Reply:
			result = e.Value
		}
	}
	return result
}

// rebalance joins with some owned partitions, and returns the assigned ones.
func (r *running) rebalance(owned ...int32) []int32 {
	r.Helper()
	subscription := kmsg.ConsumerMemberMetadata{Version: 1, Topics: []string{"t"},
		OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "t", Partitions: owned}}}
	joined := r.ask(group.Join{Group: "g", MemberID: r.id, InstanceID: r.instance, NewMemberID: fmt.Sprint("m", len(r.log)),
		ClientID: application.ID, ClientHost: "/" + application.Host, SessionTimeoutMs: 1e8, RebalanceTimeoutMs: resetRebalanceMs,
		ProtocolType: "consumer", Protocols: []group.Protocol{{Name: r.protocol, Metadata: subscription.AppendTo(nil)}},
	}).(group.JoinResult)
	r.id, r.generation = joined.MemberID, joined.Generation
	all := kmsg.ConsumerMemberAssignment{Version: 3, UserData: []byte("mine"),
		Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: []int32{0, 1}}}}
	synced := r.ask(group.Sync{Group: "g", MemberID: r.id, Generation: r.generation,
		Assignments: []group.Assignment{{MemberID: r.id, Data: all.AppendTo(nil)}}}).(group.SyncResult)
	var got kmsg.ConsumerMemberAssignment
	err := got.ReadFrom(synced.Assignment)
	if err != nil || joined.Err != cluster.None || got.Version != all.Version || !bytes.Equal(got.UserData, all.UserData) {
		r.Fatalf("the join gets %v, and the sync %+v: %v", joined.Err, synced, err)
	}
	if len(got.Topics) == 0 {
		return nil
	}
	return got.Topics[0].Partitions
}

func (r *running) wantAssigned(want ...int32) {
	r.Helper()
	if got := r.rebalance(); !slices.Equal(got, want) {
		r.Fatalf("the member gets the partitions %v, want %v", got, want)
	}
}

func (r *running) wantHeartbeat(want cluster.ErrorCode) {
	r.Helper()
	got := r.ask(group.Heartbeat{Group: "g", MemberID: r.id, Generation: r.generation}).(group.ErrorResult)
	if got.Err != want {
		r.Fatalf("the heartbeat gets %v, want %v", got.Err, want)
	}
}

func offsets(partition int32, offset int64) []group.CommitOffset {
	return []group.CommitOffset{{TopicPartition: cluster.TopicPartition{Topic: "t", Partition: partition}, TopicID: topicT.ID,
		Offset: offset, LeaderEpoch: -1, CommitTimestamp: -1, ExpireTimestamp: -1}}
}

func (r *running) fetch(by group.Client, partition int32) int64 {
	e := group.FetchOffsets{Group: "g", Client: by, Partitions: []cluster.TopicPartition{{Topic: "t", Partition: partition}}}
	return r.ask(e).(group.FetchOffsetsResult).Offsets[0].Offset
}

// want checks the code of a commit, and the offset that a tool sees afterwards.
func (r *running) want(e group.Commit, code cluster.ErrorCode, stored int64) {
	r.Helper()
	e.Group = "g"
	got := r.ask(e).(group.CommitResult).Errs[0]
	if now := r.fetch(group.Client{ID: "lag exporter", Host: "h"}, e.Offsets[0].Partition); got != code || now != stored {
		r.Fatalf("the commit of %d gets %v, and the offset is %d; want %v and %d", e.Offsets[0].Offset, got, now, code, stored)
	}
}

func (r *running) wantCommit(partition int32, offset int64, code cluster.ErrorCode, stored int64) {
	r.Helper()
	e := group.Commit{MemberID: r.id, Generation: r.generation, Client: application, Offsets: offsets(partition, offset)}
	r.want(e, code, stored)
}

func (r *running) resetLive(offset int64) {
	r.Helper()
	r.want(group.Commit{Generation: -1, Live: true, Offsets: offsets(0, offset)}, cluster.None, offset)
}

// follow takes the member through a reset of partition 0.
func (r *running) follow() {
	r.Helper()
	r.wantAssigned(1)
	r.wantHeartbeat(cluster.RebalanceInProgress)
	r.wantAssigned(0, 1)
	r.wantHeartbeat(cluster.None)
	r.fetch(application, 0)
}

func (r *running) status() group.ResetStatus {
	return r.ask(group.DescribeReset{Group: "g"}).(group.ResetStatus)
}

func TestACommitCountsAgainAfterTheRevocationAndAFetch(t *testing.T) {
	for name, reset := range map[string]func(*running){
		"live":     func(r *running) { r.resetLive(100) },
		"lost end": (*running).loseEnd,
	} {
		t.Run(name, func(t *testing.T) {
			r := newRunning(t, "", "range")
			reset(r)
			r.wantHeartbeat(cluster.RebalanceInProgress)
			r.fetch(application, 0) // too early
			r.wantCommit(0, 151, cluster.None, 100)
			r.wantCommit(1, 7, cluster.None, 7)
			r.wantAssigned(1)
			r.wantHeartbeat(cluster.RebalanceInProgress)
			if s := r.status(); len(s.Waiting) != 1 || s.Waiting[0].MemberID != r.id {
				t.Errorf("before the member has confirmed its proof: %+v", s)
			}
			r.wantAssigned(0, 1)
			r.wantCommit(0, 151, cluster.None, 100)
			if s := r.status(); len(s.Waiting) > 0 || !slices.Equal(s.Unfetched, []cluster.TopicPartition{{Topic: "t"}}) {
				t.Errorf("before the fetch: %+v", s)
			}
			r.fetch(application, 0)
			r.wantCommit(0, 99, cluster.None, 99)
			r.wantCommit(0, 151, cluster.None, 99) // work in flight
			r.now += drainMs
			r.wantCommit(0, 151, cluster.None, 151)
			if s := r.status(); len(s.Waiting)+len(s.Unfetched)+len(s.Removed) > 0 {
				t.Errorf("at the end: %+v", s)
			}
		})
	}
}

func TestOnlyAHeartbeatAndAJoinWithoutThePartitionAreProof(t *testing.T) {
	r := newRunning(t, "", "cooperative-sticky")
	r.resetLive(100)
	r.wantAssigned(1)
	r.wantAssigned(1) // no heartbeat has come between
	r.wantHeartbeat(cluster.RebalanceInProgress)
	if got := r.rebalance(0, 1); !slices.Equal(got, []int32{1}) {
		t.Fatalf("a member that still owns the partition gets %v", got)
	}
	r.wantHeartbeat(cluster.RebalanceInProgress)
	if got := r.rebalance(1); !slices.Equal(got, []int32{0, 1}) {
		t.Fatalf("a member that has given it up gets %v", got)
	}
}

func TestAResetOutlastsItsCoordinator(t *testing.T) {
	r := newRunning(t, "", "range")
	r.resetLive(100)
	r.now += 10 * resetRebalanceMs
	r.load()
	r.wantCommit(0, 151, cluster.None, 100)
	r.wantHeartbeat(cluster.RebalanceInProgress)
	r.wantAssigned(1)
	r.load()
	r.wantHeartbeat(cluster.RebalanceInProgress)
	r.follow()
	r.load() // it does not repeat a reset that has ended
	r.wantHeartbeat(cluster.None)
	r.wantCommit(0, 151, cluster.None, 100)
	r.now += drainMs
	r.wantCommit(0, 101, cluster.None, 101)
}

func TestTheFormerOffsetOnlyCountsIfItIsTheLastCommitOfTheWorkInFlight(t *testing.T) {
	for last, want := range map[int64]int64{150: 150, 151: 100, 120: 120} {
		r := newRunning(t, "", "range")
		r.resetLive(100)
		r.follow()
		r.wantCommit(0, 150, cluster.None, 100)
		r.ask(group.Commit{Group: "g", MemberID: r.id, Generation: r.generation, Offsets: offsets(0, last)})
		r.now += drainMs
		r.wantHeartbeat(cluster.None)
		if got := r.fetch(application, 0); got != want {
			t.Errorf("after a commit of %d the offset is %d, want %d", last, got, want)
		}
	}
}

func TestADiscardedFirstCommitLeavesASafeOffsetThatASavedOneReplaces(t *testing.T) {
	r := newRunning(t, "", "range")
	r.ask(group.ResetPositions{Restored: topicT})
	r.wantAssigned()
	r.wantHeartbeat(cluster.RebalanceInProgress)
	r.wantAssigned(0, 1)
	r.fetch(application, 1)
	r.wantCommit(1, 70, cluster.None, 0)
	saved := offsets(1, 31)
	saved[0].CommitTimestamp = 1000
	r.want(group.Commit{Generation: -1, Restored: true, Offsets: saved}, cluster.None, 31)
}

func TestAfterAResetForwardOnlyLowerCommitsAreDiscarded(t *testing.T) {
	r := newRunning(t, "", "range")
	r.resetLive(200)
	r.follow()
	r.wantCommit(0, 199, cluster.None, 200)
	r.wantCommit(0, 201, cluster.None, 201)
}

func TestNewMembersFollowAResetForADay(t *testing.T) {
	r := newRunning(t, "", "range")
	restart := func() {
		r.ask(group.Leave{Group: "g", Members: []group.MemberIdentity{{MemberID: r.id}}})
		r.id = ""
	}
	r.resetLive(100)
	r.follow()
	r.now += group.ReachMs
	r.load()
	restart()
	r.wantAssigned(1)
	r.load() // it must not leave the member without the partition
	r.wantHeartbeat(cluster.RebalanceInProgress)
	r.follow()
	r.now += drainMs
	restart()
	r.wantAssigned(0, 1)
}

func TestMembersThatTheCoordinatorHasLostFollowAReset(t *testing.T) {
	r := newRunning(t, "", "range")
	r.log, r.id = nil, ""
	r.load()
	r.loseEnd()
	r.now += group.ReachMs / 2
	r.load()
	late := group.Commit{Generation: -1, Client: application, Offsets: offsets(0, 150)}
	r.want(late, cluster.IllegalGeneration, -1)
	r.follow()
	r.wantCommit(0, 120, cluster.None, 120)
}

func TestCommitsWithoutMembershipAfterALostEnd(t *testing.T) {
	r := newRunning(t, "", "range")
	r.ask(group.Leave{Group: "g", Members: []group.MemberIdentity{{MemberID: r.id}}})
	r.loseEnd()
	commit := func(offset int64) group.Commit {
		return group.Commit{Generation: -1, Client: application, Offsets: offsets(0, offset)}
	}
	r.want(commit(150), cluster.IllegalGeneration, 100)
	r.want(commit(90), cluster.None, 90)
	ofNewRecord, byOperator, other := commit(101), commit(102), commit(103)
	ofNewRecord.Offsets[0].LeaderEpoch, byOperator.ByOperator, other.Client.ID = 5, true, "other"
	r.want(ofNewRecord, cluster.None, 101)
	r.fetch(other.Client, 1)
	r.want(other, cluster.IllegalGeneration, 101)
	r.fetch(other.Client, 0)
	r.now += group.ReachMs / 2
	r.load()
	r.want(other, cluster.None, 103)
	ofNewGroup := group.Commit{Group: "new", Generation: -1, Client: application, Offsets: offsets(0, 150)}
	r.ask(group.FetchOffsets{Group: "new", Client: application, All: true})
	r.ask(ofNewGroup)
	if got := r.ask(group.FetchOffsets{Group: "new", All: true}).(group.FetchOffsetsResult); len(got.Offsets) != 1 {
		t.Errorf("after a fetch that has found no offsets, a commit leaves %+v", got)
	}
	r.want(commit(150), cluster.IllegalGeneration, 103)
	r.want(byOperator, cluster.None, 102)
	r.want(commit(150), cluster.None, 150)
	r.loseEnd()
	r.want(other, cluster.IllegalGeneration, 100)
	r.now += group.ReachMs + 1
	r.want(other, cluster.None, 103)
}

func TestABlockedMemberIsRemovedAndFollowsWhenItReturns(t *testing.T) {
	for _, instance := range []string{"", "static"} {
		r := newRunning(t, instance, "range")
		r.resetLive(100)
		r.now += resetRebalanceMs
		r.ask(group.TimerFired{Timer: group.Timer{Kind: group.TimerJoin, Group: "g"}})
		if s := r.status(); len(s.Waiting) > 0 || len(s.Removed) != 1 || s.Removed[0].MemberID != r.id {
			t.Fatalf("after the rebalance timeout: %+v", s)
		}
		r.now += 30 * 60_000
		r.wantHeartbeat(cluster.UnknownMemberID)
		r.want(group.Commit{Generation: -1, Client: application, Offsets: offsets(0, 151)}, cluster.IllegalGeneration, 100)
		r.id = ""
		r.follow()
	}
}

func TestATransactionWithAnOutdatedOffsetMustAbort(t *testing.T) {
	r := newRunning(t, "", "range")
	r.resetLive(100)
	for _, generation := range []int32{r.generation, -1} {
		e := group.Commit{Generation: generation, Txn: &group.Producer{ID: 7}, Offsets: offsets(0, 151)}
		if generation >= 0 {
			e.MemberID = r.id
		}
		r.want(e, cluster.IllegalGeneration, 100)
	}
}

func TestAWithholdLastsUntilTheRestoreOrForItsTime(t *testing.T) {
	for _, restores := range []bool{true, false} {
		r := newRunning(t, "", "range")
		holding := func() []string { return r.ask(group.Withhold{Topic: "t"}).(group.WithholdResult).Holding }
		if got := holding(); !slices.Equal(got, []string{"g"}) {
			t.Fatalf("at first %v hold partitions", got)
		}
		r.wantCommit(0, 151, cluster.None, 151)
		r.wantAssigned()
		r.wantHeartbeat(cluster.None)
		if got := holding(); len(got) > 0 {
			t.Fatalf("after the heartbeat %v hold partitions", got)
		}
		r.now += group.WithholdMs - 1
		r.wantHeartbeat(cluster.None)
		if restores {
			r.ask(group.ResetPositions{Restored: topicT})
			r.wantCommit(0, 152, cluster.None, 151)
		} else {
			r.now++
		}
		r.wantHeartbeat(cluster.RebalanceInProgress)
		r.wantAssigned(0, 1)
	}
}

func TestKafkaStreamsIsRemovedInstead(t *testing.T) {
	r := newRunning(t, "", "stream")
	r.want(group.Commit{Generation: -1, Live: true, Offsets: offsets(0, 7)}, cluster.InconsistentGroupProtocol, 150)
	if got := r.ask(group.Withhold{Topic: "t"}).(group.WithholdResult).Holding; len(got) > 0 {
		t.Errorf("a restore waits for %v", got)
	}
	r.loseEnd()
	r.load()
	r.wantCommit(0, 151, cluster.UnknownMemberID, 100)
	r.id = ""
	r.wantAssigned(0, 1)
	r.wantCommit(0, 101, cluster.None, 101)
}

func TestAReaderWithoutAnOffsetGetsTheLogStartAtADeletion(t *testing.T) {
	wantSavedStart(t, newRunning(t, "", "range"))
}

// With the time of its restore, it would replace a real offset that is still in the trash.
func TestARestoredLogStartIsNoCommitAtTheNextDeletion(t *testing.T) {
	r, start := newRunning(t, "", "range"), offsets(1, 0)
	start[0].CommitTimestamp = group.NeverCommitted
	r.want(group.Commit{Generation: -1, Restored: true, Offsets: start}, cluster.None, 0)
	wantSavedStart(t, r)
}

// wantSavedStart deletes topic t, in whose partition 1 the group has not committed.
func wantSavedStart(t *testing.T, r *running) {
	t.Helper()
	deleted := group.PartitionsDeleted{TopicIDs: map[string]cluster.TopicID{"t": topicT.ID, "u": {2}},
		Partitions: []cluster.TopicPartition{{Topic: "t"}, {Topic: "t", Partition: 1}, {Topic: "u"}}}
	dropped := func(effects []group.Effect) (all []string) {
		for _, e := range effects {
			d, _ := e.(group.OffsetsDropped)
			for _, o := range d.Offsets {
				all = append(all, fmt.Sprint(o.TopicPartition, "@", o.Offset, " ", o.CommitTimestamp == group.NeverCommitted))
			}
		}
		slices.Sort(all)
		return all
	}
	r.ask(deleted)
	// The offsets were not saved, so the next coordinator finds them in the log.
	next := newRig(1e9, Config{MaxSize: 10}).core
	for _, e := range r.log {
		next.Step(0, e)
	}
	if got, want := dropped(next.Step(0, group.Loaded{})), []string{"t-0@150 false", "t-1@0 true"}; !slices.Equal(got, want) {
		t.Errorf("the saved offsets are %q, want %q", got, want)
	}
}

// nextTopic is a view in which another topic has the name t.
type nextTopic struct{ twoPartitions }

func (nextTopic) ByName(name string) (group.Topic, bool) {
	return group.Topic{Name: "t", ID: cluster.TopicID{9}, Partitions: 2}, name == "t"
}

func TestMembersGiveUpADeletedTopicAndBeginAtTheStartOfTheNext(t *testing.T) {
	r := newRunning(t, "", "cooperative-sticky")
	r.core.SetTopics(twoPartitions{isDeleted: true})
	r.ask(group.PartitionsDeleted{TopicIDs: map[string]cluster.TopicID{"t": topicT.ID},
		Partitions: []cluster.TopicPartition{{Topic: "t"}, {Topic: "t", Partition: 1}}})
	r.wantHeartbeat(cluster.RebalanceInProgress)
	r.wantAssigned()
	r.wantHeartbeat(cluster.RebalanceInProgress)
	r.wantAssigned()
	for range 3 { // it does not rebalance again and again
		r.now += drainMs
		r.wantHeartbeat(cluster.None)
	}
	r.core.SetTopics(nextTopic{})
	r.wantHeartbeat(cluster.RebalanceInProgress)
	r.wantAssigned(0, 1)
	if member, tool := r.fetch(application, 1), r.fetch(group.Client{ID: "lag exporter"}, 0); member != 0 || tool != -1 {
		t.Errorf("the member gets offset %d, and a tool %d", member, tool)
	}
	r.load()
	if got := r.status().FromStart; !slices.Equal(got, []cluster.TopicPartition{{Topic: "t", Partition: 1}}) {
		t.Errorf("the group reads %v from the start", got)
	}
}

func TestAResetInADeletedTopicLeavesNoOffsetOfItInTheNext(t *testing.T) {
	r := newRunning(t, "", "range")
	r.resetLive(100)
	r.follow()
	r.core.SetTopics(nextTopic{})
	r.ask(group.PartitionsDeleted{TopicIDs: map[string]cluster.TopicID{"t": topicT.ID},
		Partitions: []cluster.TopicPartition{{Topic: "t"}, {Topic: "t", Partition: 1}}})
	r.wantCommit(0, 151, cluster.None, 0) // the member commits as it gives up the partition
}

func TestATopicThatWasNeverDeletedHoldsUpNoMember(t *testing.T) {
	r := newRunning(t, "", "range")
	r.core.SetTopics(twoPartitions{isDeleted: true})
	if got := r.fetch(application, 1); got != -1 {
		t.Errorf("the member gets offset %d", got)
	}
	r.wantHeartbeat(cluster.None)
}
