//go:build linux

package main

import (
	"cmp"
	"context"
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
		u, err := p.send(ctx, c, a, topic)
		p.add(c, u)
		return err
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

// send counts records. Its time ends with the last acknowledgement, because a slow broker needs seconds for a request.
func (p producing) send(ctx context.Context, c *cluster, a *app, topic string) (usage, error) {
	if p.route.roundTrip > 0 { // TCP needs time to reach its speed
		return c.during(ctx, p.route, a.acknowledged.Load, func(ctx context.Context) error {
			return a.produce(ctx, topic, p.values(), math.MaxInt)
		})
	}
	if err := a.produce(ctx, topic, p.values(), firstRecords); err != nil {
		return usage{}, err
	}
	var isOver atomic.Bool
	stop := c.meter(a.acknowledged.Load)
	time.AfterFunc(turnTime, func() { isOver.Store(true) })
	err := a.produceWhile(ctx, topic, p.values(), func(int) bool { return !isOver.Load() })
	return stop(), err
}

// add adds the figures of a turn that has counted records.
func (p producing) add(c *cluster, u usage) {
	if !p.small && p.codec == kgo.NoCompression() {
		u.n *= kib
		c.addBytes(p.what, p.route, true, u)
		return
	}
	c.add(p.what+": CPU per record", "µs", u.microsEach())
	c.add(p.what+": rate", "MB/s", float64(len(p.values()[0]))*u.perSecond()/1e6)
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
