package tools_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/console/fetcher"
	"klamm/internal/tools/console/memory"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
)

// The console needs several requests for these records.
func TestTheConsoleReadsEachOfTheNewestRecordsOnce(t *testing.T) {
	t.Parallel()
	const written = 12
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	cl := r.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 2, 1, nil, "large"); err != nil {
		t.Fatal(err)
	}
	for i := range int32(written) {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "large", Partition: i % 2, Value: make([]byte, 900<<10)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	c, err := ops.Open(t.Context(), []string{r.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	by := consoleFetcher(c)
	seen := map[[2]int64]int{}
	err = records.Consume(t.Context(), c, records.Read{Topic: "large", Partition: -1, Offset: -1, Last: 50, Fetcher: by, Meter: by.Meter}, func(rec *kgo.Record) bool {
		at := [2]int64{int64(rec.Partition), rec.Offset}
		if seen[at]++; seen[at] > 1 {
			t.Errorf("offset %d of partition %d is read twice", rec.Offset, rec.Partition)
		}
		return true
	})
	if err != nil || len(seen) != written {
		t.Errorf("%d of %d records, then %v", len(seen), written, err)
	}
}

func TestAReadOfTheConsoleFollowsItsPartition(t *testing.T) {
	t.Parallel()
	dev, stop := testbroker.Dev(t, t.TempDir(), 2, nil)
	defer stop()
	cl := (&testbroker.Broker{Addr: dev.Bootstrap[0]}).Client(t, kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	admin := kadm.NewClient(cl)
	if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	write := func(records int) {
		for range records {
			if err := cl.ProduceSync(t.Context(), kgo.SliceRecord(make([]byte, 900<<10))).FirstErr(); err != nil {
				t.Error(err)
			}
		}
	}
	write(10)
	c, err := ops.Open(t.Context(), dev.Bootstrap)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var seen []int64
	err = records.Consume(ctx, c, records.Read{Topic: "t", Partition: -1, Offset: -1, Follow: true, Fetcher: consoleFetcher(c)}, func(rec *kgo.Record) bool {
		switch seen = append(seen, rec.Offset); rec.Offset {
		case 0: // the response ends at offset 3
			if _, err := admin.DeleteRecords(ctx, kadm.Offsets{"t": {0: {Topic: "t", At: 8}}}); err != nil {
				t.Error(err)
			}
		case 9:
			moveToOtherBroker(ctx, t, cl, "t")
			write(1)
		case 10:
			if _, err := admin.DeleteTopic(ctx, "t"); err != nil {
				t.Error(err)
			}
		}
		return true
	})
	if !slices.Equal(seen, []int64{0, 1, 2, 3, 8, 9, 10}) || !ops.NotFound.Is(err) {
		t.Errorf("offsets %v, then %v", seen, err)
	}
}

// moveToOtherBroker moves the only copy of a topic between brokers 1 and 2, and waits until the other one leads.
func moveToOtherBroker(ctx context.Context, t *testing.T, cl *kgo.Client, topic string) {
	leader := func() int32 {
		req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			t.Fatal(err)
		}
		return resp.Topics[0].Partitions[0].Leader
	}
	other := 3 - leader()
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign(topic, 0, []int32{other})
	if _, err := kadm.NewClient(cl).AlterPartitionAssignments(ctx, move); err != nil {
		t.Fatal(err)
	}
	for leader() != other { // each check is a request
	}
}

func consoleFetcher(c *ops.Client) fetcher.Fetcher {
	return fetcher.Fetcher{Client: c, Meter: memory.NewMeter(nil, "")}
}
