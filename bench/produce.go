//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// producing is one producer at full speed.
type producing struct {
	what   string
	route  route
	codec  kgo.CompressionCodec
	small  bool
	spread int // the number of partitions, if there are more than usual

	sent *sentRequests // to klamm, whose turn comes before the first one of the limit
}

func (p producing) load(name string) load {
	p.sent = new(sentRequests)
	if p.route.roundTrip > 0 {
		return load{name: name, turn: p.turn}
	}
	return load{name: name, turn: p.turn, limit: p.limit}
}

func (p producing) values() [][]byte {
	if p.small {
		return smallEvents()
	}
	return kibEvents()
}

func (p producing) turn(ctx context.Context, c *cluster) error {
	measure := func(topic string) error {
		sent := p.sent
		if c.name != klamm.name {
			sent = new(sentRequests)
		}
		a := c.app(p.route, kgo.ProducerBatchCompression(p.codec), kgo.WithHooks(sent))
		defer a.Close()
		err := p.measure(ctx, c, &a.acknowledged, func(ctx context.Context) error {
			return a.produce(ctx, topic, p.values(), math.MaxInt)
		})
		return errors.Join(err, a.Flush(ctx)) // no request may reach into the next turn
	}
	switch {
	case p.route.roundTrip > 0:
		return c.withTopic(ctx, unreplicated, measure)
	case p.spread < 1000:
		return c.withTopic(ctx, topicSpec{partitions: cmp.Or(p.spread, partitions)}, measure)
	}
	// All turns share the topic, because the creation of so many partitions would take longer than a turn.
	topic, err := c.sharedTopic(ctx, p.spread)
	if err != nil {
		return err
	}
	return measure(topic)
}

// measure adds the figures of work that counts its records.
func (p producing) measure(ctx context.Context, c *cluster, records *atomic.Int64, work func(context.Context) error) error {
	if !p.small && p.codec == kgo.NoCompression() {
		u, err := c.during(ctx, p.route, func() int64 { return kib * records.Load() }, work)
		c.addBytes(p.what, p.route, true, u)
		return err
	}
	u, err := c.during(ctx, p.route, records.Load, work)
	c.add(p.what+": CPU per record", "µs", u.microsEach())
	c.add(p.what+": rate", "MB/s", float64(len(p.values()[0]))*u.perSecond()/1e6)
	return err
}

// sentRequests is a hook of a client that counts its produce requests. The faster a broker is, the smaller they get.
type sentRequests struct{ requests, batches, records atomic.Int64 }

func (s *sentRequests) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if kmsg.Key(key) == kmsg.Produce {
		s.requests.Add(1)
	}
}

func (s *sentRequests) OnProduceBatchWritten(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.ProduceBatchMetrics) {
	s.batches.Add(1)
	s.records.Add(int64(m.NumRecords))
}

// average returns the batches of an average request, and the records of an average batch.
func (s *sentRequests) average() (batches, records int) {
	per := func(a, b *atomic.Int64) int {
		return max(int(math.Round(float64(a.Load())/float64(max(b.Load(), 1)))), 1)
	}
	return per(&s.batches, &s.requests), per(&s.records, &s.batches)
}
