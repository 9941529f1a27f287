package api

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/server/api/senders"
)

// bySender serves requests of brokers to the controller. It refuses and logs those that are not from the broker that
// they name.
func (h *Handlers) bySender(handle func(ctx context.Context, r *wire.Request)) func(context.Context, *wire.Request) {
	return func(ctx context.Context, r *wire.Request) {
		sender := cluster.NoBroker
		switch req := r.Msg.(type) {
		case *kmsg.AlterPartitionRequest:
			sender = cluster.BrokerID(req.BrokerID)
		case *kmsg.AllocateProducerIDsRequest:
			sender = cluster.BrokerID(req.BrokerID)
		case *kmsg.ControlledShutdownRequest:
			sender = cluster.BrokerID(req.BrokerID)
		}
		if h.senders.Of(r, sender) == senders.Client {
			h.senders.LogRefusal(r, fmt.Sprintf("the connection is not from broker %d", sender))
			r.Respond(refusedBetweenBrokers(r.Msg), 0)
			return
		}
		handle(ctx, r)
	}
}

// confirmed serves control requests that the store confirms. It refuses and logs those that the store contradicts. If
// the store does not answer, it closes the connection, and the controller sends the request again.
func (h *Handlers) confirmed(handle func(ctx context.Context, r *wire.Request)) func(context.Context, *wire.Request) {
	return func(ctx context.Context, r *wire.Request) {
		err := h.senders.Confirm(ctx, r)
		var no *senders.Contradiction
		switch {
		case err == nil:
			handle(ctx, r)
		case errors.As(err, &no):
			h.senders.LogRefusal(r, no.Error())
			r.Respond(refusedControlRequest(r.Msg, no.Code), 0)
		default:
			r.Close(storeSilent, err)
		}
	}
}

// refusedControlRequest returns an answer with one code for the whole request.
func refusedControlRequest(req kmsg.Request, code cluster.ErrorCode) kmsg.Response {
	resp := req.ResponseKind()
	switch resp := resp.(type) {
	case *kmsg.LeaderAndISRResponse:
		resp.ErrorCode = int16(code)
	case *kmsg.StopReplicaResponse:
		resp.ErrorCode = int16(code)
	case *kmsg.UpdateMetadataResponse:
		resp.ErrorCode = int16(code)
	}
	return resp
}

// storeSilent is the reason for closing a connection when the store does not answer.
const storeSilent = "the metadata store does not answer, so the controller's request cannot be confirmed; the controller sends it again"
