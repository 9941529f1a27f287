package controller

import (
	"reflect"
	"slices"
	"testing"

	"klamm/internal/protocol/cluster"
)

func TestAlterPartitionAnswersByItsTable(t *testing.T) {
	known := cluster.LeaderAndISR{Leader: 1, LeaderEpoch: 3, ISR: ids(1, 2), PartitionEpoch: 7, ControllerEpoch: 4}
	recovering := known
	recovering.Recovery, recovering.ISR = cluster.Recovering, ids(1)
	leaving := known // broker 3 shuts down
	leaving.Leader, leaving.ISR = 3, ids(3)
	leavingWithOne := leaving
	leavingWithOne.ISR = ids(3, 1)
	for _, c := range []struct {
		name    string
		known   *cluster.LeaderAndISR
		req     AlterPartitionPartition
		from    cluster.BrokerID
		version int16
		want    cluster.ErrorCode
		written bool
	}{
		{"no leadership known", nil, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(1), PartitionEpoch: 7}, 1, 3, cluster.UnknownTopicOrPartition, false},
		{"partition epoch from the future", &known, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(1), PartitionEpoch: 8}, 1, 3, cluster.NotController, false},
		{"leader epoch from the future", &known, AlterPartitionPartition{LeaderEpoch: 4, ISR: ids(1), PartitionEpoch: 7}, 1, 3, cluster.NotController, false},
		{"leader epoch of the past", &known, AlterPartitionPartition{LeaderEpoch: 2, ISR: ids(1), PartitionEpoch: 7}, 1, 3, cluster.FencedLeaderEpoch, false},
		{"what is so already", &known, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(1, 2), PartitionEpoch: 6}, 1, 3, cluster.None, false},
		{"the same members in another order", &known, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(2, 1), PartitionEpoch: 6}, 1, 3, cluster.InvalidUpdateVersion, false},
		{"partition epoch of the past", &known, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(1), PartitionEpoch: 6}, 1, 3, cluster.InvalidUpdateVersion, false},
		{"recovering with two members", &recovering, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(1, 2), PartitionEpoch: 7, Recovery: cluster.Recovering}, 1, 3, cluster.InvalidRequest, false},
		{"recovering again", &known, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(1), PartitionEpoch: 7, Recovery: cluster.Recovering}, 1, 3, cluster.InvalidRequest, false},
		{"recovered", &recovering, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(1), PartitionEpoch: 7}, 1, 3, cluster.None, true},
		{"a dead broker", &known, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(1, 9), PartitionEpoch: 7}, 1, 3, cluster.IneligibleReplica, false},
		{"a broker that shuts down", &known, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(1, 3), PartitionEpoch: 7}, 1, 2, cluster.IneligibleReplica, false},
		{"a follower of a leader that shuts down", &leaving, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(3, 1), PartitionEpoch: 7}, 3, 3, cluster.None, true},
		{"a shrink by a leader that shuts down", &leavingWithOne, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(3), PartitionEpoch: 7}, 3, 3, cluster.None, true},
		{"a member that has registered again", &known, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(1, 2), BrokerEpochs: []cluster.BrokerEpoch{-1, 99}, PartitionEpoch: 7, Recovery: cluster.Recovered}, 2, 3, cluster.IneligibleReplica, false},
		{"members in their registrations, as far as they are known", &known, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(2, 1), BrokerEpochs: []cluster.BrokerEpoch{102, -1}, PartitionEpoch: 7}, 1, 3, cluster.None, true},
		{"a dead broker, old version", &known, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(1, 9), PartitionEpoch: 7}, 1, 1, cluster.OperationNotAttempted, false},
		{"a dead broker, the first version", &known, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(1, 9), PartitionEpoch: 7}, 1, 0, cluster.None, false},
		{"a broker that is not assigned", &known, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(1, 4), PartitionEpoch: 7}, 1, 3, cluster.InvalidRequest, false},
		{"an ISR without the sender, the first version", &known, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(2), PartitionEpoch: 7}, 1, 0, cluster.None, false},
		{"an ISR without the sender", &known, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(2), PartitionEpoch: 7}, 1, 3, cluster.InvalidRequest, false},
		{"a shrink", &known, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(1), PartitionEpoch: 7}, 1, 3, cluster.None, true},
		{"a shrink, old version", &known, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(1), PartitionEpoch: 7}, 1, 0, cluster.None, true},
		{"by a broker that is not the leader", &known, AlterPartitionPartition{LeaderEpoch: 3, ISR: ids(1, 2), PartitionEpoch: 7}, 2, 3, cluster.None, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t, 1, 2, 3, 4)
			r.c.ctx.shuttingDown[3] = true
			p := r.topic("t", ids(1, 2, 3), c.known)
			ev := AlterPartition{Broker: c.from, BrokerEpoch: 100 + cluster.BrokerEpoch(c.from), Version: c.version,
				Topics: []AlterPartitionTopic{{Name: "t", ID: p.topic.ID, Partitions: []AlterPartitionPartition{c.req}}}}
			got, writes := r.request(ev)
			a := got.(AlterPartitionResult).Topics[0].Partitions[0]
			// A sender with outdated information is corrected, as far as necessary.
			told, epoch, bumped := []cluster.BrokerID(nil), cluster.LeaderEpoch(3), false
			switch {
			case c.want == cluster.FencedLeaderEpoch:
				told = ids(c.from)
			case c.want == cluster.InvalidUpdateVersion, slices.Contains(c.req.ISR, 4):
				told, epoch, bumped = ids(1, 2, 3), 4, true
			}
			if a.Err != c.want || (writes > 0) != (c.written || bumped) {
				t.Fatalf("answer %v, %d writes", a, writes)
			}
			r.wantLeaderAndISR(p, epoch, told...)
			if c.want != cluster.None {
				return
			}
			want := cluster.LeaderAndISR{Leader: c.from, LeaderEpoch: 3, ISR: c.req.ISR, PartitionEpoch: 8, ControllerEpoch: 5}
			if !c.written {
				want = *c.known
			}
			if !a.State.Equal(want) || !p.leadership.Equal(want) {
				t.Errorf("answer {%s}, known {%s}, want {%s}", a.State, p.leadership, want)
			}
		})
	}
}

// wantLeaderAndISR checks that exactly these brokers got LeaderAndIsr for the partition, once, with the known
// leadership and this leader epoch.
func (r *rig) wantLeaderAndISR(p *partitionContext, epoch cluster.LeaderEpoch, to ...cluster.BrokerID) {
	r.t.Helper()
	var told []cluster.BrokerID
	for _, e := range effectsOf[SendLeaderAndISR](r) {
		told = append(told, e.Target.Broker)
		if s := e.Topics[0].Partitions[0].State; !s.Equal(*p.leadership) || s.LeaderEpoch != epoch {
			r.t.Errorf("broker %d receives {%s}, the controller has {%s}, want epoch %d", e.Target.Broker, s, p.leadership, epoch)
		}
	}
	if !slices.Equal(told, to) {
		r.t.Errorf("LeaderAndIsr to %v, want %v", told, to)
	}
}

// The write finds a state node that another writer has changed. The sender's information was outdated, and so was the
// controller's.
func TestALeaderGetsTheStateThatAnotherWriterChanged(t *testing.T) {
	for _, c := range []struct {
		name  string
		found cluster.LeaderAndISR
		epoch cluster.LeaderEpoch
		told  []cluster.BrokerID
	}{
		{"in the leader epoch", cluster.LeaderAndISR{Leader: 1, LeaderEpoch: 3, ISR: ids(1, 2, 3), PartitionEpoch: 8, ControllerEpoch: 4}, 4, ids(1, 2, 3)},
		{"in a later one", cluster.LeaderAndISR{Leader: 2, LeaderEpoch: 4, ISR: ids(2), PartitionEpoch: 9, ControllerEpoch: 4}, 4, ids(1)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t, 1, 2, 3)
			p := r.topic("t", ids(1, 2, 3), &cluster.LeaderAndISR{Leader: 1, LeaderEpoch: 3, ISR: ids(1, 2), PartitionEpoch: 7, ControllerEpoch: 4})
			conflicts := 1
			r.answer = func(s Store) StoreResult {
				if op, ok := s.Op.(SetPartitionStates); ok && conflicts > 0 && op.States[0].State.PartitionEpoch != c.found.PartitionEpoch {
					conflicts--
					return StoreResult{Token: s.Token, Outcome: Applied, Value: Written{[]ItemResult{{Status: ItemConflict, State: c.found, HasState: true}}}}
				}
				return r.accept(s)
			}
			got, _ := r.request(AlterPartition{Broker: 1, BrokerEpoch: 101, Version: 3, Topics: []AlterPartitionTopic{{Name: "t", ID: p.topic.ID,
				Partitions: []AlterPartitionPartition{{LeaderEpoch: 3, ISR: ids(1), PartitionEpoch: 7}}}}})
			if a := got.(AlterPartitionResult).Topics[0].Partitions[0]; a.Err != cluster.InvalidUpdateVersion || conflicts != 0 {
				t.Errorf("answer %v", a)
			}
			r.wantLeaderAndISR(p, c.epoch, c.told...)
		})
	}
}

// A sender that is not a replica, or that asks about a topic in deletion, does not learn the leader.
func TestASenderThatHasNothingToLeadIsNotPutRight(t *testing.T) {
	for name, arrange := range map[string]func(r *rig, p *partitionContext) (from cluster.BrokerID){
		"it is not assigned":         func(*rig, *partitionContext) cluster.BrokerID { return 4 },
		"the topic is being deleted": func(r *rig, p *partitionContext) cluster.BrokerID { r.queue(p); return 1 },
	} {
		for _, req := range []AlterPartitionPartition{{LeaderEpoch: 2, ISR: ids(1), PartitionEpoch: 7}, {LeaderEpoch: 3, ISR: ids(1), PartitionEpoch: 6}} {
			r := newRig(t, 1, 2, 3, 4)
			p := r.topic("t", ids(1, 2, 3), &cluster.LeaderAndISR{Leader: 1, LeaderEpoch: 3, ISR: ids(1, 2), PartitionEpoch: 7, ControllerEpoch: 4})
			from := arrange(r, p)
			_, writes := r.request(AlterPartition{Broker: from, BrokerEpoch: 100 + cluster.BrokerEpoch(from), Version: 3,
				Topics: []AlterPartitionTopic{{Name: "t", ID: p.topic.ID, Partitions: []AlterPartitionPartition{req}}}})
			if writes != 0 || len(effectsOf[SendLeaderAndISR](r)) != 0 {
				t.Errorf("%s: %d writes, %v", name, writes, effectsOf[SendLeaderAndISR](r))
			}
		}
	}
}

// request feeds a request and returns its only answer and the number of written partition states.
func (r *rig) request(req Request) (Reply, int) {
	r.t.Helper()
	if err := r.do(func() error { r.c.dispatch(Asked{8, req}); return nil }); err != nil {
		r.t.Fatal(err)
	}
	replies := effectsOf[Answer](r)
	if len(replies) != 1 {
		r.t.Fatalf("%d answers: %v", len(replies), r.effects)
	}
	n := 0
	for _, s := range effectsOf[Store](r) {
		if op, ok := s.Op.(SetPartitionStates); ok {
			n += len(op.States)
		}
	}
	return replies[0].Reply, n
}

func TestAlterPartitionIsRefusedAsAWhole(t *testing.T) {
	for _, c := range []struct {
		name string
		ev   AlterPartition
		want cluster.ErrorCode
	}{
		{"broker unknown", AlterPartition{Broker: 9, BrokerEpoch: 109}, cluster.StaleBrokerEpoch},
		{"broker epoch of the past", AlterPartition{Broker: 1, BrokerEpoch: 100}, cluster.StaleBrokerEpoch},
		{"broker epoch unknown", AlterPartition{Broker: 1, BrokerEpoch: -1}, cluster.StaleBrokerEpoch},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, _ := newRig(t, 1).request(c.ev)
			if got.(AlterPartitionResult).Err != c.want {
				t.Errorf("answer %v", got)
			}
		})
	}
}

// Leaders of Kafka 2.7 to 3.1 cannot handle errors that they do not know. They get the present ISR instead.
func TestAlterPartitionV0AnswersARefusalWithThePresentState(t *testing.T) {
	known := cluster.LeaderAndISR{Leader: 1, LeaderEpoch: 3, ISR: ids(1, 2), PartitionEpoch: 7, ControllerEpoch: 4}
	for version, want := range []AlterPartitionPartitionResult{{State: known}, {Err: cluster.UnknownServerError}} {
		r := newRig(t, 1, 2)
		p := r.topic("t", ids(1, 2), &known)
		r.answer = func(s Store) StoreResult {
			return StoreResult{Token: s.Token, Outcome: Applied, Value: Written{[]ItemResult{{Status: ItemFailed, Err: "no permission"}}}}
		}
		got, writes := r.request(AlterPartition{Broker: 1, BrokerEpoch: 101, Version: int16(version), Topics: []AlterPartitionTopic{{Name: "t", ID: p.topic.ID,
			Partitions: []AlterPartitionPartition{{LeaderEpoch: 3, ISR: ids(1), PartitionEpoch: 7}}}}})
		if a := got.(AlterPartitionResult).Topics[0].Partitions[0]; writes != 1 || !reflect.DeepEqual(a, want) {
			t.Errorf("version %d: %+v after %d writes", version, a, writes)
		}
	}
}

func TestAlterPartitionOfAnUnknownTopicIsAnsweredPerPartition(t *testing.T) {
	ev := AlterPartition{Broker: 1, BrokerEpoch: 101, Topics: []AlterPartitionTopic{{Name: "x", ID: cluster.TopicID{9}, Partitions: []AlterPartitionPartition{{Partition: 0}}}}}
	for version, want := range map[int16]cluster.ErrorCode{1: cluster.UnknownTopicOrPartition, 2: cluster.UnknownTopicID} {
		ev.Version = version
		got, _ := newRig(t, 1).request(ev)
		if code := got.(AlterPartitionResult).Topics[0].Partitions[0].Err; code != want {
			t.Errorf("version %d: %s", version, code)
		}
	}
}

// W3, W19: a request is answered when the term ends in the middle of it, when there is no term, and when it is
// preempted.
func TestARequestIsAlwaysAnswered(t *testing.T) {
	alter := AlterPartition{Broker: 1, BrokerEpoch: 101, Version: 1, Topics: []AlterPartitionTopic{{Name: "t",
		Partitions: []AlterPartitionPartition{{ISR: ids(1), LeaderEpoch: 3, PartitionEpoch: 7}}}}}
	requests := map[string]Request{
		"UpdateFeatures":             UpdateFeatures{Updates: []FeatureUpdate{{"f", 1, UpgradeFeature}}},
		"ListPartitionReassignments": ListPartitionReassignments{All: true},
		"AlterPartition":             alter,
		"FinishDeletion":             FinishDeletion{Topic: "t", Without: 2},
		"CountReplicas":              CountReplicas{Broker: 2},
		"AllocateProducerIDs":        AllocateProducerIDs{Broker: 1, BrokerEpoch: 101},
		"ControlledShutdown":         ControlledShutdown{Broker: 2, BrokerEpoch: 102},
		"ElectLeaders":               ElectLeaders{Type: UncleanElection, Partitions: []cluster.TopicPartition{{Topic: "leaderless"}}},
		"AlterPartitionReassignments": AlterPartitionReassignments{Partitions: []PartitionReassignment{
			{TopicPartition: cluster.TopicPartition{Topic: "t"}, Target: ids(2)}}},
	}
	tried := map[any]bool{}
	for _, r := range requests {
		tried[reflect.TypeOf(r)] = true
	}
	for of, k := range kindByEvent {
		if k.refusal != nil && !tried[of] {
			t.Errorf("request %v is not tried", of)
		}
	}
	for name, req := range requests {
		for _, outcome := range []Outcome{Fenced, Closed} {
			r := newRig(t, 1, 2)
			r.topic("t", ids(1, 2), &cluster.LeaderAndISR{Leader: 1, LeaderEpoch: 3, ISR: ids(1, 2), PartitionEpoch: 7, ControllerEpoch: 4})
			r.topic("led", ids(2, 1), &cluster.LeaderAndISR{Leader: 2, ISR: ids(2, 1), ControllerEpoch: 4}).state = OnlinePartition
			r.c.ctx.topics["led"].partitions[0].setReplicaState(2, OnlineReplica, 0)
			r.topic("leaderless", ids(1), &cluster.LeaderAndISR{Leader: cluster.NoBroker, ISR: ids(1), ControllerEpoch: 4}).state = OfflinePartition
			r.c.cfg.FeatureVersioning, r.c.cfg.SupportedFeatures = true, map[string]cluster.VersionRange{"f": {Min: 1, Max: 1}}
			for id, b := range r.c.ctx.brokers {
				b.Features = r.c.cfg.SupportedFeatures
				r.c.ctx.brokers[id] = b
			}
			r.answer = func(s Store) StoreResult {
				switch s.Op.(type) {
				case ReadProducerIDBlock:
					return StoreResult{Outcome: Applied, Value: ProducerIDBlockRead{}}
				case ReadFeatures:
					return StoreResult{Outcome: Applied, Value: FeaturesRead{}}
				}
				return StoreResult{Outcome: outcome}
			}
			got, _ := r.request(req)
			if name == "ListPartitionReassignments" || name == "FinishDeletion" { // they do not use the store here
				if err := r.do(func() error { r.c.resign("the test says so"); return nil }); err != nil {
					t.Fatal(err)
				}
				got = ListPartitionReassignmentsResult{Err: cluster.NotController}
			}
			if r.c.IsActive() || len(effectsOf[Resigned](r)) != 1 {
				t.Errorf("%s: the term did not end", name)
			}
			r.effects = nil
			again, _ := r.request(req)
			preempted, ok := Preempted(Asked{8, req})
			if code(got) != code(again) || !ok || code(preempted.Reply) != code(got) || code(got) == cluster.None {
				t.Errorf("%s: %v while it ends, %v without a term, %v preempted", name, got, again, preempted)
			}
		}
	}
}

func code(v Reply) cluster.ErrorCode {
	switch v := v.(type) {
	case UpdateFeaturesResult:
		return v.Err
	case CountReplicasResult:
		return v.Err
	case FinishDeletionResult:
		return v.Err
	case ListPartitionReassignmentsResult:
		return v.Err
	case AlterPartitionResult:
		return v.Err
	case AllocateProducerIDsResult:
		return v.Err
	case ControlledShutdownResult:
		return v.Err
	case ElectLeadersResult:
		return v.Err
	case AlterPartitionReassignmentsResult:
		return v.Err
	}
	panic("unknown answer")
}

func TestControlledShutdownIsRefused(t *testing.T) {
	for _, c := range []struct {
		name string
		ev   ControlledShutdown
		want cluster.ErrorCode
	}{
		{"unknown broker with an epoch", ControlledShutdown{Broker: 9, BrokerEpoch: 109}, cluster.UnknownServerError},
		{"unknown broker without an epoch", ControlledShutdown{Broker: 9, BrokerEpoch: -1}, cluster.BrokerNotAvailable},
		{"an older registration", ControlledShutdown{Broker: 1, BrokerEpoch: 100}, cluster.StaleBrokerEpoch},
		{"a known broker without an epoch", ControlledShutdown{Broker: 1, BrokerEpoch: -1}, cluster.None},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, _ := newRig(t, 1).request(c.ev)
			if got.(ControlledShutdownResult).Err != c.want {
				t.Errorf("answer %v", got)
			}
		})
	}
}

func TestProducerIDsEndWithTheRange(t *testing.T) {
	r := newRig(t, 1)
	r.answer = func(Store) StoreResult {
		return StoreResult{Outcome: Applied, Value: ProducerIDBlockRead{Exists: true, Block: ProducerIDBlock{End: 1<<63 - 500}}}
	}
	got, _ := r.request(AllocateProducerIDs{Broker: 1, BrokerEpoch: 101})
	if got.(AllocateProducerIDsResult).Err != cluster.UnknownServerError {
		t.Errorf("answer %v", got)
	}
}

// The answer to a controlled shutdown lists the partitions that the broker still leads, because no other broker can
// lead them. Partitions with a single replica are not listed. They stay until the process ends.
func TestControlledShutdownReturnsThePartitionsThatCouldNotMove(t *testing.T) {
	r := newRig(t, 1, 2)
	led := func(name string, isr, replicas []cluster.BrokerID) {
		p := r.topic(name, replicas, &cluster.LeaderAndISR{Leader: 2, ISR: isr, ControllerEpoch: 4})
		p.state = OnlinePartition
		for _, id := range replicas {
			p.setReplicaState(id, OnlineReplica, 0)
		}
	}
	led("moves", ids(2, 1), ids(2, 1))
	led("stays", ids(2), ids(2, 9))
	led("single", ids(2), ids(2))
	got, _ := r.request(ControlledShutdown{Broker: 2, BrokerEpoch: 102})
	want := []cluster.TopicPartition{{Topic: "stays"}}
	if res := got.(ControlledShutdownResult); res.Err != cluster.None || !slices.Equal(res.Remaining, want) {
		t.Errorf("answer %+v, want %v", res, want)
	}
}
