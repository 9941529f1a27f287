package verifier

import (
	"fmt"
	"maps"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// waiting is a question without an answer.
type waiting struct {
	Question
	done func(Answer)
}

func (w *waiting) fail(code cluster.ErrorCode) {
	codes := make([]cluster.ErrorCode, len(w.Partitions))
	for i := range codes {
		codes[i] = code
	}
	w.done(Answer{Codes: codes})
}

// batch is a request and the questions that it contains.
type batch struct {
	waiting      []*waiting
	transactions []*transaction
	byID         map[string]*transaction
}

// transaction is a transaction in a request, with the partitions of all its questions.
type transaction struct {
	Question
	codes map[cluster.TopicPartition]cluster.ErrorCode // filled in from the response
}

// fits reports whether a question has the same producer and kind, and means the same topics by their names.
func (t *transaction) fits(q Question) bool {
	for topic, id := range q.TopicIDs {
		if other, known := t.TopicIDs[topic]; known && other != id {
			return false
		}
	}
	return t.ProducerID == q.ProducerID && t.ProducerEpoch == q.ProducerEpoch && t.Add == q.Add
}

// merge selects the questions for the next request and returns the others as rest. A request may contain a
// transactional id only once. So questions about another producer with the same id, or of the other kind, have to wait.
func merge(queue []*waiting) (b *batch, rest []*waiting) {
	b = &batch{byID: map[string]*transaction{}}
	for _, w := range queue {
		t := b.byID[w.TransactionalID]
		if t == nil {
			t = &transaction{Question: w.Question, codes: map[cluster.TopicPartition]cluster.ErrorCode{}}
			t.Partitions, t.TopicIDs = nil, map[string]cluster.TopicID{}
			b.byID[w.TransactionalID] = t
			b.transactions = append(b.transactions, t)
		} else if !t.fits(w.Question) {
			rest = append(rest, w)
			continue
		}
		b.waiting = append(b.waiting, w)
		maps.Copy(t.TopicIDs, w.TopicIDs)
		for _, tp := range w.Partitions {
			if _, known := t.codes[tp]; !known {
				t.codes[tp] = cluster.CoordinatorNotAvailable // until the response has another code
				t.Partitions = append(t.Partitions, tp)
			}
		}
	}
	return b, rest
}

func (b *batch) request(version int16) *kmsg.AddPartitionsToTxnRequest {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.Version = version
	for _, t := range b.transactions {
		out := kmsg.NewAddPartitionsToTxnRequestTransaction()
		out.TransactionalID, out.ProducerID, out.ProducerEpoch, out.VerifyOnly = t.TransactionalID, t.ProducerID, t.ProducerEpoch, !t.Add
		var topics cluster.Grouped[kmsg.AddPartitionsToTxnRequestTransactionTopic]
		for _, tp := range t.Partitions {
			topic := topics.Topic(tp.Topic, func() kmsg.AddPartitionsToTxnRequestTransactionTopic {
				topic := kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: tp.Topic}
				wire.TagTopicID(&topic.UnknownTags, t.TopicIDs[tp.Topic])
				return topic
			})
			topic.Partitions = append(topic.Partitions, tp.Partition)
		}
		out.Topics = topics.Topics
		req.Transactions = append(req.Transactions, out)
	}
	return req
}

// answer passes the error codes of the response to the questions. If the whole request has failed, it returns an error
// and answers no question.
func (b *batch) answer(r kmsg.Response) error {
	resp := r.(*kmsg.AddPartitionsToTxnResponse)
	if code := cluster.ErrorCode(resp.ErrorCode); code != cluster.None {
		return fmt.Errorf("the coordinator refused AddPartitionsToTxn with %v; brokers need CLUSTER_ACTION on the cluster", code)
	}
	for _, t := range resp.Transactions {
		asked := b.byID[t.TransactionalID]
		if asked == nil {
			continue
		}
		for _, topic := range t.Topics {
			for _, p := range topic.Partitions {
				asked.codes[cluster.TopicPartition{Topic: topic.Topic, Partition: p.Partition}] = cluster.ErrorCode(p.ErrorCode)
			}
		}
	}
	for _, w := range b.waiting {
		codes := make([]cluster.ErrorCode, len(w.Partitions))
		for i, tp := range w.Partitions {
			codes[i] = b.byID[w.TransactionalID].codes[tp]
		}
		w.done(Answer{Codes: codes})
	}
	return nil
}
