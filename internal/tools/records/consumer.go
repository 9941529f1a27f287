package records

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// consumer is the Fetcher that uses a consumer of the client library. That is fast, but its memory has no limit.
type consumer struct{ *ops.Client }

// Fetch implements Fetcher.
func (c consumer) Fetch(ctx context.Context, s Span, yield func(*kgo.Record) bool) error {
	at := map[int32]kgo.Offset{}
	var leaderless []int32
	for p, o := range s.From {
		if o == StartByTime {
			leaderless = append(leaderless, p)
		} else {
			at[p] = kgo.NewOffset().At(o)
		}
	}
	login := watchLogin(ctx)
	defer login.stop(nil)
	opts := c.Conn.Options(kgo.WithHooks(login), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{s.Topic.Topic: at}),
		kgo.FetchMaxWait(500*time.Millisecond), kgo.KeepControlRecords(), readsLargeBatches)
	if s.Committed {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	client, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	defer client.Close()
	adding, ctx := errgroup.WithContext(login.ctx)
	adding.Go(func() error { return c.addWhenLed(ctx, client, s, leaderless) })
	err = c.poll(ctx, client, s, yield)
	login.stop(nil)
	return cmp.Or(login.refusal(c.Client), adding.Wait(), err)
}

// leaderPause is the time between two lookups in partitions without a leader.
const leaderPause = time.Second

// addWhenLed adds partitions to a consumer at s.Since, each when its leader answers. It returns nil when ctx ends.
func (c consumer) addWhenLed(ctx context.Context, client *kgo.Client, s Span, partitions []int32) error {
	for len(partitions) > 0 && wait.Sleep(ctx, leaderPause) {
		found, err := ops.ListOffsetsAt(ctx, c.Conn.Admin, s.Since, s.Topic.Topic)
		if err := Unreadable(s.Topic.Topic, partitions[0], err); ops.Denied.Is(err) {
			return err
		}
		for _, p := range slices.Clone(partitions) {
			switch o, answered := found.Lookup(s.Topic.Topic, p); {
			case !answered, kerr.IsRetriable(o.Err):
			case o.Err != nil:
				return Unreadable(s.Topic.Topic, p, o.Err)
			default:
				client.AddConsumePartitions(map[string]map[int32]kgo.Offset{s.Topic.Topic: {p: kgo.NewOffset().At(o.Offset)}})
				partitions = slices.DeleteFunc(partitions, func(other int32) bool { return other == p })
			}
		}
	}
	return nil
}

// poll reads until each partition has reached its end, if the span has one.
func (c consumer) poll(ctx context.Context, client *kgo.Client, s Span, yield func(*kgo.Record) bool) error {
	left, next, quiet := maps.Clone(s.Until), maps.Clone(s.From), time.Duration(0)
	endless := s.Until == nil
	for endless || len(left) > 0 {
		if s.Idle != nil {
			s.Idle()
		}
		wait, cancel := ctx, context.CancelFunc(func() {})
		if !endless {
			wait, cancel = context.WithTimeout(ctx, quietStep)
		}
		fetches := client.PollFetches(wait)
		silent := wait.Err() != nil
		cancel()
		if ctx.Err() == nil && silent && fetches.NumRecords() == 0 {
			c.dropEmptyRests(ctx, s.Topic.Topic, next, left)
			quiet += quietStep
			if len(left) > 0 && quiet >= Silence {
				return SilentPartition(s.Topic.Topic, left, s.Until)
			}
			continue
		}
		quiet = 0
		if ctx.Err() != nil {
			if endless && errors.Is(ctx.Err(), context.Canceled) {
				return nil
			}
			return c.Conn.Failed("read "+s.Topic.Topic, ctx.Err())
		}
		if failed := fetches.Errors(); len(failed) > 0 {
			return Unreadable(failed[0].Topic, failed[0].Partition, failed[0].Err)
		}
		for it := fetches.RecordIter(); !it.Done(); {
			rec := it.Next()
			next[rec.Partition] = rec.Offset + 1
			end, open := left[rec.Partition]
			if !endless && (!open || rec.Offset >= end) {
				delete(left, rec.Partition)
				continue
			}
			if !rec.Attrs.IsControl() && !yield(rec) {
				return nil
			}
			if !endless && rec.Offset+1 >= end {
				delete(left, rec.Partition)
			}
		}
	}
	return nil
}

// quietStep is the time without records after which a read asks whether there are any.
const quietStep = 500 * time.Millisecond

// dropEmptyRests removes the partitions from ends that have no record from their next offset on. Compaction can leave
// an empty batch at the end of a log, which the client library does not show.
func (c consumer) dropEmptyRests(ctx context.Context, topic string, next, ends map[int32]int64) {
	ctx, cancel := context.WithTimeout(ctx, quietStep)
	defer cancel()
	var rests []klammapi.OffsetRange
	for p, end := range ends {
		rests = append(rests, klammapi.OffsetRange{Topic: topic, Partition: p, From: next[p], To: end})
	}
	counts := c.CountEach(ctx, rests)
	for _, rest := range rests {
		if counts.Sum(rest).Records == 0 {
			delete(ends, rest.Partition)
		}
	}
}
