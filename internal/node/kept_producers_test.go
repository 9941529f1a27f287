package node

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/protocol/record"
)

// clientMemory returns the metric of the memory that clients use.
func (r *running) clientMemory(t *testing.T) int {
	t.Helper()
	_, page := r.get(t, "/metrics")
	used, err := strconv.ParseFloat(regexp.MustCompile(`(?m)^klamm_client_memory_bytes (.*)$`).FindStringSubmatch(page)[1], 64)
	if err != nil {
		t.Fatal(err)
	}
	return int(used)
}

// writeBatch appends a batch to partition 0 of a topic.
func writeBatch(t *testing.T, cl *kgo.Client, topic kadm.CreateTopicResponse, b *record.Builder) {
	t.Helper()
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: topic.Topic, TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}}
	if resp, err := req.RequestWith(t.Context(), cl); err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatal(resp, err)
	}
}

func TestProducersAndOffsetsCountAfterARestart(t *testing.T) {
	t.Parallel()
	const producers, groups = 300, 40
	dir := t.TempDir()
	r := start(t, configure(t, dir, nil))
	cl := r.client(t)
	topic, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, nil, "t")
	if err != nil {
		t.Fatal(err)
	}
	for id := range int64(producers) {
		b := record.NewBuilder(record.BuilderOptions{Idempotent: true, ProducerID: id})
		b.Append(time.Now().UnixMilli(), nil, nil)
		writeBatch(t, cl, topic, b)
	}
	for i := range groups {
		if err := kadm.NewClient(cl).CommitAllOffsets(t.Context(), fmt.Sprint(i), kadm.Offsets{"t": {0: {Topic: "t", At: 1}}}); err != nil {
			t.Fatal(err)
		}
	}
	cl.Close()
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	r = start(t, configure(t, dir, nil))
	admin := kadm.NewClient(r.client(t))
	for i := range groups { // waits for the loads
		if got, err := admin.FetchOffsets(t.Context(), fmt.Sprint(i)); err != nil || got["t"][0].At != 1 {
			t.Fatal(got, err)
		}
	}
	if got, want := r.clientMemory(t), producers*unownedProducerBytes+groups*(budget.GroupBytes+budget.OffsetBytes); got < want {
		t.Errorf("%d bytes count, want at least %d", got, want)
	}
}
