package replica

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// W15: a broker removes the replicas that a deletion has left, which it identifies by topic id. Kafka would keep them
// for ever, or use them for a later topic.
func TestLeftoversAreRemovedByTopicID(t *testing.T) {
	b := newTestBroker(t, brokerOptions{})
	b.alive(1)
	logOf := func(topic string, id cluster.TopicID) cluster.TopicPartition {
		tp := cluster.TopicPartition{Topic: topic}
		if _, err := b.logs.GetOrCreate(tp, id, true); err != nil {
			t.Fatal(err)
		}
		return tp
	}
	gone, again := logOf("gone", cluster.TopicID{1}), logOf("again", cluster.TopicID{2})
	b.lead(leadState{topic: "again", id: cluster.TopicID{2}, leader: 1, isr: []int32{1}, isNew: true})
	if n, err := b.RemoveLeftovers("gone", cluster.TopicID{1}, []int32{0, 1}, nil); n != 1 || err != nil {
		t.Errorf("removed %d, %v", n, err)
	}
	if _, there := b.logs.Get(gone); there {
		t.Error("the log of the deleted topic is still there")
	}
	if n, err := b.RemoveLeftovers("again", cluster.TopicID{9}, []int32{0}, nil); n != 0 || err != nil {
		t.Errorf("of the earlier topic: removed %d, %v", n, err)
	}
	if _, state := b.Partition(again); state != HostedOnline {
		t.Errorf("the later topic's replica is %v", state)
	}
	// A broker that was only thought to be gone still serves the topic.
	if n, err := b.RemoveLeftovers("again", cluster.TopicID{2}, []int32{0}, nil); n != 1 || err != nil {
		t.Errorf("of a hosted topic: removed %d, %v", n, err)
	}
	if _, state := b.Partition(again); state != HostedNone {
		t.Errorf("the deleted topic's replica is %v", state)
	}
}

// W20: a replica that was moved away is removed even if a late request has made this broker follow it. A replica that a
// controller has assigned again since the assignment was read stays.
func TestAMovedReplicaGoesUnlessItWasGivenBack(t *testing.T) {
	b := newTestBroker(t, brokerOptions{})
	b.alive(1)
	tp, id := cluster.TopicPartition{Topic: "t"}, cluster.TopicID{1}
	b.lead(leadState{topic: "t", id: id, leader: 1, isr: []int32{1}, isNew: true})
	before := b.Hosted("t", []int32{0, 1})
	b.lead(leadState{topic: "t", id: id, leader: 1, isr: []int32{1}, le: 5})
	if n, err := b.RemoveLeftovers("t", id, []int32{0}, before); n != 0 || !errors.Is(err, ErrGivenBack) {
		t.Errorf("given back: removed %d, %v", n, err)
	}
	if n, err := b.RemoveLeftovers("t", id, []int32{0}, Hosted{}); n != 0 || !errors.Is(err, ErrGivenBack) {
		t.Errorf("given for the first time: removed %d, %v", n, err)
	}
	if n, err := b.RemoveLeftovers("t", id, []int32{0, 1}, b.Hosted("t", []int32{0, 1})); n != 1 || err != nil {
		t.Errorf("as it was: removed %d, %v", n, err)
	}
	if _, state := b.Partition(tp); state != HostedNone {
		t.Errorf("the replica is %v", state)
	}
}

// leaderAfterMetadata returns a broker that has led t-0 in leader epoch 5, and then got its state by UpdateMetadata.
func leaderAfterMetadata(t *testing.T, led, announced cluster.TopicID,
	state kmsg.UpdateMetadataRequestTopicPartition) *testBroker {
	b := newTestBroker(t, brokerOptions{})
	b.alive(1)
	b.lead(leadState{topic: "t", id: led, leader: 1, isr: []int32{1}, le: 5, isNew: true})
	req := kmsg.NewPtrUpdateMetadataRequest()
	req.Version, req.ControllerEpoch, req.BrokerEpoch = 8, 1, -1
	req.TopicStates = []kmsg.UpdateMetadataRequestTopicState{{Topic: "t", TopicID: announced,
		PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{state}}}
	b.HandleUpdateMetadata(req)
	return b
}

func TestOnlyLaterMetadataOfTheSameTopicMovesAReplicaAway(t *testing.T) {
	id := cluster.TopicID{1}
	for name, test := range map[string]struct {
		id       cluster.TopicID
		epoch    int32
		replicas []int32
		want     int
	}{
		"a later epoch on other brokers": {id, 6, []int32{2, 3}, 1},
		"a later epoch with this broker": {id, 6, []int32{2, 1}, 0},
		"an earlier epoch":               {id, 4, []int32{2, 3}, 0},
		"another topic of the name":      {cluster.TopicID{2}, 6, []int32{2, 3}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			b := leaderAfterMetadata(t, id, test.id,
				kmsg.UpdateMetadataRequestTopicPartition{Leader: 2, LeaderEpoch: test.epoch, Replicas: test.replicas})
			if got := len(b.MovedAway()); got != test.want {
				t.Errorf("%d replicas are moved away, want %d", got, test.want)
			}
		})
	}
}

func TestTheDeletionOfATopicRemovesOnlyItsUnassignedReplicasAtOnce(t *testing.T) {
	id, deleted := cluster.TopicID{1}, int32(cluster.LeaderDuringDelete)
	for name, test := range map[string]struct {
		id       cluster.TopicID
		leader   int32
		replicas []int32
		stays    bool
	}{
		"on other brokers":          {id, deleted, []int32{2, 3}, false},
		"assigned to this broker":   {id, deleted, []int32{2, 1}, true},
		"without an assignment":     {id, deleted, nil, true},
		"another topic of the name": {cluster.TopicID{2}, deleted, []int32{2, 3}, true},
		"without a topic id":        {cluster.TopicID{}, deleted, []int32{2, 3}, true},
		"not deleted":               {id, 2, []int32{2, 3}, true},
	} {
		t.Run(name, func(t *testing.T) {
			b := leaderAfterMetadata(t, id, test.id,
				kmsg.UpdateMetadataRequestTopicPartition{Leader: test.leader, Replicas: test.replicas})
			if _, stays := b.logs.Get(cluster.TopicPartition{Topic: "t"}); stays != test.stays {
				t.Errorf("the log stays: %v, want %v", stays, test.stays)
			}
		})
	}
}

func TestLeftoversThatMayLieInAFailedDirAreAskedForAgain(t *testing.T) {
	b := newTestBroker(t, brokerOptions{offlineDir: true})
	if n, err := b.RemoveLeftovers("gone", cluster.TopicID{1}, []int32{0}, nil); n != 0 || !errors.Is(err, ErrMayLieOffline) {
		t.Errorf("removed %d, %v", n, err)
	}
}

// While a log dir is offline, a later topic of the same name gets its replica in another dir. That is not mistaken
// for the earlier one's, and the record of the leftover stays until the dir is back. Kafka refuses the later topic's
// replica until a restart.
func TestAFailedDirDoesNotDelayALaterTopic(t *testing.T) {
	b := newTestBroker(t, brokerOptions{offlineDir: true})
	b.alive(1)
	tp := cluster.TopicPartition{Topic: "t"}
	old, next := cluster.TopicID{1}, cluster.TopicID{2}
	if code := b.leadCode(leadState{topic: "t", id: old, leader: 1, isr: []int32{1}}); code != cluster.KafkaStorageError {
		t.Fatalf("the replica that may lie in the failed dir: %s", code)
	}
	if code := b.leadCode(leadState{topic: "t", id: old, leader: 1, isr: []int32{1}, isNew: true}); code != cluster.KafkaStorageError {
		t.Errorf("the same topic, called new: %s", code)
	}
	if code := b.leadCode(leadState{topic: "t", id: next, leader: 1, isr: []int32{1}}); code != cluster.KafkaStorageError {
		t.Errorf("a later topic that may have been here before: %s", code)
	}
	b = newTestBroker(t, brokerOptions{offlineDir: true})
	b.alive(1)
	b.leadCode(leadState{topic: "t", id: old, leader: 1, isr: []int32{1}})
	if code := b.leadCode(leadState{topic: "t", id: next, leader: 1, isr: []int32{1}, isNew: true}); code != cluster.None {
		t.Errorf("a later topic that is new: %s", code)
	}
	if _, state := b.Partition(tp); state != HostedOnline {
		t.Errorf("its replica is %v", state)
	}
	if n, err := b.RemoveLeftovers("t", old, []int32{0}, nil); n != 0 || !errors.Is(err, ErrMayLieOffline) {
		t.Errorf("removed %d of the earlier topic, %v", n, err)
	}
	if log, ok := b.logs.Get(tp); !ok || log.TopicID() != next {
		t.Error("the later topic's log is gone")
	}
}

// leadCode sends one partition's LeaderAndIsr with its topic id and returns the partition's error code.
func (b *testBroker) leadCode(s leadState) cluster.ErrorCode {
	b.t.Helper()
	resp := b.HandleLeaderAndISR(leaderAndISRRequest(7, s))
	return cluster.ErrorCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// If a replica's log belongs to another topic, the controller replaces it by a new log. An existing replica has lost
// its records then. It must not lead while another member of the ISR may have them.
func TestAReplacedLogLeadsOnlyIfTheReplicaIsNew(t *testing.T) {
	tp, old, id := cluster.TopicPartition{Topic: "t"}, cluster.TopicID{1}, cluster.TopicID{2}
	for _, tc := range []struct {
		name  string
		isNew bool
		isr   []int32
		want  cluster.ErrorCode
	}{
		{"a new replica", true, []int32{1, 2}, cluster.None},
		{"an existing replica", false, []int32{1, 2}, cluster.KafkaStorageError},
		{"no other replica may have the records", false, []int32{1}, cluster.None},
	} {
		t.Run(tc.name, func(t *testing.T) {
			b := newTestBroker(t, brokerOptions{})
			b.alive(1, 2)
			log, err := b.logs.GetOrCreate(tp, old, true)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := log.AppendAsLeader(testBatch("other"), commitlog.AppendOptions{}); err != nil {
				t.Fatal(err)
			}
			state := leadState{topic: "t", id: id, leader: 1, le: 3, isr: tc.isr, isNew: tc.isNew}
			for range 2 {
				if code := b.leadCode(state); code != cluster.InconsistentTopicID {
					t.Fatalf("the log of another topic: %s", code)
				}
			}
			b.HandleStopReplica(stopRequest(3, false, stop{tp: tp, epoch: -1, delete: true}))
			state.isNew = true
			if code := b.leadCode(state); code != tc.want {
				t.Errorf("the new log: %s, want %s", code, tc.want)
			}
		})
	}
}

// A follower sets a kept log aside and copies the records from its leader. Until it has done so, it must not lead with
// the new log.
func TestAFollowerThatSetItsKeptLogAsideRefusesToLead(t *testing.T) {
	b := newTestBroker(t, brokerOptions{})
	b.alive(1, 2)
	tp, id := cluster.TopicPartition{Topic: "t"}, cluster.TopicID{1}
	b.lead(leadState{topic: "t", id: id, leader: 1, isr: []int32{1, 2}, isNew: true})
	b.produce(1, tp, "x")
	log, _ := b.logs.Get(tp)
	if err := log.Keep(); err != nil {
		t.Fatal(err)
	}
	if code := b.leadCode(leadState{topic: "t", id: id, leader: 2, le: 1, isr: []int32{1, 2}}); code != cluster.None {
		t.Fatal(code)
	}
	if code := b.leadCode(leadState{topic: "t", id: id, leader: 1, le: 2, isr: []int32{1, 2}}); code != cluster.KafkaStorageError {
		t.Errorf("leads with a new log: %s", code)
	}
}

// A partition can be without a leader for a moment, for example while its brokers start. A kept log may then be the
// only one with the records.
func TestAKeptLogIsNotSetAsideWithoutALeader(t *testing.T) {
	b := newTestBroker(t, brokerOptions{})
	b.alive(1)
	tp, id := cluster.TopicPartition{Topic: "t"}, cluster.TopicID{1}
	b.lead(leadState{topic: "t", id: id, leader: 1, isr: []int32{1}, isNew: true})
	b.produce(1, tp, "x")
	log, _ := b.logs.Get(tp)
	if err := log.Keep(); err != nil {
		t.Fatal(err)
	}
	for i, leader := range []int32{-1, 2, 1} { // none, one that is not alive, this one
		if code := b.leadCode(leadState{topic: "t", id: id, leader: leader, le: int32(i + 1), isr: []int32{1}}); code != cluster.None {
			t.Fatalf("with leader %d: %s", leader, code)
		}
	}
	if now, there := b.logs.Get(tp); !there || now.LogEndOffset() != 1 || now.Kept() {
		t.Errorf("the leader's log: %v, %v", now, there)
	}
}
