package node

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"
)

func processorTime(b *testing.B) time.Duration {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// The time is that of a browser, the console and the broker together. Each page is the first one after a pause, so that
// no answer of an earlier page is used again.
func BenchmarkConsolePage(b *testing.B) {
	for _, size := range []struct{ topics, partitions int }{{2000, 1}, {10_000, 10}} {
		b.Run(fmt.Sprint("partitions=", size.topics*size.partitions), func(b *testing.B) {
			c := start(b, configure(b, b.TempDir(), nil))
			createTopics(b, c, size.topics, size.partitions)
			for _, page := range []string{"/", "/topics", "/topics?sort=size", "/topics/orders-00001", "/brokers", "/brokers/1", "/controller", "/deletions", "/moves", "/groups", "/access", "/audit"} {
				b.Run(page, func(b *testing.B) { benchmarkPage(b, c.web+page) })
			}
		})
	}
}

func createTopics(b *testing.B, c *running, topics, partitions int) {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.TrimPrefix(c.listeners, "PLAINTEXT://")))
	if err != nil {
		b.Fatal(err)
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	admin.SetTimeoutMillis(60_000)
	for i := 0; i < topics; i += 500 {
		names := make([]string, 500)
		for j := range names {
			names[j] = fmt.Sprintf("orders-%05d", i+j)
		}
		if _, err := admin.CreateTopics(b.Context(), int32(partitions), 1, nil, names...); err != nil {
			b.Fatal(err)
		}
	}
}

func benchmarkPage(b *testing.B, address string) {
	var used time.Duration
	for range b.N {
		b.StopTimer()
		time.Sleep(1100 * time.Millisecond)
		b.StartTimer()
		before := processorTime(b)
		if status, _, _ := get(b, address); status != http.StatusOK {
			b.Fatal(status)
		}
		used += processorTime(b) - before
	}
	b.ReportMetric(float64(used.Microseconds())/1000/float64(b.N), "cpu-ms/op")
}
