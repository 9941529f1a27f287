package controller

import (
	"slices"
	"testing"

	"klamm/internal/protocol/cluster"
)

// TestChoicesByLogsFollowTheirTable has a case for each row of chooseByLogs, with three replicas.
func TestChoicesByLogsFollowTheirTable(t *testing.T) {
	log := func(missing cluster.MissingRecords, epoch cluster.LeaderEpoch, end int64) *cluster.ReplicaLog {
		return &cluster.ReplicaLog{Missing: missing, Epoch: epoch, End: end}
	}
	member := func(id cluster.BrokerID, l *cluster.ReplicaLog) replicaView {
		return replicaView{ID: id, InSync: true, Online: true, Answered: true, Log: l}
	}
	other := func(id cluster.BrokerID, l *cluster.ReplicaLog) replicaView {
		return replicaView{ID: id, Online: true, Answered: true, Log: l}
	}
	away := func(id cluster.BrokerID, inSync bool) replicaView { return replicaView{ID: id, InSync: inSync} }
	at := cluster.StateEpochs{Leader: 5, Partition: 9}
	left := func(id cluster.BrokerID) replicaView { return replicaView{ID: id, Left: &at} }
	crashed := func(to cluster.PartitionEpoch) replicaView {
		return member(1, &cluster.ReplicaLog{Missing: cluster.EndMissing, Epoch: 5, End: 50, CompleteTo: cluster.StateEpochs{Leader: 5, Partition: to}})
	}
	none, unproven, end, all := cluster.NothingMissing, cluster.EndUnproven, cluster.EndMissing, cluster.AllMissing
	segments := cluster.SegmentsMissing
	for _, c := range []struct {
		name   string
		view   logView
		leader cluster.BrokerID
		reason waitReason
	}{
		{"a complete member leads", logView{Replicas: []replicaView{member(1, log(end, 5, 50)), member(2, log(none, 5, 100)), away(3, true)}}, 2, ""},
		{"a longer complete log has records with acks=1", logView{Replicas: []replicaView{member(1, log(none, 5, 50)), member(2, log(none, 5, 52)), away(3, true)}}, 2, ""},
		{"a broker has not answered", logView{Replicas: []replicaView{member(1, log(end, 5, 50)), {ID: 2, InSync: true, Online: true}}}, -1, waitsForAnswers},
		{"a member is away", logView{Late: true, Replicas: []replicaView{member(1, log(end, 5, 50)), away(2, true)}}, -1, waitsForMembers},
		{"a member is away for a while after a kill", logView{Replicas: []replicaView{member(1, log(unproven, 5, 50)), away(2, true)}}, -1, waitsForMembers},
		{"a member is away for long after a kill", logView{Late: true, Replicas: []replicaView{member(1, log(unproven, 5, 50)), away(2, true)}}, -1, waitsForMembers},
		{"one of three members is away for long after a kill", logView{Late: true, Replicas: []replicaView{member(1, log(unproven, 5, 50)), away(2, true), member(3, log(unproven, 5, 60))}}, 3, ""},
		{"all were killed", logView{Replicas: []replicaView{member(1, log(unproven, 5, 50)), member(2, log(unproven, 5, 100)), member(3, log(unproven, 4, 200))}}, 2, ""},
		{"another replica is away after a power cut", logView{Late: true, Replicas: []replicaView{member(1, log(end, 5, 50)), away(2, false)}}, -1, waitsForOthers},
		{"a replica left before the point up to which the log is complete", logView{Replicas: []replicaView{crashed(9), left(2)}}, 1, ""},
		{"a replica left after that point", logView{Late: true, Replicas: []replicaView{crashed(8), left(2)}}, -1, waitsForOthers},
		{"it is unknown when a third replica left", logView{Late: true, Replicas: []replicaView{crashed(9), left(2), away(3, false)}}, -1, waitsForOthers},
		{"the records of a replica that is away are given up", logView{Late: true, Unclean: true, Replicas: []replicaView{member(1, log(end, 5, 50)), away(2, false)}}, 1, ""},
		{"another replica has more after a power cut", logView{Replicas: []replicaView{member(1, log(end, 5, 50)), other(2, log(none, 5, 100))}}, 2, ""},
		{"a member leads where another replica has as much", logView{Replicas: []replicaView{other(1, log(end, 5, 50)), member(2, log(end, 5, 50))}}, 2, ""},
		{"a log whose records were all deleted reaches further than an older copy", logView{Replicas: []replicaView{member(1, log(end, 5, 50)), member(2, log(unproven, -1, 100))}}, 2, ""},
		{"a log has records after the end of one whose records were all deleted", logView{Replicas: []replicaView{member(1, log(unproven, -1, 100)), member(2, log(unproven, 5, 101))}}, 2, ""},
		{"the others have all records", logView{MinISR: 2, Replicas: []replicaView{member(1, log(all, -1, 0)), other(2, log(none, 5, 100)), other(3, log(none, 5, 90))}}, 2, ""},
		{"the others need not have all records", logView{MinISR: 1, Replicas: []replicaView{member(1, log(all, -1, 0)), other(2, log(none, 5, 100)), other(3, log(none, 5, 100))}}, -1, waitsForConsent},
		{"one of the others lacks records, too", logView{MinISR: 2, Replicas: []replicaView{member(1, log(all, -1, 0)), other(2, log(none, 5, 90)), other(3, log(end, 5, 100))}}, -1, waitsForConsent},
		{"a member with lost segments is longer than one that was killed", logView{Replicas: []replicaView{member(1, log(segments, 5, 100)), member(2, log(unproven, 5, 90))}}, 2, ""},
		{"a member with lost segments waits for one that is away", logView{Late: true, Replicas: []replicaView{member(1, log(segments, 5, 100)), away(2, true)}}, -1, waitsForMembers},
		{"another replica reaches as far as the member with lost segments", logView{MinISR: 1, Replicas: []replicaView{member(1, log(segments, 5, 100)), other(2, log(none, 5, 100))}}, 2, ""},
		{"a replica that is away may reach further than both", logView{Late: true, MinISR: 1, Replicas: []replicaView{member(1, log(segments, 5, 100)), other(2, log(none, 5, 100)), away(3, false)}}, -1, waitsForOthers},
		{"no replica reaches as far as the member with lost segments", logView{MinISR: 1, Replicas: []replicaView{member(1, log(segments, 5, 100)), other(2, log(none, 5, 90))}}, -1, waitsForConsent},
		{"the end of a replica outside the ISR proves nothing", logView{MinISR: 1, Replicas: []replicaView{member(1, log(all, -1, 0)), other(2, log(segments, 5, 90)), other(3, log(none, 5, 90))}}, -1, waitsForConsent},
		{"lost segments are given up before the newest records", logView{Unclean: true, Replicas: []replicaView{other(1, log(none, 5, 90)), member(2, log(segments, 5, 100))}}, 2, ""},
		{"the ISR of a restored store decides nothing", logView{Restored: true, Replicas: []replicaView{member(1, log(none, 5, 50)), other(2, log(none, 6, 100))}}, 2, ""},
		{"a replica is away after the store was restored", logView{Restored: true, Late: true, MinISR: 1, Replicas: []replicaView{member(1, log(none, 5, 50)), away(2, false)}}, -1, waitsForAll},
		{"enough replicas are here after the store was restored", logView{Restored: true, Late: true, MinISR: 2, Replicas: []replicaView{member(1, log(none, 5, 50)), other(2, log(none, 6, 100)), away(3, false)}}, 2, ""},
		{"records are given up", logView{Unclean: true, Replicas: []replicaView{member(1, log(all, -1, 0)), other(2, log(end, 5, 90)), other(3, log(end, 5, 100))}}, 3, ""},
	} {
		got := chooseByLogs(c.view)
		if got.Leader != c.leader || got.Reason != c.reason {
			t.Errorf("%s: leader %d, %q; want %d, %q", c.name, got.Leader, got.Reason, c.leader, c.reason)
		}
		if got.Leader != cluster.NoBroker && !slices.Contains(got.ISR, got.Leader) {
			t.Errorf("%s: leader %d is not in the ISR %v", c.name, got.Leader, got.ISR)
		}
	}
}

// TestEveryChoiceByLogsIsALeaderThatIsHereOrAReason goes through all partitions of up to three replicas.
// min.insync.replicas may be above the number of replicas: a topic with one replica has it from the broker's
// configuration.
func TestEveryChoiceByLogsIsALeaderThatIsHereOrAReason(t *testing.T) {
	var replicas []replicaView
	for _, inSync := range []bool{false, true} {
		replicas = append(replicas, replicaView{InSync: inSync}, replicaView{InSync: inSync, Online: true}, replicaView{InSync: inSync, Online: true, Answered: true})
		for _, missing := range []cluster.MissingRecords{cluster.NothingMissing, cluster.EndUnproven, cluster.EndMissing, cluster.AllMissing, cluster.SegmentsMissing} {
			replicas = append(replicas, replicaView{InSync: inSync, Online: true, Answered: true, Log: &cluster.ReplicaLog{Missing: missing}})
		}
	}
	check := func(v logView) {
		got := chooseByLogs(v)
		if got.Leader == cluster.NoBroker {
			if got.Reason == "" {
				t.Fatalf("no leader and no reason: %+v", v)
			}
			return
		}
		if r := v.Replicas[got.Leader-1]; !r.Online || !r.Answered || !slices.Contains(got.ISR, r.ID) {
			t.Fatalf("leader %d of ISR %v: %+v", got.Leader, got.ISR, v)
		}
	}
	var grow func(chosen []replicaView)
	grow = func(chosen []replicaView) {
		if len(chosen) > 0 {
			for flags := range 8 {
				for minISR := range 5 {
					check(logView{Replicas: chosen, MinISR: minISR, Late: flags&1 > 0, Restored: flags&2 > 0, Unclean: flags&4 > 0})
				}
			}
		}
		if len(chosen) == 3 {
			return
		}
		for _, r := range replicas {
			r.ID = cluster.BrokerID(len(chosen) + 1)
			grow(append(slices.Clone(chosen), r))
		}
	}
	grow(nil)
}

// Somebody may raise min.insync.replicas to end the wait for a leader. Records that one replica acknowledged alone were
// given up then.
func TestAHigherMinISRProvesNothingAboutEarlierRecords(t *testing.T) {
	r := &recovery{}
	for _, c := range []struct{ now, want int }{{0, 0}, {2, 2}, {3, 2}, {0, 0}, {1, 1}, {2, 1}} {
		if got := r.provenBy(c.now); got != c.want {
			t.Errorf("min.insync.replicas is %d now: %d, want %d", c.now, got, c.want)
		}
	}
}

// The controller's memory no longer describes a restored store, so a new term must read everything again.
func TestATermEndsWhenAWriteFindsThatTheStoreWasRestored(t *testing.T) {
	for _, restored := range []bool{false, true} {
		r := newRig(t, 1, 2)
		r.topic("t", ids(1, 2), &cluster.LeaderAndISR{Leader: 1, LeaderEpoch: 3, ISR: ids(1, 2), PartitionEpoch: 7, ControllerEpoch: 4})
		found := cluster.LeaderAndISR{Leader: 1, LeaderEpoch: 3, ISR: ids(1, 2), PartitionEpoch: 9, ControllerEpoch: 4, Restored: restored}
		writes := 0
		r.answer = func(s Store) StoreResult {
			if _, isWrite := s.Op.(SetPartitionStates); isWrite {
				writes++
			}
			return StoreResult{Outcome: Applied, Value: Written{Items: []ItemResult{{Status: ItemConflict, State: found, HasState: true}}}}
		}
		r.request(AlterPartition{Broker: 1, BrokerEpoch: 101, Version: 1, Topics: []AlterPartitionTopic{{Name: "t",
			Partitions: []AlterPartitionPartition{{ISR: ids(1), LeaderEpoch: 3, PartitionEpoch: 7}}}}})
		if r.c.IsActive() == restored || restored && writes != 1 {
			t.Errorf("restored %v: active %v after %d writes", restored, r.c.IsActive(), writes)
		}
	}
}

func TestAMemberWithItsHiddenRecordsLeadsAfterAPowerCutOfAll(t *testing.T) {
	member := func(id cluster.BrokerID, epoch cluster.LeaderEpoch) replicaView {
		return replicaView{ID: id, InSync: true, Online: true, Answered: true,
			Log: &cluster.ReplicaLog{Missing: cluster.EndMissing, Epoch: epoch, End: 10}}
	}
	v := logView{Replicas: []replicaView{member(1, cluster.NoLeaderEpoch), member(2, 0), member(3, cluster.NoLeaderEpoch)}}
	if choice := chooseByLogs(v); choice.Leader != 2 {
		t.Errorf("the choice is %+v, want broker 2", choice)
	}
}

// The last leader refuses to lead after a power cut, and leaves the ISR for that. It may be the only one that still has
// the records for an undo.
func TestTheLastLeaderWithItsHiddenRecordsLeadsAfterAPowerCutOfAll(t *testing.T) {
	for _, c := range []struct {
		name                        string
		leader, withRecords, wanted cluster.BrokerID
	}{
		{"it is first in the assignment", 1, 1, 1},
		{"it is last in the assignment", 3, 3, 3},
		{"a member has the records", 1, 3, 3},
		{"only a replica that was not in sync has them", 1, 2, 3},
	} {
		r := newRig(t, 1, 2, 3)
		p := r.topic("t", ids(1, 2, 3), &cluster.LeaderAndISR{Leader: c.leader, LeaderEpoch: 5, ISR: ids(1, 3)})
		p.state = OnlinePartition
		for _, id := range p.assignment.Replicas {
			r.c.markReplica(replicaRef{p, id}, OnlineReplica)
			log := &cluster.ReplicaLog{Missing: cluster.EndMissing, Epoch: cluster.NoLeaderEpoch, End: 10}
			if id == c.withRecords {
				log.Epoch = 5
			}
			p.replica(id).answered, p.replica(id).log = true, log
		}
		err := r.do(func() error { return r.c.handleLogReports(c.leader, []logReport{{p, true}}) })
		if err != nil || p.leadership.Leader != c.wanted {
			t.Errorf("%s: the leader is %d, %v; want %d", c.name, p.leadership.Leader, err, c.wanted)
		}
	}
}
