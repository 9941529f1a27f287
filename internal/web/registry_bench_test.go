package web_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testbroker"
)

// orderSchema returns an Avro record of about 2 KB.
func orderSchema(n int) string {
	var fields []string
	for i := range 20 {
		fields = append(fields, fmt.Sprintf(`{"name":"field_%d_%d","type":["null","string"],"doc":"What the shop knows about it.",`+
			`"default":null}`, n, i))
	}
	return `{"type":"record","name":"Order","namespace":"shop","fields":[` + strings.Join(fields, ",") + `]}`
}

// writeSchemas fills _schemas as another registry would, with five versions in each subject.
func writeSchemas(b *testing.B, broker *testbroker.Broker, n int) {
	client := broker.Client(b, kgo.DefaultProduceTopic(cluster.SchemasTopic), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(4<<10))
	err := testbroker.CreateTopic(b, kadm.NewClient(client), cluster.SchemasTopic, map[string]*string{"cleanup.policy": new("compact")})
	records := make([]*kgo.Record, n)
	for i := range records {
		place := fmt.Sprintf(`"subject":"orders%d-value","version":%d`, i/5, 1+i%5)
		records[i] = &kgo.Record{Key: fmt.Appendf(nil, `{"keytype":"SCHEMA",%s,"magic":1}`, place),
			Value: fmt.Appendf(nil, `{%s,"id":%d,"schema":%q,"deleted":false}`, place, 1+i, orderSchema(i))}
	}
	if err == nil {
		err = client.ProduceSync(b.Context(), records...).FirstErr()
	}
	if err != nil {
		b.Fatal(err)
	}
}

func liveHeap() float64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc) / (1 << 20)
}

// BenchmarkRegistry measures the time from the start of a broker to its first schema, and the growth of its live heap,
// and then lookups over HTTP by 16 clients in the same process, at the leader of _schemas and at another broker.
func BenchmarkRegistry(b *testing.B) {
	for _, n := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(n, " schemas"), func(b *testing.B) {
			dir, store := b.TempDir(), memstore.New()
			leader := testbroker.StartOn(b, testbroker.Config(b, dir, nil), store.Client())
			writeSchemas(b, leader, n)
			before := liveHeap()
			if err := leader.Stop(); err != nil {
				b.Fatal(err)
			}
			began := time.Now()
			leader = testbroker.StartOn(b, testbroker.Config(b, dir, withRegistry), store.Client())
			caller{TB: b, url: leader.Registry}.await(fmt.Sprint("GET /schemas/ids/", n), "", "200")
			took, grown := time.Since(began), liveHeap()-before
			second := testbroker.Settings(withRegistry, map[string]string{"broker.id": "2"})
			other := testbroker.StartOn(b, testbroker.Config(b, b.TempDir(), second), store.Client())
			b.Run("leader", func(b *testing.B) {
				lookUp(b, leader.Registry, n, "")
				b.ReportMetric(took.Seconds(), "s-to-load")
				b.ReportMetric(grown, "MiB")
			})
			b.Run("other broker", func(b *testing.B) { lookUp(b, other.Registry, n, "") })
		})
	}
}

// protobufBody returns the body for a file of about 70 bytes for each message.
func protobufBody(name, imports string, messages int, references string) string {
	text := `syntax = "proto3"; ` + imports
	for i := range messages {
		text += fmt.Sprintf("message %s%d { string code = 1; int64 total = 2; repeated string tags = 3; }\n", name, i)
	}
	return fmt.Sprintf(`{"schemaType":"PROTOBUF","references":[%s],"schema":%q}`, references, text)
}

// BenchmarkRegistryProtobuf measures lookups of a schema as text and as a descriptor, and a check against 50 versions
// that import 36 KB.
func BenchmarkRegistryProtobuf(b *testing.B) {
	for _, messages := range []int{100, 1000} {
		b.Run(fmt.Sprint(messages, " messages"), func(b *testing.B) {
			api := caller{TB: b, url: testbroker.Start(b, testbroker.Config(b, b.TempDir(), withRegistry)).Registry}
			api.want("POST /subjects/a/versions", protobufBody("M", "", messages, ""), `"id":1`)
			b.Run("text", func(b *testing.B) { lookUp(b, api.url, 1, "") })
			b.Run("serialized", func(b *testing.B) { lookUp(b, api.url, 1, "?format=serialized") })
		})
	}
	b.Run("check", func(b *testing.B) {
		api := caller{TB: b, url: testbroker.Start(b, testbroker.Config(b, b.TempDir(), withRegistry)).Registry}
		api.want("POST /subjects/shared/versions", protobufBody("Shared", "", 500, ""), "200")
		api.want("PUT /config", `{"compatibility":"FULL_TRANSITIVE"}`, "200")
		n := 0
		next := func() string {
			n++
			uses := fmt.Sprintf(`import "shared.proto"; message Order { Shared0 a = 1; int32 b = %d; }`, 1+n)
			return protobufBody("M", uses, 10, `{"name":"shared.proto","subject":"shared","version":1}`)
		}
		for range 50 {
			api.want("POST /subjects/a/versions", next(), "200")
		}
		for b.Loop() {
			api.want("POST /compatibility/subjects/a/versions", next(), `"is_compatible":true`)
		}
	})
}

func lookUp(b *testing.B, url string, ids int, query string) {
	transport := &http.Transport{MaxIdleConnsPerHost: 16}
	defer transport.CloseIdleConnections()
	b.SetParallelism(max(16/runtime.GOMAXPROCS(0), 1))
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			req, _ := http.NewRequest(http.MethodGet, fmt.Sprint(url, "/schemas/ids/", 1+rand.N(ids), query), nil)
			resp, err := transport.RoundTrip(req)
			if err != nil || resp.StatusCode != http.StatusOK {
				b.Error(resp, err)
				return
			}
			_, _ = io.Copy(io.Discard, resp.Body)
			_ = resp.Body.Close()
		}
	})
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "lookups/s")
}
