package tools_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
)

// The console reads records in the broker's process. A small batch must not take much of its memory, and batches that
// are only large together are all read.
func TestTheConsoleLimitsTheMemoryOfCompressedBatches(t *testing.T) {
	c := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.TrimPrefix(c.Listeners, "PLAINTEXT://")), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.ProducerBatchMaxBytes(90<<20))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	const partitions, refusal = 6, "needs more than 64 MiB"
	for _, tc := range []struct {
		topic  string
		record kgo.Record
		count  int32
		want   string
	}{
		{"large", kgo.Record{Value: make([]byte, 65<<20)}, 1, refusal},
		{"headers", kgo.Record{Headers: make([]kgo.RecordHeader, 1<<20)}, 1, refusal},
		{"together", kgo.Record{Value: make([]byte, 12<<20)}, partitions, fmt.Sprintf("Checked %d records", partitions)},
	} {
		if _, err := kadm.NewClient(client).CreateTopic(t.Context(), tc.count, 1, nil, tc.topic); err != nil {
			t.Fatal(err)
		}
		for p := range tc.count {
			rec := tc.record
			rec.Topic, rec.Partition = tc.topic, p
			if err := client.ProduceSync(t.Context(), &rec).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		if _, last := rowsOfAllPages(t, c.Web, "/topics/"+tc.topic+"?from=oldest&filter=nothing"); !strings.Contains(last, tc.want) {
			t.Errorf("topic %s: the page lacks %q: %s", tc.topic, tc.want, last)
		}
	}
}
