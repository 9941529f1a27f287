package api

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/txn"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// AddPartitionsToTxn, key 24, versions 0-5.
//
// Clients send v0-3 and need WRITE on the transactional id and on the topics. Either all partitions are added or none.
// If one fails, the others are answered with OPERATION_NOT_ATTEMPTED.
//
// Brokers send v4-5, with CLUSTER_ACTION. A leader asks whether partitions are in a transaction, or adds them for
// clients of transaction.version 2 (KIP-890). One request covers several transactions.
//
//	v2  PRODUCER_FENCED
//	v3  flexible
//	v5  TRANSACTION_ABORTABLE for partitions that are not in the transaction; INVALID_TXN_STATE before
func (h *Handlers) handleAddPartitionsToTxn(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.AddPartitionsToTxnRequest)
	if req.Version < 4 {
		h.addClientPartitions(r, req)
		return
	}
	resp := req.ResponseKind().(*kmsg.AddPartitionsToTxnResponse)
	if !h.allowedOnCluster(r, acl.ClusterAction) {
		resp.ErrorCode = int16(cluster.ClusterAuthorizationFailed)
		r.Respond(resp, 0)
		return
	}
	resp.Transactions = make([]kmsg.AddPartitionsToTxnResponseTransaction, len(req.Transactions))
	one := afterAll(len(req.Transactions), func() { r.Respond(resp, 0) })
	for i := range req.Transactions {
		h.answerBroker(&req.Transactions[i], &resp.Transactions[i], req.Version, one)
	}
}

// answerBroker asks the coordinator about one transaction of a broker's request and sets its part of the answer.
func (h *Handlers) answerBroker(t *kmsg.AddPartitionsToTxnRequestTransaction, out *kmsg.AddPartitionsToTxnResponseTransaction, version int16, done func()) {
	var parts []txn.Partition
	for _, topic := range t.Topics {
		id := cmp.Or(wire.TaggedTopicID(&topic.UnknownTags), h.d.Cache.Image().TopicID(topic.Topic))
		for _, p := range topic.Partitions {
			parts = append(parts, txn.Partition{TopicPartition: cluster.TopicPartition{Topic: topic.Topic, Partition: p}, TopicID: id})
		}
	}
	answer := func(code cluster.ErrorCode, codes []cluster.ErrorCode) {
		out.TransactionalID = t.TransactionalID
		for _, topic := range t.Topics {
			to := kmsg.NewAddPartitionsToTxnResponseTransactionTopic()
			to.Topic = topic.Topic
			for _, p := range topic.Partitions {
				c := code
				if c == cluster.None && len(codes) > 0 {
					c, codes = codes[0], codes[1:]
				}
				to.Partitions = append(to.Partitions, kmsg.AddPartitionsToTxnResponseTransactionTopicPartition{Partition: p, ErrorCode: transactionCode(c, version, 2, 5)})
			}
			out.Topics = append(out.Topics, to)
		}
		done()
	}
	if t.VerifyOnly {
		h.d.TxnCoordinator.Ask("", txn.Verify{ID: t.TransactionalID, ProducerID: t.ProducerID, Epoch: t.ProducerEpoch, Partitions: parts}, func(v any) {
			res := v.(txn.VerifyResult)
			answer(res.Err, res.Errs)
		})
		return
	}
	if codes := h.unknownPartitions(parts); codes != nil {
		answer(cluster.None, codes)
		return
	}
	h.d.TxnCoordinator.Ask("", txn.AddPartitions{ID: t.TransactionalID, ProducerID: t.ProducerID, Epoch: t.ProducerEpoch, Partitions: parts, Version: 2},
		func(v any) { answer(v.(txn.ErrorResult).Err, nil) })
}

// unknownPartitions returns the code for each partition if this broker does not know one of them, and otherwise nil.
// The topic may be deleted, and the producer's last transaction may have ended without a marker there. A leader that
// has not learned of the deletion would then append to that transaction.
func (h *Handlers) unknownPartitions(parts []txn.Partition) (codes []cluster.ErrorCode) {
	im := h.d.Cache.Image()
	for i, p := range parts {
		if id := im.TopicID(p.Topic); h.d.Replicas.Exists(im, p.TopicPartition) && (id.IsZero() || p.TopicID.IsZero() || id == p.TopicID) {
			continue
		}
		if codes == nil {
			codes = slices.Repeat([]cluster.ErrorCode{cluster.OperationNotAttempted}, len(parts))
		}
		codes[i] = cluster.UnknownTopicOrPartition
	}
	return codes
}

// addClientPartitions serves v0-3.
func (h *Handlers) addClientPartitions(r *wire.Request, req *kmsg.AddPartitionsToTxnRequest) {
	var parts []txn.Partition
	var codes []cluster.ErrorCode // parallel to parts
	mayWrite := h.allowed(r, acl.Write, acl.TransactionalID, req.TransactionalID)
	isRefused := false
	im := h.d.Cache.Image()
	for _, t := range req.Topics {
		mayWriteTopic := mayWrite && !cluster.IsInternalTopic(t.Topic) && h.allowed(r, acl.Write, acl.Topic, t.Topic)
		for _, p := range t.Partitions {
			tp := cluster.TopicPartition{Topic: t.Topic, Partition: p}
			code := cluster.None
			switch {
			case !mayWrite:
				code = cluster.TransactionalIDAuthorizationFailed
			case !mayWriteTopic:
				code = cluster.TopicAuthorizationFailed
			case !h.d.Replicas.Exists(im, tp):
				code = cluster.UnknownTopicOrPartition
			}
			isRefused = isRefused || code != cluster.None
			parts, codes = append(parts, h.txnPartition(tp)), append(codes, code)
		}
	}
	answer := func(code cluster.ErrorCode) {
		resp := req.ResponseKind().(*kmsg.AddPartitionsToTxnResponse)
		for _, t := range req.Topics {
			out := kmsg.NewAddPartitionsToTxnResponseTopic()
			out.Topic = t.Topic
			for _, p := range t.Partitions {
				c := codes[0]
				if codes = codes[1:]; c == cluster.None {
					c = code
				}
				out.Partitions = append(out.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: p, ErrorCode: transactionCode(c, req.Version, 2, 5)})
			}
			resp.Topics = append(resp.Topics, out)
		}
		r.Respond(resp, 0)
	}
	if isRefused {
		answer(cluster.OperationNotAttempted)
		return
	}
	h.d.TxnCoordinator.Ask(r.Conn.Client(), txn.AddPartitions{ID: req.TransactionalID, Conn: r.Conn.ID(), ProducerID: req.ProducerID, Epoch: req.ProducerEpoch, Partitions: parts},
		func(v any) { answer(v.(txn.ErrorResult).Err) })
}
