package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group/consumer"
	"klamm/internal/broker/group/streams"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// The requests of consumer, share and streams groups are only listed in ApiVersions while the cluster allows them. A
// broker that has offered them goes on serving them: when one of Kafka's brokers joins, the members of such groups keep
// working for as long as their connections last.

// needs returns what must be offered for the request to be listed.
func (a *servedAPI) needs() (o wire.Offers) {
	if a.has(ofConsumerGroups) {
		o |= wire.ConsumerGroups
	}
	if a.has(ofShareGroups) {
		o |= wire.ShareGroups
	}
	if a.has(ofStreamsGroups) {
		o |= wire.StreamsGroups
	}
	return o
}

// gated returns a handler that refuses a request which this broker has never offered.
func (h *Handlers) gated(needs wire.Offers, handle handler) handler {
	return func(ctx context.Context, r *wire.Request) {
		if !h.d.NewGroups().Has(needs) {
			refuseUnoffered(r)
			return
		}
		handle(ctx, r)
	}
}

// refuseUnoffered returns UNSUPPORTED_VERSION to the requests of consumer groups and streams groups, as KafkaApis
// does while they are turned off. Others are refused as wire refuses unknown ones.
func refuseUnoffered(r *wire.Request) {
	off := cluster.APIError{Code: cluster.UnsupportedVersion}
	switch req := r.Msg.(type) {
	case *kmsg.ConsumerGroupHeartbeatRequest:
		r.Respond(consumerHeartbeatAnswer(req, &consumer.HeartbeatResult{Err: off}), 0)
	case *kmsg.ConsumerGroupDescribeRequest:
		resp := req.ResponseKind().(*kmsg.ConsumerGroupDescribeResponse)
		for _, id := range once(req.Groups) {
			resp.Groups = append(resp.Groups, describedConsumerGroup(&consumer.Description{Group: id, Err: off}))
		}
		r.Respond(resp, 0)
	case *kmsg.StreamsGroupHeartbeatRequest:
		r.Respond(streamsHeartbeatAnswer(req, &streams.HeartbeatResult{Err: off}), 0)
	case *kmsg.StreamsGroupDescribeRequest:
		resp := req.ResponseKind().(*kmsg.StreamsGroupDescribeResponse)
		for _, id := range once(req.Groups) {
			resp.Groups = append(resp.Groups, describedStreamsGroup(&streams.Description{Group: id, Err: off}))
		}
		r.Respond(resp, 0)
	default:
		r.Close("this kind of group is not offered; klamm doctor says why", nil)
	}
}

// hasGroupSettings reports whether groups have settings. Only those of the new kinds use them.
func (h *Handlers) hasGroupSettings() bool { return h.d.NewGroups() != 0 }
