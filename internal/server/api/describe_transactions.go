package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/txn"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// DescribeTransactions, key 65, version 0 (KIP-664). It needs DESCRIBE on each transactional id, and shows only topics
// that the client may DESCRIBE. Unknown ids are TRANSACTIONAL_ID_NOT_FOUND, those of other brokers NOT_COORDINATOR. An
// id that is named twice is answered once.
func (h *Handlers) handleDescribeTransactions(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.DescribeTransactionsRequest)
	ids := once(req.TransactionalIDs)
	found := make([]txn.Description, len(ids))
	one := afterAll(len(ids), func() {
		resp := req.ResponseKind().(*kmsg.DescribeTransactionsResponse)
		resp.TransactionStates = make([]kmsg.DescribeTransactionsResponseTransactionState, len(ids))
		for i := range found {
			out := &resp.TransactionStates[i]
			*out = kmsg.NewDescribeTransactionsResponseTransactionState()
			out.TransactionalID = ids[i]
			if code := take(r, describedBytes(found[i].Partitions), cluster.CoordinatorNotAvailable); code != cluster.None {
				found[i] = txn.Description{Err: code}
			}
			h.fillTransaction(r, out, found[i])
		}
		r.Respond(resp, 0)
	})
	for i, id := range ids {
		if !h.allowed(r, acl.Describe, acl.TransactionalID, id) {
			found[i].Err = cluster.TransactionalIDAuthorizationFailed
			one()
			continue
		}
		h.d.TxnCoordinator.Ask(r.Conn.Client(), txn.Describe{ID: id}, func(v any) {
			found[i] = v.(txn.Description)
			one()
		})
	}
}

// describedBytes returns the approximate size of a transaction's partitions in the answer.
func describedBytes(partitions []cluster.TopicPartition) int {
	const perPartition, perTopic = 40, 100
	n := len(partitions) * perPartition
	for i, tp := range partitions {
		if i == 0 || partitions[i-1].Topic != tp.Topic {
			n += perTopic + len(tp.Topic)
		}
	}
	return n
}

func (h *Handlers) fillTransaction(r *wire.Request, out *kmsg.DescribeTransactionsResponseTransactionState, d txn.Description) {
	if out.ErrorCode = int16(d.Err); d.Err != cluster.None {
		return
	}
	out.State, out.TimeoutMillis, out.StartTimestamp, out.ProducerID, out.ProducerEpoch = d.State.String(), d.TimeoutMs, d.StartMs, d.ProducerID, d.Epoch
	for _, tp := range d.Partitions {
		if n := len(out.Topics); n == 0 || out.Topics[n-1].Topic != tp.Topic {
			if !h.allowedQuietly(r, acl.Describe, acl.Topic, tp.Topic) {
				continue
			}
			t := kmsg.NewDescribeTransactionsResponseTransactionStateTopic()
			t.Topic = tp.Topic
			out.Topics = append(out.Topics, t)
		}
		t := &out.Topics[len(out.Topics)-1]
		t.Partitions = append(t.Partitions, tp.Partition)
	}
}
