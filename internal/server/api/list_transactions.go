package api

import (
	"context"
	"regexp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/re2"
	"klamm/internal/broker/txn"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// ListTransactions, key 66, versions 0-2 (KIP-664). It returns the transactional ids that this broker coordinates and
// the client may DESCRIBE. While a partition is being loaded, the answer has COORDINATOR_LOAD_IN_PROGRESS and the ids
// of the others.
//
//	v1  only transactions that have been open for longer than a duration (KIP-994)
//	v2  only ids that match a pattern (KIP-1152)
func (h *Handlers) handleListTransactions(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.ListTransactionsRequest)
	resp := req.ResponseKind().(*kmsg.ListTransactionsResponse)
	ask := txn.List{ProducerIDs: txn.SetOf(req.ProducerIDFilters), LongerThanMs: -1}
	if req.Version >= 1 {
		ask.LongerThanMs = req.DurationFilterMillis
	}
	var ids *regexp.Regexp
	if pattern := text(req.TransactionalIDPattern); pattern != "" {
		var err error
		if ids, _, err = re2.CompileWhole(pattern, idPatternSizeMax); err != nil {
			resp.ErrorCode = int16(cluster.InvalidRegularExpression)
			r.Respond(resp, 0)
			return
		}
	}
	if len(req.StateFilters) > 0 {
		ask.States = map[txn.State]bool{}
	}
	for _, name := range req.StateFilters {
		if s, known := txn.ParseState(name); known {
			ask.States[s] = true
		} else {
			resp.UnknownStateFilters = append(resp.UnknownStateFilters, name)
		}
	}
	if len(req.StateFilters) > 0 && len(ask.States) == 0 { // no transaction is in an unknown state
		r.Respond(resp, 0)
		return
	}
	h.d.TxnCoordinator.List(ask, func(res txn.ListResult) {
		resp.ErrorCode = int16(res.Err)
		size := 0
		for _, t := range res.Transactions {
			if !h.allowedQuietly(r, acl.Describe, acl.TransactionalID, t.ID) || ids != nil && !ids.MatchString(t.ID) {
				continue
			}
			size += listedBytes + len(t.ID)
			out := kmsg.NewListTransactionsResponseTransactionState()
			out.TransactionalID, out.ProducerID, out.TransactionState = t.ID, t.ProducerID, t.State.String()
			resp.TransactionStates = append(resp.TransactionStates, out)
		}
		if code := take(r, size, cluster.CoordinatorNotAvailable); code != cluster.None {
			resp.ErrorCode, resp.TransactionStates = int16(code), nil
		}
		r.Respond(resp, 0)
	})
}

// idPatternSizeMax limits a pattern for transactional ids, which is matched while the coordinator waits.
const idPatternSizeMax = 1000
