package api

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/telemetry"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
	"klamm/internal/server/clients"
)

// Both requests are only listed in ApiVersions while a subscription exists. They are always served, because a client
// may have connected before the last one was deleted. As in Kafka, they need no permission.

// pushCodecs are in the order of preference. Kafka begins with zstd, for which Java would load a native library into an
// application that may never have needed one.
var pushCodecs = []int8{int8(record.Gzip), int8(record.Zstd), int8(record.LZ4), int8(record.Snappy)}

// pushDecodersMax limits the pushes that are decoded at the same time.
const pushDecodersMax = 2

// GetTelemetrySubscriptions, key 71, version 0 (KIP-714). It tells a client which metrics to push, and gives it an
// instance id if it has none. It keeps no state, so unlike Kafka it never finds a request too early.
func (h *Handlers) handleGetTelemetrySubscriptions(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.GetTelemetrySubscriptionsRequest)
	resp := req.ResponseKind().(*kmsg.GetTelemetrySubscriptionsResponse)
	resp.ClientInstanceID = req.ClientInstanceID
	if resp.ClientInstanceID == [16]byte{} {
		resp.ClientInstanceID = cluster.NewTopicID() // Kafka has one kind of UUID
	}
	plan := h.pushPlan(r, resp.ClientInstanceID)
	resp.SubscriptionID, resp.RequestedMetrics = plan.ID, plan.Metrics
	resp.PushIntervalMillis, resp.TelemetryMaxBytes = int32(plan.Interval.Milliseconds()), int32(h.d.Config.Broker().TelemetryMaxBytes)
	resp.AcceptedCompressionTypes, resp.DeltaTemporality = pushCodecs, true
	r.Respond(resp, 0)
}

func (h *Handlers) pushPlan(r *wire.Request, instance cluster.TopicID) telemetry.Plan {
	client := config.Selectee{InstanceID: instance.String(), ClientID: r.ClientID, Address: r.Conn.RemoteHost()}
	client.SoftwareName, client.SoftwareVersion = r.Conn.ClientSoftware()
	remote := r.Conn.RemoteAddr().String()
	client.Port = remote[strings.LastIndexByte(remote, ':')+1:]
	return telemetry.PlanFor(h.d.Config.Subscriptions(), &client)
}

// PushTelemetry, key 72, version 0 (KIP-714). It keeps the values of klammapi.ClientMetrics for the application of the
// connection, whatever the payload says about its sender.
func (h *Handlers) handlePushTelemetry(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.PushTelemetryRequest)
	push := telemetry.Push{
		Instance: telemetry.Instance{ClientKey: clients.KeyOf(r.Conn, r.ClientID), InstanceID: req.ClientInstanceID},
		Client:   r.Conn.Client(), Plan: h.pushPlan(r, req.ClientInstanceID), At: r.Received,
		SubscriptionID: req.SubscriptionID, Terminating: req.Terminating, Codec: record.Codec(req.CompressionType),
		Size: len(req.Metrics),
	}
	maxBytes := h.d.Config.Broker().TelemetryMaxBytes
	code := h.d.Telemetry.Check(push, maxBytes)
	if code == cluster.None && len(push.Plan.Metrics) > 0 {
		var values telemetry.Values
		values, code = h.decodePush(ctx, r, maxBytes)
		software, _ := r.Conn.ClientSoftware()
		values.DropUnmeasured(software)
		h.d.Telemetry.Keep(push, values) // also after a fault, so that the next attempt has to wait
		clients.NotePush(r, values)
	}
	resp := req.ResponseKind().(*kmsg.PushTelemetryResponse)
	resp.ErrorCode = int16(code)
	r.Respond(resp, 0)
}

// decodePush waits for a turn. Without one or without memory, it returns a code after which clients go on pushing.
func (h *Handlers) decodePush(ctx context.Context, r *wire.Request, maxBytes int) (telemetry.Values, cluster.ErrorCode) {
	req := r.Msg.(*kmsg.PushTelemetryRequest)
	resume := r.Work().Pause()
	hasTurn := h.pushDecoders.Take(ctx, r.Conn.Client())
	resume()
	if !hasTurn {
		return telemetry.Values{}, cluster.ThrottlingQuotaExceeded
	}
	defer h.pushDecoders.Give()
	codec := record.Codec(req.CompressionType)
	if codec != record.None {
		buffers := 2 * maxBytes // the output, and the one that it has outgrown
		if r.Work().Take(buffers) != nil {
			return telemetry.Values{}, cluster.ThrottlingQuotaExceeded
		}
		defer r.Work().Give(buffers)
	}
	return telemetry.Decode(req.Metrics, codec, maxBytes)
}
