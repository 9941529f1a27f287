package node

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/ops"
)

// The console's first request gets a part of the records, and a consumer reads the rest.
func TestTheConsoleReadsEachOfTheNewestRecordsOnce(t *testing.T) {
	t.Parallel()
	const records = 12
	r := start(t, configure(t, t.TempDir(), nil))
	cl := r.client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 2, 1, nil, "large"); err != nil {
		t.Fatal(err)
	}
	for i := range int32(records) {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "large", Partition: i % 2, Value: make([]byte, 900<<10)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	c, err := ops.Open(t.Context(), []string{r.addr})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.ForConsole(time.Second)
	seen := map[[2]int64]int{}
	err = c.Consume(t.Context(), ops.Read{Topic: "large", Partition: -1, Offset: -1, Last: 50}, func(rec *ops.Record) bool {
		at := [2]int64{int64(rec.Partition), rec.Offset}
		if seen[at]++; seen[at] > 1 {
			t.Errorf("offset %d of partition %d is read twice", rec.Offset, rec.Partition)
		}
		return true
	})
	if err != nil || len(seen) != records {
		t.Errorf("%d of %d records, then %v", len(seen), records, err)
	}
}
