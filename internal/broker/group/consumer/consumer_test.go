package consumer

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
	"klamm/internal/broker/group/epochs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/fuzz"
	"klamm/internal/testkit/grouprig"
)

// story is a rig whose appends have their result at once. Topic t has four partitions.
type story struct {
	*rig
	log     []group.Record
	failure cluster.ErrorCode
	told    map[string]HeartbeatResult // the last epoch and assignment of each member
}

func newStory(t testing.TB, changes ...func(*Config)) *story {
	cfg := testConfig()
	for _, change := range changes {
		change(&cfg)
	}
	s := &story{rig: newRig(t, cfg), told: map[string]HeartbeatResult{}}
	s.OnAppend = func(a group.Append) {
		if s.failure == cluster.None {
			s.log = append(s.log, a.Records...)
		}
		s.Step(group.Appended{Append: a.ID, Err: s.failure})
	}
	s.View = s.View.With("t", 4)
	s.Load(nil)
	return s
}

func result[R any](s *story, r group.Request) (out R) {
	s.t.Helper()
	s.Ask(r, func(v any) { out = v.(R) })
	if len(s.Open) > 0 {
		s.t.Fatalf("%+v waits", r)
	}
	return out
}

func joining(id string, topics ...string) Heartbeat {
	return Heartbeat{Group: "g", MemberID: id, RebalanceTimeoutMs: rebalanceMs, Topics: topics, Owned: []assign.Partition{}}
}

// send returns the error, or the epoch and the partitions that the member has now.
func (s *story) send(e Heartbeat) string {
	s.t.Helper()
	r := result[HeartbeatResult](s, e)
	if r.Err.Code != cluster.None {
		return r.Err.Code.String()
	}
	if r.Assignment == nil {
		r.Assignment = s.told[e.MemberID].Assignment
	}
	s.told[e.MemberID] = r
	out := fmt.Sprint(r.Epoch, ":")
	for _, p := range r.Assignment {
		t, _ := s.View.ByID(p.Topic)
		out += fmt.Sprint(" ", cmp.Or(t.Name, "?"), p.Index)
	}
	return out
}

// beating returns the heartbeat of a member that owns what it was told.
func (s *story) beating(id string) Heartbeat {
	return Heartbeat{Group: "g", MemberID: id, Epoch: s.told[id].Epoch, RebalanceTimeoutMs: -1, Owned: slices.Clone(s.told[id].Assignment)}
}

func (s *story) want(e Heartbeat, want string) {
	s.t.Helper()
	if got := s.send(e); got != want {
		s.t.Fatalf("%s at epoch %d: %s, want %s", e.MemberID, e.Epoch, got, want)
	}
}

// wantRefusal also checks that nothing has changed.
func (s *story) wantRefusal(e Heartbeat, code cluster.ErrorCode) {
	s.t.Helper()
	before, records := fmt.Sprint(s.describe()), len(s.log)
	s.want(e, code.String())
	if after := fmt.Sprint(s.describe()); after != before || len(s.log) != records {
		s.t.Fatalf("%v has written %d records, and changed\n%s to\n%s", code, len(s.log)-records, before, after)
	}
}

func (s *story) describe() Description { return result[Description](s, Describe{Group: "g"}) }

func (s *story) wantGroup(want string) {
	s.t.Helper()
	got := ""
	for _, g := range result[group.ListResult](s, group.List{}).Groups {
		got += fmt.Sprint(g.Type, " ", g.State, " ", g.Members)
	}
	if got != want {
		s.t.Fatalf("the group is %q, want %q", got, want)
	}
}

// pair makes a stable group at epoch 3, in which a has had t0 and t1 since epoch 2.
func (s *story) pair() {
	s.t.Helper()
	s.want(joining("a", "t"), "2: t0 t1 t2 t3")
	s.want(joining("b", "t"), "3:")
	s.want(s.beating("a"), "2: t0 t1")
	s.want(s.beating("b"), "3:")
	s.wantGroup("consumer Reconciling 2")
	s.want(s.beating("a"), "3: t0 t1")
	s.want(s.beating("b"), "3: t2 t3")
	s.wantGroup("consumer Stable 2")
}

func commit(member string, epoch, partition int32) group.Commit {
	return group.Commit{Group: "g", MemberID: member, Generation: epoch, Offsets: []group.CommitOffset{
		{TopicPartition: cluster.TopicPartition{Topic: "t", Partition: partition}, Offset: 7, CommitTimestamp: -1, ExpireTimestamp: -1}}}
}

func TestAMemberThatWaitsIsToldToComeBackSoon(t *testing.T) {
	s := newStory(t, func(c *Config) { c.Settings = func(string) Settings { return Settings{sessionMs, 5000, 1000} } })
	s.want(joining("a", "t"), "2: t0 t1 t2 t3")
	s.want(joining("b", "t"), "2:")
	s.wantGroup("consumer Assigning 2")
	if a, b := s.told["a"].IntervalMs, s.told["b"].IntervalMs; a != 5000 || b != epochs.WaitingIntervalMs {
		t.Errorf("intervals of %d and %d ms", a, b)
	}
	s.Advance(1000)
	s.want(s.beating("a"), "2: t0 t1")
	s.want(s.beating("a"), "3: t0 t1")
	if s.want(s.beating("b"), "3: t2 t3"); s.told["b"].IntervalMs != 5000 {
		t.Errorf("a stable member has an interval of %d ms", s.told["b"].IntervalMs)
	}
}

func TestWrongHeartbeatsChangeNothing(t *testing.T) {
	s := newStory(t, func(c *Config) { c.MaxSize = 2 })
	s.pair()
	with := func(change func(*Heartbeat)) Heartbeat {
		e := s.beating("a")
		e.Topics = []string{"other"}
		change(&e)
		return e
	}
	s.wantRefusal(with(func(e *Heartbeat) { e.Epoch = 4 }), cluster.FencedMemberEpoch)
	s.wantRefusal(with(func(e *Heartbeat) { e.Epoch, e.Owned = 2, nil }), cluster.FencedMemberEpoch)
	s.wantRefusal(with(func(e *Heartbeat) { e.Epoch, e.Owned = 2, s.told["b"].Assignment }), cluster.FencedMemberEpoch)
	s.wantRefusal(with(func(e *Heartbeat) { e.MemberID = "c" }), cluster.UnknownMemberID)
	s.wantRefusal(with(func(e *Heartbeat) { e.MemberID, e.Epoch = "c", LeaveEpoch }), cluster.UnknownMemberID)
	s.wantRefusal(with(func(e *Heartbeat) { e.InstanceID = new("i") }), cluster.UnknownMemberID)
	s.wantRefusal(with(func(e *Heartbeat) { e.Regex = new("[") }), cluster.InvalidRegularExpression)
	s.wantRefusal(with(func(e *Heartbeat) {
		for i := range 70 { // the longest names that a request can have
			e.Topics = append(e.Topics, fmt.Sprintf("%032767d", i))
		}
	}), cluster.UnknownServerError)
	s.wantRefusal(joining("c", "t"), cluster.GroupMaxSizeReached)
	s.Core.SetRoom(func(group.Growth) bool { return false })
	s.wantRefusal(with(func(e *Heartbeat) { e.Topics = []string{"t", "more"} }), cluster.PolicyViolation)
	s.want(with(func(e *Heartbeat) { e.Epoch, e.Topics = 2, nil }), "3: t0 t1") // it has missed an answer
	s.want(joining("b", "t"), "3: t2 t3")                                       // it joins again
}

func TestMembersThatDoNotFollowAreRemoved(t *testing.T) {
	s := newStory(t)
	s.want(joining("a", "t"), "2: t0 t1 t2 t3")
	s.want(joining("b", "t"), "3:")
	silent := s.beating("a")
	silent.Owned = nil
	for range rebalanceMs / intervalMs {
		s.want(silent, "2: t0 t1")
		s.want(s.beating("b"), "3:")
		s.Advance(intervalMs)
	}
	s.want(silent, "UNKNOWN_MEMBER_ID")
	s.want(s.beating("b"), "4: t0 t1 t2 t3")
	s.Advance(sessionMs - 1)
	s.wantGroup("consumer Stable 1")
	s.Advance(1)
	s.wantGroup("consumer Empty 0")
}

func TestAStaticMemberReturnsToItsPartitions(t *testing.T) {
	s := newStory(t)
	static := func(e Heartbeat) Heartbeat {
		e.InstanceID = new("i")
		return e
	}
	s.want(static(joining("a", "t")), "2: t0 t1 t2 t3")
	s.wantRefusal(static(joining("next", "t")), cluster.UnreleasedInstanceID)
	pause := static(s.beating("a"))
	pause.Epoch = PauseEpoch
	s.send(pause)
	s.Load(s.log)
	s.want(static(joining("next", "t")), "2: t0 t1 t2 t3")
	late := static(s.beating("a"))
	late.Epoch = 2
	s.wantRefusal(late, cluster.FencedInstanceID)
	s.wantGroup("consumer Stable 1")
}

func TestOffsetsAreFencedByPartition(t *testing.T) {
	s := newStory(t)
	s.pair()
	inVersion6 := func(e group.Commit) group.Commit {
		e.ReportsUnknownGroup = true
		return e
	}
	inTxn := func(e group.Commit) group.Commit {
		e.Txn = &group.Producer{ID: 1}
		return e
	}
	for name, c := range map[string]struct {
		commit group.Commit
		want   cluster.ErrorCode
	}{
		"present epoch":                    {commit("a", 3, 1), cluster.None},
		"earlier epoch, kept partition":    {commit("a", 2, 1), cluster.None},
		"earlier epoch, lost partition":    {commit("a", 2, 2), cluster.StaleMemberEpoch},
		"before it got the partition":      {commit("b", 2, 2), cluster.StaleMemberEpoch},
		"later epoch":                      {commit("a", 4, 1), cluster.StaleMemberEpoch},
		"stranger":                         {commit("c", 3, 1), cluster.UnknownMemberID},
		"operator":                         {commit("", -1, 1), cluster.UnknownMemberID},
		"transaction, kept partition":      {inTxn(commit("a", 2, 1)), cluster.None},
		"transaction, lost partition":      {inTxn(commit("a", 2, 2)), cluster.IllegalGeneration},
		"the same in version 6":            {inVersion6(inTxn(commit("a", 2, 2))), cluster.StaleMemberEpoch},
		"transaction that names no member": {inTxn(commit("", -1, 0)), cluster.None},
	} {
		if got := result[group.CommitResult](s, c.commit).Errs[0]; got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
		fetch := group.FetchOffsets{Group: "g", MemberID: c.commit.MemberID, MemberEpoch: c.commit.Generation,
			Partitions: []cluster.TopicPartition{c.commit.Offsets[0].TopicPartition}}
		if got := result[group.FetchOffsetsResult](s, fetch).Err; got != c.want && c.commit.Txn == nil && fetch.MemberID != "" {
			t.Errorf("fetch, %s: %v, want %v", name, got, c.want)
		}
	}
}

// Kafka counts the retention from the commit, so a short stop costs the offsets of a quiet topic.
func TestOffsetsStayForTheRetentionAfterTheLastMember(t *testing.T) {
	s := newStory(t, func(c *Config) {
		c.Settings = func(string) Settings { return Settings{2 * grouprig.RetentionMs, 1, 0} }
	})
	s.want(joining("a", "t"), "2: t0 t1 t2 t3")
	result[group.CommitResult](s, commit("a", 2, 0))
	remove := group.DeleteOffsets{Group: "g", Partitions: []cluster.TopicPartition{{Topic: "t"}}}
	if got := result[group.DeleteOffsetsResult](s, remove); got.Errs[0] != cluster.GroupSubscribedToTopic {
		t.Errorf("deleting a subscribed offset: %v", got)
	}
	if got := result[group.ErrorResult](s, group.DeleteGroup{Group: "g"}); got.Err != cluster.NonEmptyGroup {
		t.Errorf("deleting the group: %v", got)
	}
	s.Advance(grouprig.RetentionMs + 1)
	s.Step(group.ExpireOffsets{})
	s.send(Heartbeat{Group: "g", MemberID: "a", Epoch: LeaveEpoch})
	s.Load(s.log)
	s.Advance(grouprig.RetentionMs - 1)
	s.Step(group.ExpireOffsets{})
	s.wantGroup("consumer Empty 0")
	s.Advance(1)
	s.Step(group.ExpireOffsets{})
	s.wantGroup("")
	last := map[string][]byte{}
	for _, r := range s.log {
		last[string(r.Key)] = r.Value
	}
	for key, value := range last {
		if value != nil {
			t.Errorf("%q has no tombstone", key)
		}
	}
}

func TestAPatternFollowsTopicsAtOnceWithTheRightsOfEachMember(t *testing.T) {
	s := newStory(t)
	secretAllowed := false
	as := func(e Heartbeat) Heartbeat {
		e.MayDescribe = func(topic string) bool { return e.MemberID == "a" || topic != "p-secret" || secretAllowed }
		if e.Epoch == JoinEpoch {
			e.Regex = new(`p-\w+`)
		}
		return e
	}
	s.View = s.View.With("p-secret", 2).With("not-p-x", 1).With("p-x.y", 1)
	s.want(as(joining("a")), "1: p-secret0 p-secret1")
	s.want(as(joining("b")), "2:")
	s.View = s.View.With("p-new", 1)
	s.want(as(s.beating("b")), "3: p-new0")
	s.want(as(s.beating("a")), "3: p-secret0 p-secret1")

	s.View = s.View.With("p-new", 0)
	if d := s.describe(); len(d.Members[1].Assigned)+len(d.Members[1].Target) > 0 {
		t.Errorf("a deleted topic is described: %+v", d)
	}
	s.want(as(s.beating("b")), "3:")
	s.want(as(s.beating("b")), "4:")

	secretAllowed, s.Now = true, s.Now+group.Time(s.cfg.RegexRefreshMs)
	s.want(as(s.beating("a")), "3: p-secret0")
	s.want(as(s.beating("a")), "5: p-secret0")
	s.want(as(s.beating("b")), "5: p-secret1")
}

func TestThePartitionsOfAPatternFollowThoseOfNames(t *testing.T) {
	s := newStory(t)
	s.View = s.View.With("u", 1)
	e := joining("a", "u")
	e.Regex = new("t")
	s.want(e, "2: u0")
	s.want(s.beating("a"), "2: t0 t1 t2 t3 u0")
}

func TestAMemberThatHasJustLeftMayJoinWithItsSubscriptionAlone(t *testing.T) {
	s := newStory(t)
	e := joining("a", "t")
	e.Assignor = new("range")
	s.send(e)
	s.send(Heartbeat{Group: "g", MemberID: "a", Epoch: LeaveEpoch})
	s.wantRefusal(Heartbeat{Group: "g", MemberID: "b", RebalanceTimeoutMs: -1, Topics: []string{"t"}}, cluster.InvalidRequest)
	s.want(Heartbeat{Group: "g", MemberID: "a", RebalanceTimeoutMs: -1, Topics: []string{"t"}}, "4: t0 t1 t2 t3")
	if got := s.describe().Assignor; got != "range" {
		t.Errorf("its assignor is %s", got)
	}
}

func TestALoadBeginsNoRebalance(t *testing.T) {
	s := newStory(t)
	s.pair()
	byPattern := joining("c")
	byPattern.Regex = new("u.*")
	s.View = s.View.With("u", 1)
	s.want(byPattern, "4: u0")
	s.want(s.beating("a"), "4: t0 t1")
	s.want(s.beating("b"), "4: t2 t3")
	s.Load(s.log)
	records := len(s.log)
	for _, id := range []string{"a", "b", "c"} {
		s.send(s.beating(id))
	}
	if len(s.log) != records {
		t.Errorf("%d records were written: %+v", len(s.log)-records, s.describe())
	}
}

// Release 0.5.0 gave the first member of a group epoch 1.
func TestAStoredGroupGoesOnFromEpochOne(t *testing.T) {
	s := newStory(t)
	s.send(joining("a", "t"))
	g := s.kind.find("g")
	m := g.Members["a"]
	g.epoch, g.assignmentEpoch, m.epoch = 1, 1, 1
	for i := range m.assigned {
		m.assigned[i].since = 1
	}
	s.Load(append(s.log, g.epochRecord(), g.assignmentRecord(), g.progressRecord(m)))
	e := s.beating("a")
	e.Epoch = 1
	s.want(e, "1: t0 t1 t2 t3")
	s.want(joining("b", "t"), "2:")
}

func TestATieOfAssignorsGoesToTheFirstOfTheBroker(t *testing.T) {
	s := newStory(t)
	for i, c := range []struct{ vote, want string }{{"range", "range"}, {"uniform", "uniform"}, {"range", "range"}} {
		e := joining(fmt.Sprint(i), "t")
		e.Assignor = &c.vote
		if s.send(e); s.describe().Assignor != c.want {
			t.Errorf("after vote %d: %+v", i, s.describe())
		}
	}
}

func TestMembersStayAliveWhileNothingCanBeStored(t *testing.T) {
	s := newStory(t)
	s.pair()
	s.failure = cluster.NotEnoughReplicas
	s.want(joining("c", "t"), "COORDINATOR_NOT_AVAILABLE")
	for range 3 * sessionMs / intervalMs {
		s.want(s.beating("a"), "COORDINATOR_NOT_AVAILABLE")
		s.want(s.beating("b"), "COORDINATOR_NOT_AVAILABLE")
		s.Advance(intervalMs)
	}
	s.failure = cluster.None
	s.Advance(intervalMs)
	s.Load(s.log)
	s.want(s.beating("a"), "5: t0 t1")
	s.wantGroup("consumer Reconciling 2")
}

func classicJoin(member string, topics ...string) group.Join {
	s := kmsg.ConsumerMemberMetadata{Topics: topics}
	return group.Join{Group: "g", MemberID: member, NewMemberID: "old", SessionTimeoutMs: 3000, RebalanceTimeoutMs: rebalanceMs,
		ProtocolType: "consumer", Protocols: []group.Protocol{{Name: "range", Metadata: s.AppendTo(nil)}}}
}

// classicGroup makes a stable classic group, whose member "old" has all of t.
func (s *story) classicGroup(join group.Join, userData []byte) {
	s.Ask(join, func(any) {})
	s.Advance(1)
	a := kmsg.ConsumerMemberAssignment{UserData: userData, Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: []int32{0, 1, 2, 3}}}}
	result[group.SyncResult](s, group.Sync{Group: "g", MemberID: "old", Generation: 1, Assignments: []group.Assignment{{MemberID: "old", Data: a.AppendTo(nil)}}})
	s.wantGroup("classic Stable 1")
}

func TestAGroupChangesItsProtocolWhileItRuns(t *testing.T) {
	s := newStory(t)
	s.classicGroup(classicJoin("", "t"), nil)
	s.want(joining("new", "t"), "2:")
	if got := result[group.CommitResult](s, commit("old", 1, 0)); got.Errs[0] != cluster.None {
		t.Errorf("the classic member cannot commit before it gives a partition up: %v", got)
	}
	if got := result[group.ErrorResult](s, group.Heartbeat{Group: "g", MemberID: "old", Generation: 1}); got.Err != cluster.RebalanceInProgress {
		t.Errorf("its heartbeat: %v", got)
	}
	if got := result[group.JoinResult](s, classicJoin("old", "t")); got.Generation != 2 || got.Leader != "" || got.ProtocolName != "range" {
		t.Errorf("its join: %+v", got)
	}
	var a kmsg.ConsumerMemberAssignment
	if err := a.ReadFrom(result[group.SyncResult](s, group.Sync{Group: "g", MemberID: "old", Generation: 2}).Assignment); err != nil || fmt.Sprint(a.Topics) != "[{t [0 1]}]" {
		t.Errorf("its assignment: %+v, %v", a, err)
	}
	s.want(s.beating("new"), "2: t2 t3")
	mixed := slices.Clone(s.log)

	s.send(Heartbeat{Group: "g", MemberID: "new", Epoch: LeaveEpoch})
	s.wantGroup("classic PreparingRebalance 1")
	s.Load(s.log)
	s.wantGroup("classic PreparingRebalance 1") // or nobody would read t2 and t3

	s.Load(mixed)
	s.Advance(3000) // a classic member keeps its own session timeout
	s.wantGroup("consumer Assigning 1")
}

func TestARefusedUpgradeSaysWhyAndChangesNothing(t *testing.T) {
	connect := classicJoin("", "t")
	connect.ProtocolType = "connect"
	for want, c := range map[string]struct {
		join     group.Join
		userData []byte
		upgrade  bool
	}{
		"migration.policy":  {classicJoin("", "t"), nil, false},
		"custom assignor":   {classicJoin("", "t"), []byte("x"), true},
		"embedded protocol": {connect, nil, true},
	} {
		s := newStory(t, func(cfg *Config) { cfg.Upgrade = c.upgrade })
		s.classicGroup(c.join, c.userData)
		s.wantRefusal(joining("new", "t"), cluster.GroupIDNotFound)
		if got := result[HeartbeatResult](s, joining("new", "t")).Err.Message; !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
		s.wantGroup("classic Stable 1")
	}
}

func TestWithoutMigrationOnlyKnownClassicMembersJoin(t *testing.T) {
	s := newStory(t)
	s.classicGroup(classicJoin("", "t"), nil)
	s.want(joining("new", "t"), "2:")
	s.cfg.Upgrade, s.cfg.Downgrade = false, false
	s.Load(s.log)
	for _, id := range []string{"", "stranger", "new"} {
		got := result[group.JoinResult](s, classicJoin(id, "t"))
		if got.Err != cluster.InconsistentGroupProtocol || got.MemberID != "" {
			t.Errorf("the join of %q: %+v", id, got)
		}
	}
	if got := result[group.JoinResult](s, classicJoin("old", "t")); got.Err != cluster.None {
		t.Errorf("the join of a member: %+v", got)
	}
}

func TestAClassicMemberThatOmitsItsInstanceIDStaysStatic(t *testing.T) {
	s := newStory(t)
	s.send(joining("new", "t"))
	e := classicJoin("", "t")
	e.InstanceID = "i"
	first := result[group.JoinResult](s, e)
	again := result[group.JoinResult](s, classicJoin(first.MemberID, "t"))
	if d := s.describe(); again.Err != cluster.None || again.Generation != first.Generation || d.Members[1].InstanceID != "i" {
		t.Errorf("after %+v and %+v: %+v", first, again, d)
	}
}

func TestAClassicMemberGetsItsIDBeforeItsSubscriptionCounts(t *testing.T) {
	s := newStory(t)
	s.pair()
	e := classicJoin("")
	e.Protocols[0].Metadata, e.RequireKnownMember = nil, true
	got := result[group.JoinResult](s, e)
	if got.Err != cluster.MemberIDRequired || got.MemberID != "old" {
		t.Errorf("the first join: %+v", got)
	}
	e.MemberID = got.MemberID
	if got := result[group.JoinResult](s, e); got.Err != cluster.InconsistentGroupProtocol {
		t.Errorf("the second join: %+v", got)
	}
	s.wantGroup("consumer Stable 2")
}

// If the cleaner works during a load, the records of one type can follow those of another without tombstones.
func TestTheLaterOfTwoGroupsInALogWins(t *testing.T) {
	old, modern := newStory(t), newStory(t)
	old.classicGroup(classicJoin("", "t"), nil)
	modern.pair()
	s := newStory(t)
	s.Load(slices.Concat(old.log, modern.log))
	s.wantGroup("consumer Stable 2")
	s.Load(slices.Concat(old.log, modern.log, modern.kind.find("g").Tombstones()))
	s.wantGroup("")
	s.Load(slices.Concat(modern.log, old.log))
	s.wantGroup("classic Stable 1")
	written := slices.Clone(s.log) // the tombstones of the other one, between those of the group and its record
	if n := len(written); written[0].Value != nil || !reflect.DeepEqual(written[n-1], old.log[len(old.log)-1]) {
		t.Fatalf("the load has written %v", written)
	}
	s.Load(slices.Concat(modern.log, written[:len(written)-1]))
	s.wantGroup("")
	s.Load(slices.Concat(modern.log, old.log, written))
	s.wantGroup("classic Stable 1")
}

// FuzzLoadRecord adds an arbitrary record to a log. The core must not panic, and must serve the group afterwards.
func FuzzLoadRecord(f *testing.F) {
	base := newStory(f)
	base.classicGroup(classicJoin("", "t"), nil)
	e := joining("new", "t")
	e.Regex = new("t.*")
	base.send(e)
	for _, r := range base.log {
		f.Add(r.Key, r.Value)
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		fuzz.LimitAllocations(t, fuzz.Small, len(key)+len(value))
		s := newStory(t)
		s.Checked = false // the record may contradict the others
		s.Load(append(slices.Clone(base.log), group.Record{Key: key, Value: value}))
		s.send(joining("third", "t"))
		s.Ask(classicJoin("old", "t"), func(any) {})
		s.describe()
		s.Advance(sessionMs)
		s.Load(s.log)
	})
}

// BenchmarkAJoinToALargeGroup measures all work until a group of 1,000 members and 10,000 partitions is stable with one
// more member. The step of the join is the longest for which another group of the coordinator's partition waits.
func BenchmarkAJoinToALargeGroup(b *testing.B) {
	s := newStory(b, func(c *Config) { c.Settings = func(string) Settings { return Settings{grouprig.RetentionMs, 5000, 0} } })
	s.Checked, s.OnAppend = false, func(a group.Append) { s.Step(group.Appended{Append: a.ID}) }
	var topics, members []string
	for i := range 100 {
		topics = append(topics, fmt.Sprint("topic-", i))
		s.View = s.View.With(topics[i], 100)
	}
	beat := func(e Heartbeat) (changed bool) {
		r := result[HeartbeatResult](s, e)
		if changed = r.Assignment != nil; !changed {
			r.Assignment = s.told[e.MemberID].Assignment
		}
		s.told[e.MemberID] = r
		return changed
	}
	settle := func() {
		for s.kind.find("g").state() != group.Stable {
			for _, id := range members {
				for beat(s.beating(id)) { // a client confirms an assignment at once
				}
			}
		}
	}
	for i := range 1000 {
		members = append(members, fmt.Sprint("member-", i))
		beat(joining(members[i], slices.Clone(topics)...))
	}
	settle()
	members = append(members, "next")
	for _, part := range []string{"join", "until stable"} {
		b.Run(part, func(b *testing.B) {
			for b.Loop() {
				if beat(joining("next", slices.Clone(topics)...)); part == "join" {
					b.StopTimer()
				}
				settle()
				b.StopTimer()
				beat(Heartbeat{Group: "g", MemberID: "next", Epoch: LeaveEpoch})
				beat(s.beating(members[0]))
				b.StartTimer()
			}
		})
	}
}
