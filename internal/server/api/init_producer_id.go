package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/txn"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// InitProducerId, key 22, versions 0-5. It returns a new producer id with epoch 0, see package producerid. It needs
// IDEMPOTENT_WRITE on the cluster, or WRITE on any topic (KIP-679).
//
// With a transactional id, which needs WRITE, the transaction coordinator answers, see txn.InitProducer.
//
//	v3  the producer's present id and epoch, which do not matter without a transactional id: it gets a new id
//	v4  PRODUCER_FENCED
//	v5  TRANSACTION_ABORTABLE
func (h *Handlers) handleInitProducerID(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.InitProducerIDRequest)
	answer := func(id int64, epoch int16, code cluster.ErrorCode) {
		resp := req.ResponseKind().(*kmsg.InitProducerIDResponse)
		resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = transactionCode(code, req.Version, 4, 5), id, epoch
		if code != cluster.None {
			resp.ProducerID, resp.ProducerEpoch = -1, -1
		}
		r.Respond(resp, 0)
	}
	switch {
	case req.TransactionalID != nil && !h.allowed(r, acl.Write, acl.TransactionalID, *req.TransactionalID):
		answer(-1, -1, cluster.TransactionalIDAuthorizationFailed)
	case (req.ProducerID == -1) != (req.ProducerEpoch == -1):
		answer(-1, -1, cluster.InvalidRequest)
	case req.TransactionalID != nil:
		h.d.TxnCoordinator.Ask(r.Conn.Client(), txn.InitProducer{ID: *req.TransactionalID, Conn: r.Conn.ID(), TimeoutMs: req.TransactionTimeoutMillis, ProducerID: req.ProducerID, Epoch: req.ProducerEpoch},
			func(v any) {
				res := v.(txn.ProducerResult)
				answer(res.ProducerID, res.Epoch, res.Err)
			})
	case !h.mayProduceIdempotently(r):
		answer(-1, -1, cluster.ClusterAuthorizationFailed)
	default:
		h.d.ProducerIDs.Next(func(id int64, code cluster.ErrorCode) { answer(id, 0, code) })
	}
}

func (h *Handlers) mayProduceIdempotently(r *wire.Request) bool {
	if h.allowedQuietly(r, acl.IdempotentWrite, acl.Cluster, acl.ClusterName) ||
		h.d.Authorizer.AllowsAny(r.Conn.Principal(), r.Conn.RemoteHost(), acl.Write, acl.Topic) {
		return true
	}
	h.denials.note(r, acl.IdempotentWrite, acl.Cluster, acl.ClusterName)
	return false
}
