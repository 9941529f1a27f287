package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/config"
	"klamm/internal/config/topicrule"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
	"klamm/internal/testkit/testbroker"
)

type destination struct {
	broker *testbroker.Broker
	topic  string
}

// compareProduces sends a batch to two topics in turns. It reports the time of the first, and what the second takes
// beyond that.
func compareProduces(b *testing.B, batch []byte, usual, other destination) {
	var sends [2]func() error
	for i, to := range []destination{usual, other} {
		conn, err := wire.Dial(b.Context(), to.broker.Addr, wire.ClientConfig{})
		if err != nil {
			b.Fatal(err)
		}
		defer conn.Close()
		sends[i] = func() error {
			return conn.Produce(b.Context(), cluster.TopicPartition{Topic: to.topic}, batch, time.Minute)
		}
	}
	var took [2][]time.Duration
	for turn := 0; b.Loop(); turn++ {
		for _, i := range [2]int{turn % 2, 1 - turn%2} {
			began := time.Now()
			if err := sends[i](); err != nil {
				b.Fatal(err)
			}
			took[i] = append(took[i], time.Since(began))
		}
	}
	// The fastest tenth has waited for nothing, so its time is that of the processor.
	fast := func(all []time.Duration) float64 { slices.Sort(all); return float64(all[len(all)/10]) }
	b.ReportMetric(fast(took[0]), "ns/op")
	b.ReportMetric(100*(fast(took[1])/fast(took[0])-1), "%more")
}

// BenchmarkProduceWithRules compares a broker without rules with one that has 1,000 budgets. A batch has one record,
// which is the worst case.
func BenchmarkProduceWithRules(b *testing.B) {
	var to [2]destination
	for i := range to {
		cfg := testbroker.Config(b, b.TempDir(), map[string]string{"log.flush.interval.messages": config.NoSyncs})
		to[i] = destination{testbroker.Start(b, cfg), "team0.orders"}
		to[i].broker.Command(b, "", "topic create team0.orders", 0)
	}
	tools, limits := to[1].broker.Ops(b), topicrule.Limits{topicrule.BytesMax: 1e12}
	for i := range 1000 {
		pattern := fmt.Sprint("team", i, strings.Repeat("x", i%20), ".*")
		if _, err := tools.AlterRule(b.Context(), klammapi.Brokers{1}, pattern, topicrule.Change{Set: limits}, limits); err != nil {
			b.Fatal(err)
		}
	}
	builder := record.NewBuilder(record.BuilderOptions{})
	builder.Append(time.Now().UnixMilli(), nil, make([]byte, 100))
	batch, _ := builder.Build()
	compareProduces(b, batch, to[0], to[1])
}
