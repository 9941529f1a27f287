package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// ControlledShutdown, key 7, versions 0-3. A stopping broker asks the controller to move its leaderships to others.
// Only brokers may send it. A broker that is not the controller answers STALE_CONTROLLER_EPOCH.
//
//	v2  broker epoch
func (h *Handlers) handleControlledShutdown(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.ControlledShutdownRequest)
	asked := controller.ControlledShutdown{Broker: cluster.BrokerID(req.BrokerID), BrokerEpoch: cluster.NoBrokerEpoch}
	if req.Version >= 2 {
		asked.BrokerEpoch = cluster.BrokerEpoch(req.BrokerEpoch)
	}
	askController(h, asked, func(result controller.ControlledShutdownResult) {
		resp := req.ResponseKind().(*kmsg.ControlledShutdownResponse)
		resp.ErrorCode = int16(result.Err)
		for _, tp := range result.Remaining {
			p := kmsg.NewControlledShutdownResponsePartitionsRemaining()
			p.Topic, p.Partition = tp.Topic, tp.Partition
			resp.PartitionsRemaining = append(resp.PartitionsRemaining, p)
		}
		r.Respond(resp, 0)
	})
}
