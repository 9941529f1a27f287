package txn

import (
	"testing"

	"klamm/internal/protocol/cluster"
)

// fire fires a timer of the transactional id after a time.
func (s *script) fire(kind TimerKind, after Time) {
	s.now += after
	s.step(TimerFired{Timer{kind, "x"}})
}

// again returns a script with the next coordinator, which has loaded the records of this one.
func (s *script) again() *script {
	next := newScript(s.t)
	next.core = New(s.core.cfg)
	next.now, next.lastID = s.now, s.lastID
	for _, a := range s.appends {
		for _, r := range a.Records {
			next.step(LoadRecord(r))
		}
	}
	next.step(Loaded{Epoch: s.core.epoch + 1})
	return next
}

// Kafka takes the transition back after a timeout, although the record stays in its log. The next coordinator then
// finds another outcome than the one that clients know.
func TestARecordWithoutAnOutcomeStaysPending(t *testing.T) {
	s := newScript(t)
	s.open()
	s.hold = true
	s.want("commit", s.end(1, 0, true), nil)
	s.fire(TimerWait, commitWaitMs)
	s.want("after its time", s.answers[s.tokens], refused(cluster.CoordinatorNotAvailable))
	s.want("abort", s.end(1, 0, false), nil)
	s.want("more partitions", s.add(1, 0, 1), nil)
	s.fire(TimerWait, waitMs)
	s.want("abort, after its time", s.answers[s.tokens-1], refused(cluster.ConcurrentTransactions))
	s.want("more partitions, after their time", s.answers[s.tokens], ErrorResult{cluster.ConcurrentTransactions})
	s.release()
	s.want("state", s.state(), PrepareCommit)
	s.want("commit, repeated", s.end(1, 0, true), asProducer(1, 0))
}

// Kafka sends thousands of requests a second to a leader that refuses markers.
func TestRefusedMarkersAreSentAgainAfterPauses(t *testing.T) {
	s := newScript(t)
	s.open()
	s.end(1, 0, true)
	sent := 0
	for range 10_000 { // milliseconds
		sent += len(s.markers)
		s.complete(cluster.NotEnoughReplicas)
		s.fire(TimerRetry, 1)
	}
	if sent < 10 || sent > 20 {
		t.Errorf("%d markers in ten seconds to a leader that refuses them", sent)
	}
	s.fire(TimerRetry, retryMaxMs)
	s.complete(cluster.None)
	s.want("state", s.state(), CompleteCommit)
}

// The response with the epoch may be lost together with the coordinator.
func TestTheNextCoordinatorRepeatsAnEpoch(t *testing.T) {
	s := newScript(t)
	s.core.version, s.core.cfg.Version = 2, 2 // records of version 0 have no field for it
	s.want("the first epoch", s.init(-1, -1), asProducer(1, 0))
	s.want("the next one", s.init(1, 0), asProducer(1, 1))
	next := s.again()
	next.want("repeated at the next coordinator", next.init(1, 0), asProducer(1, 1))
	next.want("from another instance", next.init(1, 5), refused(cluster.ProducerFenced))
}

// The protocol names topics, not their ids. Kafka commits the records in the new topic and loses those in the old one.
func TestATransactionEndsInATopicThatIsDeletedAndCreatedAgain(t *testing.T) {
	for version, want := range map[int16]cluster.ErrorCode{0: cluster.UnknownProducerID, 2: cluster.TransactionAbortable} {
		s := newScript(t)
		s.open()
		again := topicT(0)
		again.TopicID = cluster.TopicID{9}
		s.want("verification", s.ask(Verify{ID: "x", ProducerID: 1, Partitions: []Partition{again, topicT(0)}}),
			VerifyResult{Errs: []cluster.ErrorCode{cluster.TransactionAbortable, cluster.None}})
		s.want("a write to the new topic", s.ask(AddPartitions{ID: "x", ProducerID: 1, Partitions: []Partition{again}, Version: version}), ErrorResult{want})
		s.want("abort", s.end(1, 0, false), asProducer(1, 0))
		s.want("topic of the marker", s.markers[0].Partition, topicT(0))
		m := s.markers[0]
		s.complete(cluster.UnknownTopicOrPartition)
		s.step(TopicAnswer{Marker: m, Gone: true})
		s.want("state", s.state(), CompleteAbort)
	}
}

// Only a broker that has missed the deletion costs the producer an error, and only one.
func TestAProducerContinuesInANewTopicOfTheSameName(t *testing.T) {
	for left, want := range map[bool]cluster.ErrorCode{false: cluster.None, true: cluster.UnknownProducerID} {
		s := newScript(t)
		s.open()
		s.end(1, 0, true)
		m := s.markers[0]
		s.complete(cluster.UnknownTopicOrPartition)
		s.step(TopicAnswer{Marker: m, Gone: true, ReplicasLeft: left})
		again := topicT(0)
		again.TopicID = cluster.TopicID{9}
		s.want("the same epoch", s.ask(AddPartitions{ID: "x", ProducerID: 1, Partitions: []Partition{again}}), ErrorResult{want})
		if left {
			s.want("the next epoch", s.init(1, 0), asProducer(1, 1))
			s.want("with it", s.ask(AddPartitions{ID: "x", ProducerID: 1, Epoch: 1, Partitions: []Partition{again}}), fine)
		}
	}
}

// Each question reads the metadata store several times, and a topic can have thousands of partitions.
func TestTheStoreIsAskedOnceAboutADeletedTopic(t *testing.T) {
	s := newScript(t)
	s.open()
	s.want("more partitions", s.ask(AddPartitions{ID: "x", ProducerID: 1, Partitions: []Partition{topicT(1), topicT(2)}}), fine)
	s.end(1, 0, true)
	for _, gone := range []bool{false, true} {
		s.want("markers", len(s.markers), 3)
		s.asked = nil
		s.complete(cluster.UnknownTopicOrPartition)
		s.want("questions", len(s.asked), 1)
		s.step(TopicAnswer{Marker: s.asked[0].(AskTopic).Marker, Gone: gone})
		s.fire(TimerRetry, retryMaxMs)
	}
	s.want("state", s.state(), CompleteCommit)
}

// Kafka refuses the partitions, and then the abort with an error that ends the application.
func TestAProducerCanAbortWhileItsLastCommitIsCompleted(t *testing.T) {
	s := newScript(t)
	s.open()
	s.want("commit", s.end(1, 0, true), asProducer(1, 0))
	s.want("the next transaction", s.add(1, 0, 1), nil)
	s.want("its abort", s.end(1, 0, false), nil)
	s.complete(cluster.None)
	s.want("the next transaction", s.answers[s.tokens-1], fine)
	s.want("its abort", s.answers[s.tokens], asProducer(1, 0))
	s.want("state", s.state(), PrepareAbort)
}

func TestACommitWaitsUntilItIsVisible(t *testing.T) {
	s := newScript(t)
	s.core.cfg.CommitVisible = true
	s.open()
	s.want("commit", s.end(1, 0, true), nil)
	s.want("commit, repeated", s.end(1, 0, true), nil)
	s.complete(cluster.None)
	s.want("with its markers", []any{s.answers[s.tokens-1], s.answers[s.tokens]}, []any{asProducer(1, 0), asProducer(1, 0)})

	s.want("another transaction", s.add(1, 0, 0), fine)
	s.want("commit", s.end(1, 0, true), nil)
	s.fire(TimerWait, visibleWaitMs)
	s.want("without a leader for the partition", s.answers[s.tokens], asProducer(1, 0))
	s.complete(cluster.None)

	s.want("a third transaction", s.add(1, 0, 0), fine)
	s.want("abort", s.end(1, 0, false), asProducer(1, 0))
}

// A Kafka broker that coordinates a group loses the offsets of two transactions if the second ones arrive before it has
// applied the marker of the first, which it does after its response.
func TestOffsetsPauseBetweenTransactionsBesideKafka(t *testing.T) {
	offsets := Partition{TopicPartition: cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic, Partition: 3}}
	for _, test := range []struct {
		name   string
		cfg    Config
		pauses bool
	}{
		{"beside Kafka", Config{SharedWithKafka: true}, true},
		{"klamm alone on ZooKeeper", Config{SharedWithKafka: true, Version: 2}, false},
		{"klamm alone", Config{}, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newScript(t)
			test.cfg.MaxTimeoutMs, test.cfg.ExpirationMs = 100_000, 500_000
			s.core = New(test.cfg)
			s.step(Loaded{Epoch: 5})
			add := AddPartitions{ID: "x", ProducerID: 1, Partitions: []Partition{offsets}}
			s.open()
			s.want("the first offsets", s.ask(add), fine)
			s.end(1, 0, true)
			s.inStore(cluster.TopicCreation{ID: topicT(0).TopicID})
			s.complete(cluster.None)
			s.want("records of the next transaction", s.add(1, 0, 0), fine)
			if got := s.ask(add); (got == nil) != test.pauses {
				t.Errorf("offsets of the next transaction: %v", got)
			}
			s.fire(TimerOffsets, offsetsPauseMs)
			s.want("offsets after the pause", s.answers[s.tokens], fine)
		})
	}
}

// The partition reports the epoch of the next coordinator, and the producer's next transaction.
func TestADeposedCoordinatorDoesNotAdoptTheEpochOfItsSuccessor(t *testing.T) {
	for _, refusal := range []cluster.ErrorCode{cluster.TransactionCoordinatorFenced, cluster.InvalidProducerEpoch} {
		s := newScript(t)
		s.open()
		s.end(1, 0, true)
		m := s.markers[0]
		s.complete(refusal)
		s.hold = true // a deposed coordinator cannot commit records
		s.step(ProducerAnswer{Marker: m, Open: true, CoordinatorEpoch: 6})
		s.fire(TimerRetry, retryMaxMs)
		s.want("markers after "+refusal.String(), len(s.markers), 0)
	}
}
