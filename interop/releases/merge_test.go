//go:build interop

package releases

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/testkit/testcluster"
)

var mergedMB = flag.Int("merged-mb", 0, "the size of the stand-in in TestHowLongProducersWaitForAMerge")

// routingRelease gives a stand-in num.partitions, and its merges move keyed records to other partitions.
const routingRelease = "0.5.0"

// writeKeyed writes records of 1 kB in small batches, and counts their keys.
func (b *broker) writeKeyed(topic string, n int, keys map[string]int) {
	b.Helper()
	producer, _ := b.client(kgo.AllowAutoTopicCreation(), kgo.ProducerBatchMaxBytes(16<<10), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer producer.Close()
	records := make([]*kgo.Record, n)
	for i := range records {
		key := fmt.Sprint(len(keys))
		records[i], keys[key] = &kgo.Record{Topic: topic, Key: []byte(key), Value: make([]byte, 1000)}, 0
	}
	b.must(producer.ProduceSync(b.Context(), records...).FirstErr())
}

// wantKeys reads a topic to its end. Each key must be there, and at most a number of times.
func (b *broker) wantKeys(topic string, keys map[string]int, most int) {
	b.Helper()
	consumer, admin := b.client(kgo.ConsumeTopics(topic))
	ends, err := admin.ListEndOffsets(b.Context(), topic)
	b.must(err)
	b.must(ends.Error())
	var stored int64
	for _, end := range ends[topic] {
		stored += end.Offset
	}
	for _, r := range b.poll(consumer, int(stored)) {
		keys[string(r.Key)]++
	}
	for key, times := range keys {
		if times == 0 || times > most {
			b.Fatalf("key %s is there %d times, among %d records", key, times, stored)
		}
	}
}

// An open transaction holds the merge of the earlier release half way.
func TestAStandInAndAMergeOfAnEarlierReleaseLoseNoRecord(t *testing.T) {
	old := testcluster.Releases[routingRelease].Build(t)
	for _, partitions := range []int{1, 5} {
		t.Run(fmt.Sprint(partitions, " partitions"), func(t *testing.T) {
			b := newBroker(t, old, 1, fmt.Sprint("num.partitions=", partitions))
			b.Start()
			keys := map[string]map[string]int{"left": {}, "begun": {}}
			for topic := range keys {
				b.mustRun("topic create -p 3 " + topic)
				b.writeKeyed(topic, 100, keys[topic])
				b.mustRun("topic delete --yes " + topic)
				b.writeKeyed(topic, 6000, keys[topic])
			}
			open, _ := b.client(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute),
				kgo.RecordPartitioner(kgo.ManualPartitioner()))
			b.must(open.BeginTransaction())
			b.must(open.ProduceSync(t.Context(), &kgo.Record{Topic: "begun", Partition: int32(partitions / 2)}).FirstErr())
			b.writeKeyed("begun", 100, keys["begun"])
			b.Await("the merge waits for the transaction", func() (bool, string) {
				_, err := b.run("trash restore begun --yes --timeout 3s")
				return strings.Contains(fmt.Sprint(err), "is still open"), fmt.Sprint(err)
			})

			b.Stop()
			b.Program = testcluster.Klamm
			b.Start()
			b.wantIn("trash restore begun", "Appended 6,100 records")
			b.wantKeys("begun", keys["begun"], 2)
			b.wantIn("trash restore left --yes", "Appended 6,000 records", "a key may be in two partitions")
			b.wantKeys("left", keys["left"], 1)
		})
	}
}

// Each release is the controller once. The other one leads some partitions, and gives the commands.
func TestMergesWorkDuringAnUpgrade(t *testing.T) {
	old := testcluster.Releases[testcluster.LastRelease].Build(t)
	for name, programs := range map[string][3]testcluster.Program{
		"earlier controller": {testcluster.Klamm, old, old},
		"present controller": {old, testcluster.Klamm, testcluster.Klamm},
	} {
		t.Run(name, func(t *testing.T) {
			brokers := threeBrokers(t, programs, fmt.Sprint("klamm.cluster.version.max=", coord.MinVersion))
			b, keys := brokers[0], map[string]int{}
			client, _ := brokers[1].client()
			b.Stop()
			brokers[1].eventually("another broker is the controller", func() bool {
				now, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client) // kadm would repeat its first answer
				return err == nil && now.ControllerID > 1
			})
			b.Start()
			b.mustRun("topic create orders -p 6")
			b.writeKeyed("orders", 100, keys)
			b.mustRun("topic delete orders --yes")
			b.writeKeyed("orders", 6000, keys)
			b.wantIn("trash restore orders --yes", "Appended 6,000 records")
			b.wantKeys("orders", keys, 1)
		})
	}
}

// This is a measurement for docs/reference/trash.md, which has its command.
func TestHowLongProducersWaitForAMerge(t *testing.T) {
	if *mergedMB == 0 {
		t.Skip("needs -merged-mb")
	}
	for _, batchBytes := range []int32{16 << 10, 1000_000} {
		t.Run(fmt.Sprintf("batches of %d bytes", batchBytes), func(t *testing.T) {
			b := threeBrokers(t, [3]testcluster.Program{testcluster.Klamm, testcluster.Klamm, testcluster.Klamm})[0]
			b.mustRun("topic create orders -p 6")
			b.writeKeyed("orders", 1000, map[string]int{})
			b.mustRun("topic delete orders --yes")
			b.fillStandIn("orders", *mergedMB*1000, batchBytes)
			began := time.Now()
			b.mustRun("trash restore orders --yes")
			t.Logf("%d MB: %.1f s", *mergedMB, time.Since(began).Seconds())
		})
	}
}

// fillStandIn writes keyed records of 1 kB that do not compress.
func (b *broker) fillStandIn(topic string, n int, batchBytes int32) {
	producer, _ := b.client(kgo.AllowAutoTopicCreation(), kgo.ProducerBatchMaxBytes(batchBytes),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	ctx, fail := context.WithCancelCause(b.Context())
	defer fail(nil)
	value := make([]byte, 1000)
	rand.Read(value)
	for i := range n {
		producer.Produce(ctx, &kgo.Record{Topic: topic, Key: fmt.Append(nil, i), Value: value}, func(_ *kgo.Record, err error) {
			if err != nil {
				fail(err)
			}
		})
	}
	_ = producer.Flush(ctx) // it only fails with ctx
	b.must(context.Cause(ctx))
}
