//go:build interop

package releases

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var jobs = []string{"done", "released", "rejected", "also-done", "also-released"}

// fillNewGroups adds a consumer group, and a share group that has finished some records out of order.
func (b *broker) fillNewGroups() {
	b.mustRun("topic create jobs -p 1")
	for _, job := range jobs {
		b.mustRun("produce jobs " + job)
	}
	consumer, _ := b.client(kgo.ConsumerGroup("shipping"), kgo.ConsumeTopics("jobs"), kgo.ServerSideBalancer(),
		kgo.DisableAutoCommit())
	b.must(consumer.CommitRecords(b.Context(), b.poll(consumer, 2)[1]))
	consumer.Close()

	b.mustRun("config set group/workers share.auto.offset.reset=earliest share.delivery.count.limit=10")
	worker, _ := b.client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	acks := []kgo.AckStatus{kgo.AckAccept, kgo.AckRelease, kgo.AckReject, kgo.AckAccept, kgo.AckRelease}
	for i, r := range b.poll(worker, len(jobs)) {
		r.Ack(acks[i])
	}
	b.must(worker.FlushAcks(b.Context()))
	worker.Close()
}

// wantNewGroups checks what fillNewGroups has made.
func (b *broker) wantNewGroups() {
	b.wantIn("group show shipping -o json", `"type": "consumer"`, `"behind": 3`)
	b.wantIn("config show group/workers share.auto.offset.reset -o json", `"value": "earliest"`)
	worker, _ := b.client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	defer worker.Close()
	var again []string
	for _, r := range b.poll(worker, 2) {
		again = append(again, string(r.Value))
		if r.DeliveryCount() < 2 {
			b.Errorf("the share group has forgotten that it has delivered %s", r.Value)
		}
	}
	if want := []string{"released", "also-released"}; !slices.Equal(again, want) {
		b.Errorf("the share group delivers %q, want %q", again, want)
	}
}

// poll returns at least n records.
func (b *broker) poll(c *kgo.Client, n int) (got []*kgo.Record) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	for len(got) < n {
		if ctx.Err() != nil {
			b.Fatalf("got %d records, want %d", len(got), n)
		}
		got = append(got, c.PollFetches(ctx).Records()...)
	}
	return got
}
