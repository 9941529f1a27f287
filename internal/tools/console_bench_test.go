package tools_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"klamm/internal/testkit/testbroker"
)

func processorTime(b *testing.B) time.Duration {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

var benchmarkedPages = []string{"/", "/topics", "/topics?sort=size", "/topics/orders-00001", "/brokers", "/brokers/1", "/controller", "/deletions", "/moves", "/groups", "/access", "/audit"}

// cpu-ms is the median processor time of a browser, the console and the broker together. With "idle", each page follows
// a pause, so that no answer of an earlier page is used again and the processor's caches are cold.
func BenchmarkConsolePage(b *testing.B) {
	for _, size := range []struct {
		topics, partitions int
		written            bool
	}{{2000, 1, true}, {10_000, 10, false}} {
		b.Run(fmt.Sprint("partitions=", size.topics*size.partitions), func(b *testing.B) {
			c := testbroker.Start(b, testbroker.Config(b, b.TempDir(), nil))
			createTopics(b, c, size.topics, size.partitions, size.written)
			time.Sleep(10 * time.Second) // the broker completes the files of idle logs after 5 seconds
			for _, page := range benchmarkedPages {
				b.Run("idle"+page, func(b *testing.B) { benchmarkPage(b, c.Web+page, 1100*time.Millisecond) })
				b.Run("busy"+page, func(b *testing.B) { benchmarkPage(b, c.Web+page, 0) })
			}
		})
	}
}

// createTopics creates topics. If written is set, each gets a record with another size.
func createTopics(b *testing.B, c *testbroker.Broker, topics, partitions int, written bool) {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.TrimPrefix(c.Listeners, "PLAINTEXT://")), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		b.Fatal(err)
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	admin.SetTimeoutMillis(60_000)
	for i := 0; i < topics; i += 500 {
		names := make([]string, 500)
		var records []*kgo.Record
		for j := range names {
			if names[j] = fmt.Sprintf("orders-%05d", i+j); written {
				records = append(records, &kgo.Record{Topic: names[j], Value: make([]byte, (i+j)*7919%2000)})
			}
		}
		if _, err := admin.CreateTopics(b.Context(), int32(partitions), 1, nil, names...); err != nil {
			b.Fatal(err)
		}
		if err := client.ProduceSync(b.Context(), records...).FirstErr(); err != nil {
			b.Fatal(err)
		}
	}
}

func benchmarkPage(b *testing.B, address string, pause time.Duration) {
	b.ReportAllocs()
	load(b, address) // the first use of a page parses its template
	var used []time.Duration
	for b.Loop() {
		b.StopTimer()
		time.Sleep(pause) // a page costs more after an idle time
		b.StartTimer()
		before := processorTime(b)
		load(b, address)
		used = append(used, processorTime(b)-before)
	}
	slices.Sort(used)
	b.ReportMetric(float64(used[len(used)/2].Microseconds())/1000, "cpu-ms/op")
}

func load(b *testing.B, address string) {
	resp, err := http.Get(address)
	if err != nil {
		b.Fatal(err)
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		b.Fatal(resp.Status, err)
	}
}
