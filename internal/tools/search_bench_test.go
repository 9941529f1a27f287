package tools_test

import (
	"fmt"
	"html"
	"math/rand/v2"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
)

// fillWithOrders writes JSON values of about 330 bytes to six partitions, and returns their size.
func fillWithOrders(b *testing.B, r *testbroker.Broker, records int) (size int64) {
	client := r.Client(b, kgo.DefaultProduceTopic("orders"), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(64<<10))
	if _, err := kadm.NewClient(client).CreateTopic(b.Context(), 6, 1, nil, "orders"); err != nil {
		b.Fatal(err)
	}
	rng, cities := rand.New(rand.NewPCG(1, 2)), []string{"Osaka", "Lisbon", "Nairobi", "Toronto"}
	for i := range records {
		value := fmt.Appendf(nil, `{"id":"%016x","customer":"c-%d","total":%.2f,"currency":"EUR","paid":%t,`+
			`"createdAt":"2026-12-17T14:30:00.000Z","address":{"street":"%d Harbour Road","city":%q,"zip":"%05d"},`+
			`"items":[{"sku":"LM-%d","quantity":2,"price":19.9},{"sku":"KT-%d","quantity":1,"price":5}],`+
			`"note":"Leave it at the door, please"}`, rng.Uint64(), i%5000, 500*rng.Float64(), i%2 == 0, i%300,
			cities[i%len(cities)], i%100_000, i%1000, i%700)
		size += int64(len(value))
		client.Produce(b.Context(), &kgo.Record{Key: fmt.Appendf(nil, "c-%d", i%5000), Value: value}, nil)
	}
	if err := client.Flush(b.Context()); err != nil {
		b.Fatal(err)
	}
	return size
}

var nextStep = regexp.MustCompile(`rel="next" href="([^"]+)"`)

// Each search reads 130 MB of values, and finds nothing. MB/cpu-s counts the processor time of the search and of its
// broker together, so it also holds on a busy machine.
func BenchmarkSearch(b *testing.B) {
	r := testbroker.Start(b, testbroker.Config(b, b.TempDir(), nil))
	size := fillWithOrders(b, r, 400_000)
	measure := func(name string, search func(*testing.B)) {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(size)
			before := processorTime(b)
			for b.Loop() {
				search(b)
			}
			b.ReportMetric(float64(size)*float64(b.N)/1e6/(processorTime(b)-before).Seconds(), "MB/cpu-s")
		})
	}
	for _, c := range [][2]string{{"word", "Kyoto"}, {"number", "total>1000"}, {"nested", `address.city=="Kyoto"`}, {"misspelled", "totl>10"}} {
		measure("terminal/"+c[0], func(b *testing.B) { r.Command(b, "", "consume orders --filter "+c[1], 0) })
		measure("console/"+c[0], func(b *testing.B) {
			for address := "/topics/orders?filter=" + url.QueryEscape(c[1]); ; {
				_, page := r.Get(b, address)
				if next := nextStep.FindStringSubmatch(page); next != nil {
					address = html.UnescapeString(next[1])
				} else if strings.Contains(page, "400,000 records checked") {
					return
				} else {
					b.Fatal(testbroker.MainPart(page))
				}
			}
		})
	}
}
