package tools_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
)

// afterListOffsets is called after each response to ListOffsets, before the client uses it.
type afterListOffsets func()

func (f afterListOffsets) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.ListOffsets.Int16() {
		f()
	}
}

// A truncation would delete such a record, and a reader or a group would skip it.
func TestARecordThatArrivesDuringALookupByTimeDoesNotCountAsOlder(t *testing.T) {
	t.Parallel()
	lookups := map[string]func(context.Context, *ops.Client, time.Time) (int64, error){
		"offsets": func(ctx context.Context, c *ops.Client, when time.Time) (int64, error) {
			at, err := c.OffsetsAt(ctx, "t", when)
			return at[0], err
		},
		"follow": func(ctx context.Context, c *ops.Client, when time.Time) (first int64, err error) {
			err = records.Consume(ctx, c, records.Read{Topic: "t", Offset: -1, Since: when, Follow: true}, func(rec *kgo.Record) bool {
				first = rec.Offset
				return false
			})
			return first, err
		},
	}
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	awaitTool(t, r, "topics --create --topic t --partitions 1", "", "Created")
	producer, when := r.Client(t), time.Now().Add(-time.Hour)
	write := func() int64 {
		rec, err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Timestamp: when}).First()
		if err != nil {
			t.Error(err)
		}
		return rec.Offset
	}
	for name, lookup := range lookups {
		for response := range int32(4) {
			want := write() + 1
			when = when.Add(time.Second)
			var responses atomic.Int32
			c, err := ops.Open(t.Context(), []string{r.Addr}, kgo.WithHooks(afterListOffsets(func() {
				if responses.Add(1) == response+1 {
					write()
				}
			})))
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			if got, err := lookup(ctx, c, when); got != want || err != nil {
				t.Errorf("%s with a record after response %d: offset %d, want %d: %v", name, response+1, got, want, err)
			}
			cancel()
			c.Close()
		}
	}
}

func TestFollowingOnlyAPartitionWithoutALeaderBeginsWhenItReturns(t *testing.T) {
	t.Parallel()
	c := startLeaderless(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var responses atomic.Int32
	retries, ended := make(chan struct{}), make(chan struct{})
	client, err := ops.Open(ctx, []string{c.Addr}, kgo.WithHooks(afterListOffsets(func() {
		if responses.Add(1) == 3 { // the first two have the starts and the ends
			close(retries)
		}
	})))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var first string
	go func() {
		defer close(ended)
		err = records.Consume(ctx, client, records.Read{Topic: "t", Partition: 1, Offset: -1, New: true, Follow: true}, func(rec *kgo.Record) bool {
			first = string(rec.Value)
			return false
		})
	}()
	select {
	case <-retries:
		c.restart()
		c.write(1, "new", time.Now())
		<-ended
	case <-ended:
	}
	if first != "new" || err != nil {
		t.Errorf("the first record is %q: %v", first, err)
	}
}
