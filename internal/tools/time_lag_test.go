package tools_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
)

func TestTheTimeLagIsTheAgeOfTheNextRecordAndNotOfItsBatch(t *testing.T) {
	c := testbroker.NewQuickCluster(t, 1)
	c.Check(testbroker.CreateTopic(t, c.Admin(), "orders", nil))
	producer := c.First().Client(t, kgo.ManualFlushing(), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	ages, now := []time.Duration{2 * time.Hour, time.Hour, 28 * time.Minute}, time.Now()
	for _, age := range ages {
		producer.Produce(t.Context(), &kgo.Record{Topic: "orders", Value: make([]byte, 100), Timestamp: now.Add(-age)}, nil)
	}
	c.Check(producer.Flush(t.Context()))
	for next, want := range ages {
		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, int64(next), -1)
		c.Check(c.Admin().CommitAllOffsets(t.Context(), "billing", offsets))
		g, err := c.Ops().DescribeGroup(t.Context(), "billing")
		c.Check(err)
		if got := g.Age.Duration(); got < want || got > want+time.Since(now)+time.Second {
			t.Errorf("at offset %d the time lag is %v, want %v", next, got, want)
		}
	}
}
