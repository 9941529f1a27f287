package streams

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/codec"
	"klamm/internal/broker/group/epochs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/fuzz"
)

func TestATaskMovesAfterItsRevocationAndAStandbyTakesOver(t *testing.T) {
	s := newStory(t)
	s.settings.Standbys = 1
	s.want(s.joining("a"), "2: 0 1 2 3")
	s.want(s.joining("b"), "3: (0) (1)")
	s.want(s.beating("a"), "2: 0 1")
	s.want(s.beating("b"), "3: (0) (1)")
	s.wantCode("while it revokes", s.commit("a", 2, 3, nil), cluster.None)
	s.want(s.beating("a"), "3: 0 1 (2) (3)")
	s.want(s.beating("b"), "3: 2 3 (0) (1)")
	s.wantCode("an earlier epoch, a kept task", s.commit("a", 2, 1, nil), cluster.None)
	s.wantCode("an earlier epoch, a standby", s.commit("a", 2, 3, nil), cluster.StaleMemberEpoch)
	s.wantCode("the same in a transaction", s.commit("a", 2, 3, &group.Producer{ID: 1}), cluster.IllegalGeneration)
	s.send(leaving("a"))
	s.want(s.beating("b"), "4: 0 1 2 3")
}

func TestTheFirstAssignmentWaitsForMoreMembers(t *testing.T) {
	s := newStory(t)
	s.settings.InitialDelayMs = 3000
	s.want(s.joining("a"), "1: !5")
	s.want(s.joining("b"), "1: !5")
	if got := s.told["b"].IntervalMs; got != epochs.WaitingIntervalMs {
		t.Errorf("a member that waits asks again after %d ms", got)
	}
	s.Advance(3000)
	s.want(s.beating("a"), "3: 0 2")
	s.want(s.beating("b"), "3: 1 3")
}

func TestAMemberThatHasMissedItsTasksGetsThemAgain(t *testing.T) {
	s := newStory(t)
	s.send(s.joining("a"))
	s.want(s.joining("b"), "3:")
	s.send(s.beating("a"))
	s.send(s.beating("a"))
	lost := s.beating("b")
	result[HeartbeatResult](s, lost) // the epoch stays
	s.want(lost, "3: 2 3")
}

func TestAStaticMemberKeepsItsTasksUnlessItsProcessHasThem(t *testing.T) {
	s := newStory(t)
	s.settings.Standbys = 1
	static := func(e Heartbeat) Heartbeat { e.InstanceID = new("i"); return e }
	pause := func(id string) { s.send(static(Heartbeat{Group: "g", MemberID: id, Epoch: epochs.Pause})) }
	s.send(static(s.joining("a1")))
	s.send(s.joining("b"))
	s.settle("a1", "b")
	s.wantRefusal(static(s.joining("a2")), cluster.UnreleasedInstanceID)
	pause("a1")
	s.want(static(s.joining("a2")), "3: 0 1 (2) (3)")
	s.wantRefusal(static(s.beating("a1")), cluster.FencedInstanceID)
	pause("a2")
	s.want(static(s.joining("b2")), "4:") // b has all directories of that process
	s.settle("b2", "b")
}

func TestAnotherTopologyNeedsAGroupWithoutRunningMembers(t *testing.T) {
	s := newStory(t)
	s.View = s.View.With("u", 4)
	joined := func(sources []string, together []int16, epoch int32) func() *Topology {
		return func() *Topology {
			return &Topology{epoch, []Subtopology{{ID: "0", Sources: sources, Copartitions: []Copartition{{Sources: together}}}}}
		}
	}
	s.topology = joined([]string{"t", "u", "log"}, []int16{0, 1}, 1)
	s.want(s.joining("a"), "2: 0 1 2 3")
	s.topology = joined([]string{"log", "u", "t"}, []int16{1, 2}, 1)
	s.want(s.joining("b"), "3:")
	s.topology = joined([]string{"log", "u", "t"}, []int16{0, 1}, 1)
	s.wantRefusal(s.joining("c"), cluster.InvalidRequest)
	s.topology = counting
	s.want(s.joining("c"), "4: !0")
	s.wantCode("commit", s.commit("a", 2, 0, nil), cluster.None)
	for _, id := range []string{"a", "b", "c"} {
		s.send(leaving(id))
	}
	s.want(s.joining("d"), "8: 0 1 2 3")
	s.Load(s.log)
	if got := s.describe().Topology; !slices.Equal(got.Topics(), []string{"log", "t"}) {
		t.Errorf("the topology is %+v", got)
	}
}

func TestAShutdownReachesAllMembersUntilNoneRuns(t *testing.T) {
	s := newStory(t)
	s.send(s.joining("a"))
	join := s.joining("b")
	join.InstanceID = new("i")
	s.send(join)
	s.settle("a", "b")
	leave := leaving("a")
	leave.Shutdown = true
	s.send(leave)
	s.want(s.beating("b"), "4: 0 1 2 3 !4")
	s.send(Heartbeat{Group: "g", MemberID: "b", InstanceID: new("i"), Epoch: epochs.Pause})
	join.MemberID = "b2"
	s.want(join, "4: 0 1 2 3")
}

func TestEndpointsAreSentWhenTheyChangeAndByANewCoordinator(t *testing.T) {
	s := newStory(t)
	s.settings.Standbys = 1
	s.View = s.View.With("small", 1)
	s.topology = func() *Topology {
		all := counting()
		all.Subtopologies[0].Sources = []string{"t", "small"}
		return all
	}
	for _, id := range []string{"a1", "a2", "b"} {
		join := s.joining(id)
		join.Endpoint = &Endpoint{id[:1], 80}
		s.send(join)
	}
	s.settle("a1", "a2", "b")
	endpoints := func() string { s.send(s.beating("b")); return fmt.Sprint(s.told["b"].Endpoints) }
	if got := endpoints(); got != "[]" {
		t.Errorf("unchanged: %s", got)
	}
	s.Load(s.log)
	const want = "[{{a 80} [{small [0]} {t [0 1 2]}] [{t [3]}]} {{b 80} [{t [3]}] [{small [0]} {t [0 1 2]}]}]"
	if got := endpoints(); got != want {
		t.Errorf("after a load: %s, want %s", got, want)
	}
	s.deleteTopic("small")
	if got := endpoints(); got != "[{{a 80} [] []} {{b 80} [] []}]" {
		t.Errorf("without a source: %s", got)
	}
}

func TestOneHeartbeatAtATimeCreatesTheInternalTopics(t *testing.T) {
	s := newStory(t)
	s.deleteTopic("log")
	s.want(s.joining("a"), "2: !3")
	errand := s.told["a"].Errand
	if fmt.Sprint(errand.Create) != "[{log 4 0 []}]" {
		t.Fatalf("%+v", errand)
	}
	result[group.ErrorResult](s, Report{Group: "g", Errand: errand, Failure: "no"})
	s.want(s.joining("b"), "3: !3")
	if r := s.told["b"]; r.Errand != nil || r.Statuses[0].Detail != "Internal topics are missing: log; no" || r.IntervalMs != intervalMs {
		t.Errorf("after a refusal: %+v", r)
	}
	s.Advance(2 * intervalMs)
	s.send(s.beating("b"))
	if s.told["b"].Errand == nil {
		t.Error("there is no second attempt")
	}
	s.View = s.View.With("log", 4)
	s.settle("a", "b")
}

// look answers the errand of a member's last heartbeat.
func (s *story) look(member string, inTrash ...string) {
	s.t.Helper()
	errand := s.told[member].Errand
	if errand == nil || errand.LookFor == nil || len(errand.Create) > 0 {
		s.t.Fatalf("the errand is %+v", errand)
	}
	result[group.ErrorResult](s, Report{Group: "g", Errand: errand, InTrash: inTrash})
}

func TestARunningGroupWaitsForTheUndoOfItsTopics(t *testing.T) {
	for _, name := range []string{"t", "log"} {
		s := newStory(t)
		s.send(s.joining("a"))
		deleted := s.deleteTopic(name)
		s.want(s.beating("a"), "2: !5")
		s.look("a", name)
		s.want(s.beating("a"), "3: !5")
		if d := s.describe(); d.State != group.NotReady || !strings.Contains(d.Statuses[0].Detail, "klamm undo") || d.InTrash[0] != name {
			t.Errorf("%s: %+v", name, d)
		}
		s.View = s.View.With(name, 1) // auto-created
		s.want(s.beating("a"), "4: !5")
		s.look("a", name)
		s.send(leaving("a")) // as a fenced thread does
		s.wantCode("a commit keeps the group", s.commit("", -1, 0, nil), cluster.None)
		s.want(s.joining("a"), "6: !5")
		s.Load(s.log)
		s.want(s.beating("a"), "6: !5")
		s.look("a", name)
		s.View = s.View.Restored(deleted)
		s.want(s.beating("a"), "7: !5") // this coordinator does not know the id
		s.look("a")
		s.want(s.beating("a"), "8: 0 1 2 3")
	}
}

func TestTheWaitEndsWithAPurgeOrANewStart(t *testing.T) {
	for name, status := range map[string]string{"t": "!1", "log": "!3"} {
		s := newStory(t)
		s.send(s.joining("a"))
		s.deleteTopic(name)
		s.send(s.beating("a"))
		s.look("a")
		s.want(s.beating("a"), "3: "+status)

		s = newStory(t)
		s.send(s.joining("a"))
		s.deleteTopic(name)
		s.send(leaving("a"))
		s.want(s.joining("b"), "4: "+status)
	}
}

func TestATransactionWithOffsetsOfAnAutoCreatedTopicMustAbort(t *testing.T) {
	s := newStory(t)
	s.send(s.joining("a"))
	s.deleteTopic("t")
	s.View = s.View.With("t", 4)
	s.wantCode("commit", s.commit("a", 2, 0, &group.Producer{ID: 1}), cluster.IllegalGeneration)
}

func TestADeletionThatTheLogLacksOnlyResetsAGroupWithoutOffsets(t *testing.T) {
	for _, hasCommitted := range []bool{false, true} {
		s := newStory(t)
		s.send(s.joining("a"))
		if hasCommitted {
			s.commit("a", 2, 0, nil)
		}
		s.Load(s.log)
		records := len(s.log)
		present, _ := s.View.ByName("t")
		s.Step(group.DeletionsFound{Topics: map[string]cluster.TopicDeletion{"t": {ID: present.ID}}})
		if len(s.log) > records {
			t.Errorf("a deletion that is still to arrive has begun a reset: %v", s.log[records:])
		}
		found := group.DeletionsFound{Topics: map[string]cluster.TopicDeletion{"t": {ID: cluster.TopicID{0xff}}}}
		s.Step(found)
		s.Step(found)
		wantResets, wantCode := 1, cluster.IllegalGeneration
		if hasCommitted {
			wantResets, wantCode = 0, cluster.None
		}
		if got := len(s.log) - records; got != wantResets {
			t.Errorf("%d resets, want %d", got, wantResets)
		}
		s.wantCode("the old position", s.commit("a", 2, 1, &group.Producer{ID: 1}), wantCode)
	}
}

func TestAResetTakesTheActiveTaskOfItsPartition(t *testing.T) {
	s := newStory(t)
	s.send(s.joining("a"))
	o := group.CommitOffset{TopicPartition: cluster.TopicPartition{Topic: "t", Partition: 1}, Offset: 5, ExpireTimestamp: -1}
	s.wantCode("reset", result[group.CommitResult](s, group.Commit{Group: "g", Generation: -1, Live: true,
		Offsets: []group.CommitOffset{o}}).Errs[0], cluster.None)
	s.want(s.beating("a"), "2: 0 2 3")
	s.wantCode("the old position", s.commit("a", 2, 1, &group.Producer{ID: 1}), cluster.IllegalGeneration)
	s.want(s.beating("a"), "2: 0 2 3")
	s.want(s.beating("a"), "2: 0 1 2 3")
}

func TestTopologiesAndTasksNeedMemory(t *testing.T) {
	s := newStory(t)
	full := map[group.Growth]bool{group.NewMember: true, group.LargerMember: true}
	s.Core.SetRoom(func(g group.Growth) bool { return !full[g] })
	s.topology = func() *Topology {
		all := counting()
		all.Subtopologies[0].Changelogs[0].Settings = []KeyValue{{"large", strings.Repeat("x", 100_000)}}
		return all
	}
	s.wantRefusal(s.joining("a"), cluster.PolicyViolation)
	full[group.NewMember] = false
	s.want(s.joining("a"), "1: !5")
	full[group.LargerMember] = false
	s.want(s.beating("a"), "2: 0 1 2 3")
	s.wantCode("commit", s.commit("a", 2, 0, nil), cluster.None)
	s.send(leaving("a"))
	if size := s.Core.Size(); size.Members != 0 || size.Offsets < 100_000 {
		t.Errorf("the empty group counts as %+v", size)
	}
}

// joinClassic joins as an application with the classic protocol does.
func (s *story) joinClassic() (code cluster.ErrorCode) {
	s.Ask(group.Join{Group: "g", NewMemberID: "old", SessionTimeoutMs: sessionMs, RebalanceTimeoutMs: rebalanceMs,
		ProtocolType: "consumer", Protocols: []group.Protocol{{Name: "stream"}}}, func(v any) { code = v.(group.JoinResult).Err })
	s.Advance(1)
	return code
}

func TestAnEmptyGroupChangesItsProtocol(t *testing.T) {
	s := newStory(t)
	s.send(s.joining("a"))
	s.wantCode("commit", s.commit("a", 2, 0, nil), cluster.None)
	s.wantCode("a classic join", s.joinClassic(), cluster.InconsistentGroupProtocol)
	s.send(leaving("a"))
	s.wantCode("into the empty group", s.joinClassic(), cluster.None)
	s.wantRefusal(s.joining("b"), cluster.GroupIDNotFound)
	s.Advance(2 * sessionMs)
	s.want(s.joining("b"), "2: 0 1 2 3")
	s.Load(s.log)
	if got := result[group.FetchOffsetsResult](s, group.FetchOffsets{Group: "g", All: true}).Offsets; len(got) != 1 {
		t.Errorf("the offsets are %+v", got)
	}
}

// klamm 0.5.0 has skipped the records of a group that came from Kafka, and has used its id for a classic one.
func TestRecordsThatAnEarlierReleaseHasSkippedDoNotReturn(t *testing.T) {
	fromKafka, later := newStory(t), newStory(t)
	fromKafka.send(fromKafka.joining("a"))
	later.joinClassic()
	result[group.SyncResult](later, group.Sync{Group: "g", MemberID: "old", Generation: 1})
	check := func(want string) {
		s := newStory(t)
		s.log = slices.Concat(fromKafka.log, later.log)
		for range 2 {
			s.Load(s.log)
			var got string
			for _, g := range result[group.ListResult](s, group.List{}).Groups {
				got += string(g.Type)
			}
			isRemoval := func(r group.Record) bool { return r.Value == nil && slices.Equal(r.Key, codec.Key(epochType, "g")) }
			if got != want || !slices.ContainsFunc(s.log, isRemoval) {
				t.Errorf("the group is %q, want %q and tombstones", got, want)
			}
		}
	}
	check("classic")
	later.Advance(2 * sessionMs)
	result[group.ErrorResult](later, group.DeleteGroup{Group: "g"})
	check("")
}

func FuzzLoadRecord(f *testing.F) {
	base := newStory(f)
	base.settings.Standbys, base.topology = 1, joinOfTwo
	base.View = base.View.With("u", 4).With("r", 4)
	for _, id := range []string{"a", "b"} {
		e := base.joining(id)
		e.Endpoint, e.Tags = &Endpoint{id, 80}, []KeyValue{{"zone", id}}
		base.send(e)
	}
	base.send(base.beating("a"))
	for _, r := range base.log {
		f.Add(r.Key, r.Value)
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		fuzz.LimitAllocations(t, fuzz.Small, len(key)+len(value))
		s := newStory(t)
		s.Checked = false // the record may contradict the others
		s.View, s.topology, s.told = base.View, joinOfTwo, maps.Clone(base.told)
		s.Load(append(slices.Clone(base.log), group.Record{Key: key, Value: value}))
		s.describe()
		s.send(s.beating("a"))
		s.send(s.joining("c"))
		s.commit("a", 1, 0, nil)
		s.Advance(sessionMs)
		s.Load(s.log)
	})
}

// FuzzTopology reads a topology as its record has it, and lets a member join with it.
func FuzzTopology(f *testing.F) {
	f.Add(topologyValue(counting())[2:])
	f.Add(topologyValue(joinOfTwo())[2:])
	f.Fuzz(func(t *testing.T, value []byte) {
		s := newStory(t)
		s.settings.Standbys, s.View = 1, s.View.With("u", 2)
		s.topology = func() *Topology {
			r := reader{codec.NewReader(value)}
			return &Topology{r.Int32(), codec.Array(r.Reader, r.subtopology)}
		}
		s.send(s.joining("a"))
		if errand := s.told["a"].Errand; errand != nil {
			for _, topic := range errand.Create {
				s.View = s.View.With(topic.Name, topic.Partitions)
			}
		}
		s.send(s.joining("b"))
		before := s.describe()
		s.Load(s.log)
		if after := s.describe(); fmt.Sprint(after.Topology, after.Members) != fmt.Sprint(before.Topology, before.Members) {
			t.Errorf("a load has changed\n%+v to\n%+v", before, after)
		}
	})
}

// BenchmarkAssignInAHeartbeat measures the join that gives a group of 1,000 tasks with a standby each its 100th member.
func BenchmarkAssignInAHeartbeat(b *testing.B) {
	s := newStory(b)
	s.Checked, s.settings.Standbys = false, 1
	s.OnAppend = func(a group.Append) { s.Step(group.Appended{Append: a.ID}) }
	all := &Topology{}
	for i := range 10 {
		source, changelog := fmt.Sprint("t", i), fmt.Sprint("log", i)
		s.View = s.View.With(source, 100).With(changelog, 100)
		all.Subtopologies = append(all.Subtopologies, Subtopology{ID: fmt.Sprint(i), Sources: []string{source},
			Changelogs: []InternalTopic{{Name: changelog}}})
	}
	s.topology = func() *Topology { return all }
	var members []string
	for i := range 99 {
		members = append(members, fmt.Sprintf("%c%d", 'a'+i/4, i))
		s.send(s.joining(members[i]))
	}
	s.settle(members...)
	for b.Loop() {
		s.send(s.joining("z"))
		b.StopTimer()
		s.send(leaving("z"))
		s.settle(members...)
		b.StartTimer()
	}
}

// Members take their tasks some heartbeats after the assignment, and need no room then.
func TestTasksCountFromTheirAssignmentOn(t *testing.T) {
	s := newStory(t)
	s.View = s.View.With("t", 1000).With("log", 1000)
	s.settings.Standbys, s.settings.InitialDelayMs = 1, 100
	members := []string{"a", "b", "c", "d"}
	for _, id := range members {
		s.send(s.joining(id))
	}
	s.Advance(100)
	s.send(s.beating("a"))
	assigned := s.Core.Size().Members
	s.settle(members...)
	if taken := s.Core.Size().Members; taken != assigned {
		t.Errorf("the group counts %d bytes after its assignment, and %d when all members have their tasks", assigned, taken)
	}
}

// BenchmarkSettleWithEndpoints measures 500 members of 5,000 tasks from their first join to a stable group.
func BenchmarkSettleWithEndpoints(b *testing.B) {
	for _, hasEndpoints := range []bool{false, true} {
		b.Run(fmt.Sprint(hasEndpoints), func(b *testing.B) {
			for b.Loop() {
				s := newStory(b)
				s.Checked, s.settings.InitialDelayMs = false, 100
				s.OnAppend = func(a group.Append) { s.Step(group.Appended{Append: a.ID}) }
				s.View = s.View.With("t", 5000).With("log", 5000)
				var members []string
				for i := range 500 {
					members = append(members, fmt.Sprint("m", i))
					join := s.joining(members[i])
					if join.Process = &members[i]; hasEndpoints {
						join.Endpoint = &Endpoint{members[i], 80}
					}
					s.send(join)
				}
				s.Advance(100)
				s.settle(members...)
			}
		})
	}
}
