package txn

import (
	"testing"

	"klamm/internal/protocol/cluster"
)

func TestTheQuestionOfAMergeOnlyAbortsTheTransactionsOfItsStandIn(t *testing.T) {
	const otherProducer = 99
	for name, c := range map[string]struct {
		topicID   cluster.TopicID // the transaction has written to 1
		isOthers  bool
		inStandIn bool
		state     State
		verdict   Verdict
	}{
		"about its producer":             {cluster.TopicID{1}, false, true, CompleteAbort, Undecided},
		"about another producer":         {cluster.TopicID{1}, true, true, CompleteAbort, UnknownProducer},
		"about an earlier topic":         {cluster.TopicID{2}, false, true, Ongoing, MustAbort},
		"of a leader instead of a merge": {cluster.TopicID{1}, false, false, Ongoing, Undecided},
	} {
		t.Run(name, func(t *testing.T) {
			s, p := newProducerScript(t)
			s.want("AddPartitions", s.addWith(p, 2), fine)
			open := Open{Partition: topicT(0), ProducerID: p.ProducerID, Epoch: p.Epoch, InStandIn: c.inStandIn}
			open.Partition.TopicID = c.topicID
			if c.isOthers {
				open.ProducerID = otherProducer
			}
			s.want("verdict", s.ask(Judge{Transactions: []Open{open}}).(JudgeResult).Verdicts[0], c.verdict)
			s.complete(cluster.None)
			s.want("state", s.state(), c.state)
		})
	}
}
