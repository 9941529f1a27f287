package telemetry

import (
	"bytes"
	"maps"
	"math"
	"testing"

	common "go.opentelemetry.io/proto/otlp/common/v1"
	otlp "go.opentelemetry.io/proto/otlp/metrics/v1"

	push "klamm/internal/broker/telemetry/telemetrytest"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/testkit/fuzz"
)

const latency = "producer.request.latency.max"

func compressed(t testing.TB, payload []byte, codec record.Codec) []byte {
	out, err := record.Compress(nil, payload, record.Compression{Codec: codec})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// mixedPush has one value of each kind that counts, among those that do not.
func mixedPush() []byte {
	ofPartition := push.Gauge("consumer.time.between.poll.max", 7)
	ofPartition.GetGauge().DataPoints[0].Attributes = []*common.KeyValue{{Key: "topic"}, {Key: "partition"}}
	cumulative := push.Delta("producer.record.retry.total", 9)
	cumulative.GetSum().AggregationTemporality = otlp.AggregationTemporality_AGGREGATION_TEMPORALITY_CUMULATIVE
	whole := push.Delta(klammapi.ProducerConnections, 0)
	whole.GetSum().DataPoints[0].Value = &otlp.NumberDataPoint_AsInt{AsInt: 4}
	return push.Payload(push.Gauge(latency, 5, 12, 8), push.Gauge(klammapi.PollIdleRatio, 0.9, 0.25),
		push.Delta(klammapi.RecordsGivenUp, 2, 1), whole, ofPartition, cumulative, push.Gauge("producer.other", 1),
		push.Gauge(klammapi.ConsumerConnections, 3), push.Gauge("consumer.last.poll.seconds.ago", -1, math.NaN(), math.Inf(1), 1e300))
}

func TestDecodeKeepsOnlyTheFixedSet(t *testing.T) {
	want := klammapi.Reported{latency: 12, klammapi.PollIdleRatio: 0.25, klammapi.RecordsGivenUp: 3, klammapi.ProducerConnections: 4}
	for codec := record.None; codec <= record.Zstd; codec++ {
		values, code := Decode(compressed(t, mixedPush(), codec), codec, 1<<20)
		if got := values.Reported(); code != cluster.None || !maps.Equal(got, want) {
			t.Errorf("%v: got %v, %v", codec, got, code)
		}
		if values, code := Decode(nil, codec, 1<<20); code != cluster.None || values != (Values{}) {
			t.Errorf("%v: a null payload gives %v, %v", codec, values, code)
		}
	}
}

func TestDecodeRefusesBadPayloads(t *testing.T) {
	whole := mixedPush()
	for name, payload := range map[string][]byte{"cut": whole[:len(whole)-1], "groups": bytes.Repeat([]byte{0x0b}, 1000)} {
		if values, code := Decode(payload, record.None, 1<<20); code != cluster.InvalidRecord || values != (Values{}) {
			t.Errorf("%s: got %v, %v", name, values, code)
		}
	}
	for codec := record.Gzip; codec <= record.Zstd; codec++ {
		if _, code := Decode(compressed(t, make([]byte, 4<<20), codec), codec, 1<<20); code != cluster.TelemetryTooLarge {
			t.Errorf("%v: 4 MiB of zeros give %v", codec, code)
		}
		if _, code := Decode([]byte("\x05not compressed"), codec, 1<<20); code != cluster.InvalidRecord {
			t.Errorf("%v: plain text gives %v", codec, code)
		}
	}
}

func TestDecodeDoesNotAllocateForEachMetric(t *testing.T) {
	payload := bytes.Repeat(mixedPush(), 1000)
	if n := testing.AllocsPerRun(3, func() { Decode(payload, record.None, 1<<20) }); n > 2 {
		t.Errorf("%d bytes take %v allocations", len(payload), n)
	}
}

func FuzzDecode(f *testing.F) {
	for codec := record.None; codec <= record.Zstd; codec++ {
		f.Add(compressed(f, mixedPush(), codec), uint8(codec))
	}
	f.Fuzz(func(t *testing.T, payload []byte, codec uint8) {
		fuzz.LimitAllocations(t, 32<<20, len(payload)) // the first use of a decompressor allocates its buffers
		values, code := Decode(payload, record.Codec(codec%5), 64<<10)
		if code != cluster.None && values != (Values{}) {
			t.Errorf("%v comes with %v", code, values)
		}
		for m, v := range values.All() {
			if !(v >= 0 && v <= valueMax) || m.Format(v) == "" {
				t.Errorf("%s is %v", m.Name, v)
			}
		}
	})
}

func BenchmarkDecode(b *testing.B) {
	payload := bytes.Repeat(mixedPush(), 1<<20/len(mixedPush()))
	b.SetBytes(int64(len(payload)))
	for b.Loop() {
		Decode(payload, record.None, 1<<20)
	}
}
