package txn

import (
	"testing"

	"klamm/internal/protocol/cluster"
)

var unverifiedCommit = End{ID: "x", ProducerID: 1, Commit: true, Unverified: true}

// inStore answers the question of the last request. A zero value stands for a deleted topic.
func (s *script) inStore(present cluster.TopicCreation) {
	a := CreationsAnswer{ID: "x", Token: s.tokens}
	if present != (cluster.TopicCreation{}) {
		a.Topics = map[string]cluster.TopicCreation{"t": present}
	}
	s.step(a)
}

// wantOutcome checks the answer to the last request, which is a commit.
func (s *script) wantOutcome(commits bool) {
	s.t.Helper()
	s.complete(cluster.None)
	if commits {
		s.want("commit", s.answers[s.tokens], asProducer(1, 0))
		return
	}
	s.want("commit", s.answers[s.tokens], refused(cluster.InvalidProducerIDMapping))
	s.want("state", s.state(), CompleteAbort)
	s.want("the next epoch", s.init(1, 0), asProducer(1, 1))
}

// A leader has accepted records for the new topic, and those in the deleted one are gone.
func TestATransactionDoesNotCommitInATopicThatWasCreatedAgain(t *testing.T) {
	for name, prepare := range map[string]func(*script) End{
		"without verification": func(*script) End { return unverifiedCommit },
		"beside Kafka": func(s *script) End {
			s.core.cfg.SharedWithKafka, s.core.version = true, 0
			return End{ID: "x", ProducerID: 1, Commit: true}
		},
		"after Kafka has left": func(s *script) End {
			s.core.cfg.SharedWithKafka, s.now = true, s.now+1
			s.step(VersionChanged{Version: 2})
			return End{ID: "x", ProducerID: 1, Commit: true}
		},
	} {
		t.Run(name, func(t *testing.T) {
			for id, commits := range map[cluster.TopicID]bool{topicT(0).TopicID: true, {}: true, {9}: false} {
				s := newScript(t)
				s.open()
				s.want("commit, before the answer", s.ask(prepare(s)), nil)
				s.want("questions", s.asked, []Effect{AskCreations{ID: "x", Token: s.tokens, Topics: []string{"t"}, IDsOnly: true}})
				s.inStore(cluster.TopicCreation{ID: id})
				s.wantOutcome(commits)
			}
		})
	}
}

func TestACommitAmongKlammsBrokersDoesNotNeedTheStore(t *testing.T) {
	s := newScript(t)
	s.core.cfg.SharedWithKafka = true
	s.step(VersionChanged{Version: 2})
	s.open()
	s.want("commit", s.end(1, 0, true), asProducer(1, 0))
	s.want("questions", len(s.asked), 0)
}

func TestATopicWithoutAnIDIsKnownByItsCreation(t *testing.T) {
	add := func(p int32) AddPartitions {
		return AddPartitions{ID: "x", ProducerID: 1, Partitions: []Partition{{TopicPartition: topicT(p).TopicPartition}}}
	}
	for _, c := range []struct {
		first, atCommit int64
		commits         bool
	}{{7, 7, true}, {7, 0, true}, {7, 8, false}, {0, 8, false}} {
		s := newScript(t)
		s.core.cfg.NoTopicIDs = true
		s.init(-1, -1)
		s.want("the first partition, before the answer", s.ask(add(0)), nil)
		s.inStore(cluster.TopicCreation{Change: c.first})
		s.want("the first partition", s.answers[s.tokens], fine)
		s.want("another partition of the topic", s.ask(add(1)), fine)
		s.asked = nil
		s.want("commit, before the answer", s.end(1, 0, true), nil)
		s.want("questions", s.asked, []Effect{AskCreations{ID: "x", Token: s.tokens, Topics: []string{"t"}}})
		s.inStore(cluster.TopicCreation{Change: c.atCommit})
		s.wantOutcome(c.commits)
	}
}

func TestAnAbortAlsoEndsTheRecordsInANewTopicOfTheName(t *testing.T) {
	s := newScript(t)
	s.open()
	s.want("another partition", s.add(1, 0, 1), fine)
	s.end(1, 0, false)
	deleted := s.markers[0]
	s.complete(cluster.UnknownTopicOrPartition)
	s.step(TopicAnswer{Marker: deleted, Gone: true, Present: cluster.TopicCreation{ID: cluster.TopicID{9}, Partitions: 1}})
	again := deleted
	again.Partition.TopicID = cluster.TopicID{9}
	s.want("markers", s.markers, []Marker{again})
	s.step(MarkerDone{Marker: deleted})
	s.want("state after a late answer of the deleted topic", s.state(), PrepareAbort)
	s.complete(cluster.None)
	s.want("state", s.state(), CompleteAbort)
}

// The marker was retried for ever, and the producer could not begin another transaction.
func TestATransactionEndsIfATopicWithoutAnIDHasFewerPartitionsNow(t *testing.T) {
	for partitions, want := range map[int32]State{1: CompleteAbort, 2: PrepareAbort} {
		s := newScript(t)
		s.init(-1, -1)
		s.ask(AddPartitions{ID: "x", ProducerID: 1, Partitions: []Partition{{TopicPartition: topicT(1).TopicPartition}}})
		s.end(1, 0, false)
		m := s.markers[0]
		s.complete(cluster.UnknownTopicOrPartition)
		s.step(TopicAnswer{Marker: m, Present: cluster.TopicCreation{Partitions: partitions}})
		s.want("state", s.state(), want)
	}
}

func TestACommitInAReplacedTopicFailsWhileItsAbortIsRefused(t *testing.T) {
	s := newScript(t)
	s.open()
	s.refuse = true
	s.ask(unverifiedCommit)
	s.inStore(cluster.TopicCreation{ID: cluster.TopicID{9}})
	s.want("commit", s.answers[s.tokens], refused(cluster.CoordinatorNotAvailable))
	s.want("state", s.state(), Ongoing)
}

func TestACommitIsRepeatedIfTheStoreDoesNotAnswer(t *testing.T) {
	s := newScript(t)
	s.open()
	s.ask(unverifiedCommit)
	s.step(CreationsAnswer{ID: "x", Token: s.tokens, Failed: true})
	s.want("commit after a failure", s.answers[s.tokens], refused(cluster.ConcurrentTransactions))
	s.ask(unverifiedCommit)
	s.fire(TimerWait, commitWaitMs)
	s.want("commit without an answer", s.answers[s.tokens], refused(cluster.ConcurrentTransactions))
	s.ask(unverifiedCommit)
	s.step(CreationsAnswer{ID: "x", Token: s.tokens - 1})
	s.want("commit after the answer to an earlier one", s.answers[s.tokens], nil)
	s.step(CreationsAnswer{ID: "x", Token: s.tokens})
	s.want("commit after its own answer", s.answers[s.tokens], asProducer(1, 0))
}
