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
	"klamm/internal/tools/fetchsize"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/producer"
)

// consumer is the Fetcher that uses a consumer of the client library.
type consumer struct{ *ops.Client }

// consumerOptions returns the options of one consumer, with or without a group.
func consumerOptions(c *ops.Client) []kgo.Opt {
	limits := fetchsize.Options(producer.MaxBytes)
	return c.Conn.Options(append(limits, kgo.FetchMaxWait(500*time.Millisecond), readsLargeBatches)...)
}

// Fetch implements Fetcher.
func (c consumer) Fetch(ctx context.Context, s Span, yield func(*kgo.Record) bool) error {
	at := map[int32]kgo.Offset{}
	var leaderless []int32
	for p, o := range s.From {
		switch {
		case s.Until != nil && o >= s.Until[p]:
		case o == StartByTime:
			leaderless = append(leaderless, p)
		default:
			at[p] = kgo.NewOffset().At(o)
		}
	}
	if len(at)+len(leaderless) == 0 {
		return nil
	}
	login, life := watchLogin(ctx), &signsOfLife{}
	defer login.stop(nil)
	opts := append(consumerOptions(c.Client), kgo.WithHooks(login, life), kgo.KeepControlRecords(),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{s.Topic.Topic: at}))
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
	err = c.poll(ctx, client, s, life, yield)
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
func (c consumer) poll(ctx context.Context, client *kgo.Client, s Span, life *signsOfLife,
	yield func(*kgo.Record) bool) error {
	left, next, quiet := maps.Clone(s.Until), maps.Clone(s.From), time.Duration(0)
	maps.DeleteFunc(left, func(p int32, end int64) bool { return next[p] >= end })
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
		cancel()
		switch {
		case endless && errors.Is(ctx.Err(), context.Canceled):
			return nil
		case ctx.Err() != nil:
			return c.Conn.Failed("read "+s.Topic.Topic, ctx.Err())
		case errors.Is(fetches.Err0(), context.DeadlineExceeded):
			if life.seen() || c.passUnseen(ctx, s, next, left) {
				quiet = 0
			} else if quiet += quietStep; quiet >= Silence {
				return SilentPartition(s.Topic.Topic, left, s.Until)
			}
			continue
		}
		for _, failed := range fetches.Errors() {
			if !errors.Is(failed.Err, fetchsize.ErrPostponed) {
				return Unreadable(failed.Topic, failed.Partition, failed.Err)
			}
		}
		quiet = 0
		var ended []int32
		goOn := true
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			end, isOpen := left[p.Partition]
			if len(p.Records) == 0 || !endless && !isOpen {
				return
			}
			for _, rec := range p.Records {
				if goOn && (endless || rec.Offset < end) && !rec.Attrs.IsControl() {
					goOn = yield(rec)
				}
			}
			if next[p.Partition] = p.Records[len(p.Records)-1].Offset + 1; !endless && next[p.Partition] >= end {
				delete(left, p.Partition)
				ended = append(ended, p.Partition)
			}
		})
		if !goOn {
			return nil
		}
		if len(ended) > 0 { // their later records would be fetched in vain, and hide the silence of others
			client.PauseFetchPartitions(map[string][]int32{s.Topic.Topic: ended})
		}
	}
	return nil
}
