package testbroker

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/record"
	"klamm/internal/testkit/testcluster"
)

// Client returns a Kafka client that begins with this broker. It is closed when the test ends.
func (b *Broker) Client(t testing.TB, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	// By default, the client would use old metadata for 5 seconds.
	defaults := []kgo.Opt{kgo.SeedBrokers(b.Addr), kgo.MetadataMinAge(20 * time.Millisecond)}
	cl, err := kgo.NewClient(append(defaults, opts...)...)
	must(t, err)
	t.Cleanup(cl.Close)
	return cl
}

// CreateTopic creates a topic with the broker's numbers of partitions and replicas. It returns the broker's refusal
// with its message. Any other error fails the test.
func CreateTopic(t testing.TB, adm *kadm.Client, name string, settings map[string]*string) error {
	t.Helper()
	r, err := adm.CreateTopic(t.Context(), -1, -1, settings, name)
	if err != nil && r.Err == nil {
		t.Fatal(err)
	}
	if err != nil {
		return fmt.Errorf("%w (%s)", err, r.ErrMessage)
	}
	return nil
}

// DeleteTopic deletes a topic.
func DeleteTopic(t testing.TB, adm *kadm.Client, name string) {
	t.Helper()
	_, err := adm.DeleteTopic(t.Context(), name)
	must(t, err)
}

// FillTopic creates a topic with one partition, and writes the values. The value "aborted" is written in a transaction
// that aborts.
func (b *Broker) FillTopic(t testing.TB, topic string, values []string) {
	t.Helper()
	ctx, cl := t.Context(), b.Client(t)
	_, err := kadm.NewClient(cl).CreateTopic(ctx, 1, 1, nil, topic)
	must(t, err)
	for _, value := range values {
		r := &kgo.Record{Topic: topic, Value: []byte(value)}
		if value != "aborted" {
			must(t, cl.ProduceSync(ctx, r).FirstErr())
			continue
		}
		txn := b.Client(t, kgo.TransactionalID(topic))
		must(t, errors.Join(txn.BeginTransaction(), txn.ProduceSync(ctx, r).FirstErr(), txn.EndTransaction(ctx, kgo.TryAbort)))
	}
}

// WriteBatch appends a batch to partition 0 of a topic.
func WriteBatch(t testing.TB, cl *kgo.Client, topic kadm.CreateTopicResponse, b *record.Builder) {
	t.Helper()
	batch, err := b.Build()
	must(t, err)
	req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: topic.Topic, TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}}
	resp, err := req.RequestWith(t.Context(), cl)
	if err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatal(resp, err)
	}
}

// BeginTransaction returns a producer with an open transaction that has written one record to topic t.
func (b *Broker) BeginTransaction(t testing.TB, id, value string, at time.Time, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	p := b.Client(t, append(opts, kgo.TransactionalID(id), kgo.DefaultProduceTopic("t"))...)
	must(t, p.BeginTransaction())
	must(t, p.ProduceSync(t.Context(), &kgo.Record{Value: []byte(value), Timestamp: at}).FirstErr())
	return p
}

// ReadValues reads at least n records from the start of a topic, each as "PARTITION-OFFSET VALUE".
func (b *Broker) ReadValues(t testing.TB, topic string, n int, opts ...kgo.Opt) (values []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	cl := b.Client(t, append(opts, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
	for len(values) < n {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err0(); err != nil {
			t.Fatalf("%v after %v", err, values)
		}
		for _, r := range fetches.Records() {
			values = append(values, fmt.Sprintf("%d-%d %s", r.Partition, r.Offset, r.Value))
		}
	}
	return values
}

// PollRecords returns the next n records of a consumer.
func PollRecords(t testing.TB, cl *kgo.Client, n int) (records []*kgo.Record) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for len(records) < n && ctx.Err() == nil {
		records = append(records, cl.PollRecords(ctx, n-len(records)).Records()...)
	}
	if len(records) < n {
		t.Fatalf("%d of %d records have arrived", len(records), n)
	}
	return records
}

// CommittedOffset returns the offset of a group in partition 0 of the topic of the same name, or -1.
func (b *Broker) CommittedOffset(t testing.TB, name string) int64 {
	t.Helper()
	admin := kadm.NewClient(b.Client(t))
	defer admin.Close()
	var offsets kadm.OffsetResponses
	testcluster.AwaitNil(t, "the group's coordinator answers", func() (err error) {
		offsets, err = admin.FetchOffsets(t.Context(), name)
		return err
	})
	if offset, found := offsets.Lookup(name, 0); found {
		return offset.At
	}
	return -1
}
