//go:build linux

package main

import (
	"context"
	"errors"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The topics that loads share.
const (
	storedTopic      = appPrefix + "stored" // has storedRecords
	smallTopic       = appPrefix + "small"  // has a quarter of them, in batches of smallFetch
	steadyTopic      = appPrefix + "steady"
	flushedTopic     = appPrefix + "flushed"
	wideFlushedTopic = appPrefix + "wide-flushed"
	wideTopic        = appPrefix + "wide"
	transactedTopic  = appPrefix + "transacted"

	partitions, storedRecords = 6, 750_000
	usualFetch, smallFetch    = partitions << 20, 16 << 10
)

var recordSuite = suite{name: "records", layout: layout{brokers: 1, tls: true, settings: deleteAtOnce}, rounds: 5,
	systems: []system{klamm, kafka4, limit}, setUp: setUpRecords,
	loads: []load{
		producing{what: "produce 1 KiB", rate: true}.load("produce"),
		producing{what: "produce 100 B", small: true, rate: true}.load("produce-small"),
		producing{what: "produce 100 B to 100 partitions", small: true, spread: 100}.load("produce-100"),
		producing{what: "produce 1 KiB with lz4", codec: kgo.Lz4Compression()}.load("produce-lz4"),
		producing{what: "produce 1 KiB with zstd", codec: kgo.ZstdCompression()}.load("produce-zstd"),
		producing{what: "produce 1 KiB over TLS", route: secured, rate: true}.load("produce-tls"),
		consuming{what: "consume", rate: true}.load("consume"),
		consuming{what: "consume in fetches of 16 KiB", small: true}.load("consume-small"),
		consuming{what: "consume over TLS", route: secured, rate: true}.load("consume-tls"),
		consuming{what: "consume from disk", cold: true, rate: true}.load("consume-cold"),
		steady("steady-5000", "5,000 messages a second", steadyTopic),
		steady("steady-fsync", "5,000 messages a second with fsync", flushedTopic),
		steady("steady-fsync-wide", "fsync in 100 partitions", wideFlushedTopic),
		{name: "steady-beside-disk", turn: besideDiskReads},
		commits("commit 1 offset", 1),
		commits("commit 100 offsets", 100),
		{name: "transactions", turn: transactions(direct)},
		{name: "memory", turn: memoryAfterLoads, cold: true},
		// This comes last, because its partitions stay.
		producing{what: "produce 100 B to 2,000 partitions", small: true, spread: 2000}.load("produce-2000"),
	}}

// largeBuffers is for replication, which would stall as on no real network: Kafka's receive buffers hold about one
// packet of loopback.
var largeBuffers = []string{"socket.receive.buffer.bytes=-1", "replica.socket.receive.buffer.bytes=-1"}

var secureSuite = suite{name: "secure", systems: []system{klamm, kafka4}, rounds: 5, warmUp: warmUpOfThree,
	layout: layout{brokers: 3, tls: true, acls: true, settings: slices.Concat(largeBuffers, deleteAtOnce)},
	setUp:  func(ctx context.Context, c *cluster) error { return c.addUser(ctx) },
	loads: []load{
		producing{what: "produce 1 KiB", route: secured, rate: true}.load("produce"),
		{name: "memory", turn: memoryAfterLoads, cold: true},
	}}

func setUpRecords(ctx context.Context, c *cluster) error {
	return errors.Join(c.addUser(ctx),
		c.createWritten(ctx, topicSpec{partitions: 3}, steadyTopic, transactedTopic),
		c.fill(ctx, storedTopic, topicSpec{partitions: partitions}, kibEvents(), storedRecords),
		c.create(ctx, topicSpec{partitions: 100}, wideTopic),
		c.createWritten(ctx, topicSpec{partitions: 1, setting: "flush.messages=1"}, flushedTopic),
		c.createWritten(ctx, topicSpec{partitions: 100, setting: "flush.messages=1"}, wideFlushedTopic),
		c.fill(ctx, smallTopic, topicSpec{partitions: 1}, kibEvents(), storedRecords/4, kgo.ProducerBatchMaxBytes(smallFetch)))
}

// fill creates a topic with n records.
func (c *cluster) fill(ctx context.Context, topic string, spec topicSpec, values [][]byte, n int, opts ...kgo.Opt) error {
	if err := c.createWritten(ctx, spec, topic); err != nil {
		return err
	}
	a := c.app(direct, opts...)
	defer a.Close()
	return a.produce(ctx, topic, values, n)
}

func memoryAfterLoads(_ context.Context, c *cluster) error {
	c.add("RSS after these loads", "MiB", c.rss())
	return nil
}

// addBytes adds the figures of a load that has counted bytes. Over a link, only the rate is of interest.
func (c *cluster) addBytes(what string, r route, rate bool, u usage) {
	if r.roundTrip == 0 {
		c.add(what+": CPU per KiB", "µs", kib*u.microsEach())
	}
	if rate {
		c.add(what+": rate", "MB/s", u.perSecond()/1e6)
	}
}

// consuming is one consumer at full speed.
type consuming struct {
	what              string
	route             route
	small, cold, rate bool
}

func (r consuming) load(name string) load { return load{name: name, turn: r.turn, limit: r.turn} }

func (r consuming) turn(ctx context.Context, c *cluster) (err error) {
	topic, records, fetch := storedTopic, storedRecords, int32(usualFetch)
	if r.small {
		topic, records, fetch = smallTopic, storedRecords/4, smallFetch
	}
	if r.cold {
		if err := c.evictStored(); err != nil {
			return err
		}
	}
	var u usage
	if c.isLimit {
		u, err = c.transfer(ctx, r.route, fetch)
	} else {
		a := c.app(r.route, kgo.ConsumeTopics(topic), kgo.FetchMaxPartitionBytes(min(fetch, 1<<20)))
		defer a.Close()
		u, err = c.during(ctx, r.route, a.moved.Load, func(ctx context.Context) error { return a.consume(ctx, records) })
	}
	c.addBytes(r.what, r.route, r.rate, u)
	return err
}

func (c *cluster) evictStored() error {
	return evict(filepath.Join(c.brokers[0].data, storedTopic+"-*", "*.log"))
}
