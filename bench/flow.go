//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"
)

// A flow is a producer with a fixed rate and its consumers, which each read all records.
type flow struct {
	route     route
	topic     string
	values    [][]byte
	perSecond int
	length    time.Duration // 0 for turnTime
	codec     kgo.CompressionCodec
	linger    time.Duration
	consumers int // 0 for one
	// beside may be nil. It begins with the flow, which lasts at least until it ends.
	beside func(context.Context) error
	// exact makes each record leave by itself. The timers of a Go program without other work wait for whole
	// milliseconds.
	exact bool
}

// isHopeless reports whether a server is so far behind the flow that more records would only make the turn longer.
func (f flow) isHopeless(elapsed time.Duration, acknowledged int64) bool {
	return elapsed-time.Duration(acknowledged)*time.Second/time.Duration(f.perSecond) > 10*time.Second
}

// send calls one for each record when it is due, and returns their number.
func (f flow) send(ctx context.Context, acknowledged *atomic.Int64, one func(i int, due time.Time)) (n int, _ error) {
	ended := make(chan error, 1)
	if f.beside == nil {
		ended <- nil
	} else {
		go func() { ended <- f.beside(ctx) }()
	}
	least := int(float64(f.perSecond) * cmp.Or(f.length, turnTime).Seconds())
	for began := time.Now(); ctx.Err() == nil && (n < least || len(ended) == 0); n++ {
		if f.isHopeless(time.Since(began), acknowledged.Load()) {
			break
		}
		due := began.Add(time.Duration(n) * time.Second / time.Duration(f.perSecond))
		if f.exact {
			_ = unix.Nanosleep(new(unix.NsecToTimespec(int64(max(time.Until(due), 0)))), nil) // a signal ends it early
		}
		time.Sleep(time.Until(due))
		one(n, due)
	}
	return n, cmp.Or(<-ended, context.Cause(ctx))
}

// stream returns the milliseconds until each acknowledgement. They count from the time at which the record was due,
// so that a stall of the broker counts for all records that it delays.
func (c *cluster) stream(ctx context.Context, f flow) (usage, []float64, error) {
	ends, err := kadm.NewClient(c.admin()).ListEndOffsets(ctx, f.topic)
	if err := errors.Join(err, ends.Error()); err != nil {
		return usage{}, nil, err
	}
	producer := c.app(f.route, kgo.ProducerLinger(f.linger), kgo.ProducerBatchCompression(f.codec))
	defer producer.Close()
	if err := producer.produce(ctx, f.topic, f.values, firstRecords); err != nil {
		return usage{}, nil, err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	consumers := make([]*app, max(f.consumers, 1))
	for i := range consumers {
		consumer := c.app(f.route, kgo.ConsumePartitions(ends.KOffsets()))
		defer consumer.Close()
		if err := consumer.consume(ctx, firstRecords); err != nil {
			return usage{}, nil, err
		}
		go func() { fail(consumer.consume(ctx, math.MaxInt)) }()
		consumers[i] = consumer
	}
	var latencies []float64 // franz-go calls one promise at a time
	stop := c.meter(producer.acknowledged.Load)
	n, err := f.send(ctx, &producer.acknowledged, func(i int, due time.Time) {
		producer.Produce(ctx, event(f.topic, f.values, i), func(_ *kgo.Record, err error) {
			if err != nil {
				fail(err)
				return
			}
			if i >= len(latencies) {
				latencies = append(latencies, make([]float64, f.perSecond+i-len(latencies))...)
			}
			latencies[i] = ms(time.Since(due))
			producer.acknowledged.Add(1)
		})
	})
	isBehind := func(a *app) bool { return a.consumed.Load() < int64(firstRecords+n) }
	isConsumed := func() (bool, error) { return !slices.ContainsFunc(consumers, isBehind), nil }
	err = cmp.Or(err, producer.Flush(ctx), await(ctx, time.Millisecond, isConsumed))
	if err := cmp.Or(context.Cause(ctx), err); err != nil {
		return usage{}, nil, err
	}
	return stop(), latencies[:n], nil
}
