package txn

import (
	"testing"

	"klamm/internal/cluster"
)

// A leader that does not verify has accepted records for the new topic, and those in the deleted one are gone.
func TestATransactionDoesNotCommitInATopicThatWasCreatedAgain(t *testing.T) {
	for present, commits := range map[cluster.TopicID]bool{topicT(0).TopicID: true, {9}: false} {
		s := newScript(t)
		s.open()
		got := s.ask(End{ID: "x", ProducerID: 1, Commit: true, TopicID: func(string) cluster.TopicID { return present }})
		s.complete(cluster.None)
		if commits {
			s.want("commit", got, asProducer(1, 0))
			continue
		}
		s.want("commit", got, refused(cluster.InvalidProducerIDMapping))
		s.want("state", s.state(), CompleteAbort)
		s.want("the next epoch", s.init(1, 0), asProducer(1, 1))
	}
}

func TestACommitInAReplacedTopicFailsWhileItsAbortIsRefused(t *testing.T) {
	s := newScript(t)
	s.open()
	s.refuse = true
	got := s.ask(End{ID: "x", ProducerID: 1, Commit: true, TopicID: func(string) cluster.TopicID { return cluster.TopicID{9} }})
	s.want("commit", got, refused(cluster.CoordinatorNotAvailable))
	s.want("state", s.state(), Ongoing)
}

func commitKnowing(present cluster.TopicID, askStore bool) End {
	return End{ID: "x", ProducerID: 1, Commit: true, TopicID: func(string) cluster.TopicID { return present }, AskStore: askStore}
}

func TestTheStoreDecidesACommitIfTheMetadataMayBeBehind(t *testing.T) {
	for name, request := range map[string]End{
		"the metadata lacks the topic":   commitKnowing(cluster.TopicID{}, false),
		"the metadata has the old topic": commitKnowing(topicT(0).TopicID, true),
	} {
		for inStore, commits := range map[cluster.TopicID]bool{topicT(0).TopicID: true, {}: true, {9}: false} {
			t.Run(name, func(t *testing.T) {
				s := newScript(t)
				s.open()
				s.want("commit, before the answer", s.ask(request), nil)
				s.want("questions", s.asked, []Effect{AskTopicIDs{"x", s.tokens, []string{"t"}}})
				s.step(TopicIDsAnswer{ID: "x", Token: s.tokens, IDs: map[string]cluster.TopicID{"t": inStore}})
				s.complete(cluster.None)
				if commits {
					s.want("commit", s.answers[s.tokens], asProducer(1, 0))
					return
				}
				s.want("commit", s.answers[s.tokens], refused(cluster.InvalidProducerIDMapping))
				s.want("state", s.state(), CompleteAbort)
			})
		}
	}
}

func TestACommitIsRepeatedIfTheStoreDoesNotAnswer(t *testing.T) {
	s := newScript(t)
	s.open()
	request := commitKnowing(topicT(0).TopicID, true)
	s.ask(request)
	s.step(TopicIDsAnswer{ID: "x", Token: s.tokens, Failed: true})
	s.want("commit after a failure", s.answers[s.tokens], refused(cluster.ConcurrentTransactions))
	s.ask(request)
	s.fire(TimerWait, commitWaitMs)
	s.want("commit without an answer", s.answers[s.tokens], refused(cluster.ConcurrentTransactions))
	s.ask(request)
	s.step(TopicIDsAnswer{ID: "x", Token: s.tokens - 1})
	s.want("commit after the answer to an earlier one", s.answers[s.tokens], nil)
	s.step(TopicIDsAnswer{ID: "x", Token: s.tokens})
	s.want("commit after its own answer", s.answers[s.tokens], asProducer(1, 0))
}
