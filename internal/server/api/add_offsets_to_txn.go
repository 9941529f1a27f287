package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/txn"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// AddOffsetsToTxn, key 25, versions 0-4. It adds the partition of __consumer_offsets that holds a group to the
// transaction, so that the transaction commits the group's offsets. It needs WRITE on the transactional id and READ on
// the group.
//
//	v2  PRODUCER_FENCED
//	v3  flexible
//	v4  TRANSACTION_ABORTABLE
func (h *Handlers) handleAddOffsetsToTxn(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.AddOffsetsToTxnRequest)
	answer := func(code cluster.ErrorCode) {
		resp := req.ResponseKind().(*kmsg.AddOffsetsToTxnResponse)
		resp.ErrorCode = transactionCode(code, req.Version, 2, 4)
		r.Respond(resp, 0)
	}
	switch {
	case !h.allowed(r, acl.Write, acl.TransactionalID, req.TransactionalID):
		answer(cluster.TransactionalIDAuthorizationFailed)
		return
	case !h.allowed(r, acl.Read, acl.Group, req.Group):
		answer(cluster.GroupAuthorizationFailed)
		return
	}
	offsets := cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic, Partition: h.d.Groups.PartitionFor(req.Group)}
	h.d.TxnCoordinator.Ask(r.Conn.Client(), txn.AddPartitions{ID: req.TransactionalID, Conn: r.Conn.ID(), ProducerID: req.ProducerID, Epoch: req.ProducerEpoch,
		Partitions: []txn.Partition{h.txnPartition(offsets)}}, func(result any) { answer(result.(txn.ErrorResult).Err) })
}
