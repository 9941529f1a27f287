package txn

import (
	"testing"

	"klamm/internal/protocol/cluster"
)

const begunMs = 1_000_000

var justBefore = cluster.TopicCreation{ID: topicT(0).TopicID, AtMs: begunMs - 1}

// takenOver returns a coordinator that has loaded an open transaction in t-0 from a record of Kafka. Its clock is
// behind that of the former coordinator by the given time.
func takenOver(t *testing.T, behind Time) *script {
	s := newScript(t)
	s.now = begunMs
	s.open()
	s.now -= behind
	s.core.cfg.SharedWithKafka = true
	next := s.again()
	next.want("questions", next.asked, []Effect{AskCreations{ID: "x", Topics: []string{"t"}}})
	return next
}

func (s *script) created(c cluster.TopicCreation) {
	s.step(CreationsAnswer{ID: "x", Topics: map[string]cluster.TopicCreation{"t": c}})
}

func TestATransactionOfKafkaCommitsOnlyInOlderTopics(t *testing.T) {
	for name, c := range map[string]struct {
		topic   cluster.TopicCreation
		behind  Time
		commits bool
	}{
		"an older topic":                        {topic: justBefore, commits: true},
		"an older topic without an id":          {topic: cluster.TopicCreation{AtMs: justBefore.AtMs}, commits: true},
		"a newer topic":                         {topic: cluster.TopicCreation{ID: justBefore.ID, AtMs: begunMs + 1}},
		"a topic of the same millisecond":       {topic: cluster.TopicCreation{ID: justBefore.ID, AtMs: justBefore.AtMs + 1}},
		"a deleted topic":                       {},
		"a store without times":                 {topic: cluster.TopicCreation{ID: justBefore.ID}},
		"a former coordinator's clock is ahead": {topic: justBefore, behind: 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := takenOver(t, c.behind)
			s.want("commit, before the check", s.end(1, 0, true), nil)
			s.created(c.topic)
			if c.commits {
				s.inStore(c.topic)
				s.want("commit", s.answers[s.tokens], asProducer(1, 0))
				s.want("topic of the marker", s.markers[0].Partition.TopicID, c.topic.ID)
				return
			}
			s.want("commit", s.answers[s.tokens], refused(cluster.InvalidProducerIDMapping))
			s.complete(cluster.None)
			s.want("state", s.state(), CompleteAbort)
			s.want("the next epoch", s.init(1, 0), asProducer(1, 1))
		})
	}
}

// The store answers, the topic is created again, and the requests for the new one arrive before that answer.
func TestATransactionOfKafkaKeepsTheTopicsThatWereChecked(t *testing.T) {
	s := takenOver(t, 0)
	again := Partition{topicT(0).TopicPartition, cluster.TopicID{9}}
	s.ask(Verify{ID: "x", ProducerID: 1, Partitions: []Partition{again}})
	s.ask(AddPartitions{ID: "x", ProducerID: 1, Partitions: []Partition{again}})
	s.created(justBefore)
	s.want("verification", s.answers[s.tokens-1], VerifyResult{Errs: []cluster.ErrorCode{cluster.TransactionAbortable}})
	s.want("the new topic", s.answers[s.tokens], ErrorResult{cluster.UnknownProducerID})
	s.want("the old one", s.add(1, 0, 1), fine)
	s.want("questions of the next coordinator", len(s.again().asked), 0)
}

func TestTheCheckOfTopicsIsRepeatedUntilItDecides(t *testing.T) {
	s := takenOver(t, 0)
	s.step(CreationsAnswer{ID: "x", Failed: true})
	s.fire(TimerCreations, retryMaxMs)
	s.want("questions after a failure", len(s.asked), 2)
	s.refuse = true
	s.created(cluster.TopicCreation{})
	s.refuse = false
	s.want("commit after a refused abort", s.end(1, 0, true), nil)
	s.fire(TimerCreations, retryMaxMs)
	s.want("questions after it", len(s.asked), 3)
	s.created(cluster.TopicCreation{})
	s.want("state", s.state(), PrepareAbort)
}

func TestAnAbortDoesNotWaitForTheCheckOfTopics(t *testing.T) {
	s := takenOver(t, 0)
	s.want("abort", s.end(1, 0, false), asProducer(1, 0))
	s.complete(cluster.None)
	s.want("the next transaction", s.add(1, 0, 0), fine)
	s.created(cluster.TopicCreation{})
	s.end(1, 0, true)
	s.inStore(justBefore)
	s.want("its commit after the late answer", s.answers[s.tokens], asProducer(1, 0))
}
