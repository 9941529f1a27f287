package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// AllocateProducerIds, key 67, version 0 (KIP-730). A broker asks the controller for a block of producer ids. Only
// brokers may send it.
func (h *Handlers) handleAllocateProducerIDs(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.AllocateProducerIDsRequest)
	asked := controller.AllocateProducerIDs{Broker: cluster.BrokerID(req.BrokerID), BrokerEpoch: cluster.BrokerEpoch(req.BrokerEpoch)}
	askController(h, asked, func(result controller.AllocateProducerIDsResult) {
		resp := req.ResponseKind().(*kmsg.AllocateProducerIDsResponse)
		resp.ErrorCode, resp.ProducerIDStart, resp.ProducerIDLen = int16(result.Err), result.Start, result.Len
		r.Respond(resp, 0)
	})
}
