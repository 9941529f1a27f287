package api

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/broker/telemetry/telemetrytest"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// newPush returns a push of a new instance, which has asked for its subscription.
func (b *testBroker) newPush(codec record.Codec, payload []byte) *kmsg.PushTelemetryRequest {
	plan := b.do(0, &kmsg.GetTelemetrySubscriptionsRequest{}).(*kmsg.GetTelemetrySubscriptionsResponse)
	payload, err := record.Compress(nil, payload, record.Compression{Codec: codec})
	if err != nil {
		b.t.Fatal(err)
	}
	return &kmsg.PushTelemetryRequest{ClientInstanceID: plan.ClientInstanceID, SubscriptionID: plan.SubscriptionID,
		CompressionType: int8(codec), Metrics: payload}
}

func (b *testBroker) push(req *kmsg.PushTelemetryRequest) cluster.ErrorCode {
	return cluster.ErrorCode(b.do(0, req).(*kmsg.PushTelemetryResponse).ErrorCode)
}

func TestPushesFollowTheSubscription(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		payload := telemetrytest.Payload(telemetrytest.Gauge(klammapi.PollIdleRatio, 0.5))
		unasked := b.newPush(record.None, payload)
		same(t, cluster.None, b.push(unasked))
		same(t, int64(0), b.state.Of(budget.ClientMetrics))

		b.config.ApplySubscription("s", map[string]string{"metrics": "*", "interval.ms": "10000"})
		same(t, cluster.UnknownSubscriptionID, b.push(unasked))
		req := b.newPush(record.Gzip, payload)
		same(t, cluster.None, b.push(req))
		same(t, true, b.state.Of(budget.ClientMetrics) > 0)
		same(t, cluster.ThrottlingQuotaExceeded, b.push(req))
		time.Sleep(10 * time.Second) // advances synctest's clock
		req.Metrics = nil
		same(t, cluster.None, b.push(req))

		b.config.ApplySubscription("s", nil)
		same(t, cluster.UnknownSubscriptionID, b.push(req))
		get := &kmsg.GetTelemetrySubscriptionsRequest{ClientInstanceID: req.ClientInstanceID}
		plan := b.do(0, get).(*kmsg.GetTelemetrySubscriptionsResponse)
		same(t, req.ClientInstanceID, plan.ClientInstanceID)
		same(t, 0, len(plan.RequestedMetrics))
	})
}

func TestABadPushGetsAnErrorAndFreesItsMemory(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.config.ApplySubscription("s", map[string]string{"metrics": "*"})
		bomb := b.newPush(record.Zstd, make([]byte, 8<<20))
		same(t, cluster.TelemetryTooLarge, b.push(bomb))
		same(t, cluster.ThrottlingQuotaExceeded, b.push(bomb))
		same(t, cluster.TelemetryTooLarge, b.push(b.newPush(record.None, make([]byte, 1<<20+1))))
		same(t, cluster.InvalidRecord, b.push(b.newPush(record.Gzip, []byte("no metrics"))))
		same(t, b.state.Of(budget.ClientMetrics), b.usedMemory()) // only the two instances are left

		good := b.newPush(record.Gzip, nil)
		b.setMemory(1 << 20) // less than the buffers of a decompression
		same(t, cluster.ThrottlingQuotaExceeded, b.push(good))
	})
}

func TestOnlyJavaMeansAnIdleRatioOfZero(t *testing.T) {
	for _, c := range []struct {
		software string
		ratio    float64
		isKept   bool
	}{{"librdkafka", 0, false}, {"confluent-kafka-python", 0, false}, {"librdkafka", 1e-6, true}, {"apache-kafka-java", 0, true}} {
		inBubble(t, nil, func(b *testBroker) {
			b.config.ApplySubscription("s", map[string]string{"metrics": "*"})
			b.do(3, &kmsg.ApiVersionsRequest{ClientSoftwareName: c.software, ClientSoftwareVersion: "1"})
			payload := telemetrytest.Payload(telemetrytest.Gauge(klammapi.PollIdleRatio, c.ratio))
			same(t, cluster.None, b.push(b.newPush(record.None, payload)))
			key := klammapi.ClientKey{Principal: cluster.AnonymousPrincipal, Address: "127.0.0.1", ID: "tester"}
			gauges := b.h.d.Telemetry.Gauges([]klammapi.ClientKey{key})[key]
			if _, isKept := gauges.Reported()[klammapi.PollIdleRatio]; isKept != c.isKept {
				t.Errorf("%v from %s is kept: %v", c.ratio, c.software, isKept)
			}
		})
	}
}
