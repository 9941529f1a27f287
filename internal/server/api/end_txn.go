package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/txn"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// EndTxn, key 26, versions 0-5. It commits or aborts a transaction and needs WRITE on the transactional id. The answer
// comes when the decision is stored. Consumers see the records a little later, when the partitions have their markers.
//
//	v2  PRODUCER_FENCED
//	v3  flexible
//	v4  TRANSACTION_ABORTABLE
//	v5  each transaction has an epoch of its own, which the answer returns (KIP-890, transaction.version 2)
func (h *Handlers) handleEndTxn(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.EndTxnRequest)
	answer := func(result any) {
		resp, res := req.ResponseKind().(*kmsg.EndTxnResponse), result.(txn.ProducerResult)
		resp.ErrorCode = transactionCode(res.Err, req.Version, 2, 4)
		if req.Version >= 5 {
			resp.ProducerID, resp.ProducerEpoch = res.ProducerID, res.Epoch
		}
		r.Respond(resp, 0)
	}
	e := txn.End{ID: req.TransactionalID, Conn: r.Conn.ID(), ProducerID: req.ProducerID, Epoch: req.ProducerEpoch, Commit: req.Commit}
	if req.Version >= 5 {
		e.Conn, e.Version = 0, 2 // the epoch identifies late requests
	} else {
		e.Unverified = !h.d.Config.Broker().TransactionPartitionVerification
	}
	if !h.allowed(r, acl.Write, acl.TransactionalID, req.TransactionalID) {
		answer(txn.Refusal(e, cluster.TransactionalIDAuthorizationFailed))
		return
	}
	h.d.TxnCoordinator.Ask(r.Conn.Client(), e, answer)
}
