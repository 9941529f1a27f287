//go:build linux

package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The topics that loads share.
const (
	storedTopic = appPrefix + "stored" // has storedRecords
	smallTopic  = appPrefix + "small"  // has a quarter of them, in batches of smallFetch
	wideTopic   = appPrefix + "wide"

	partitions, storedRecords = 6, 750_000
	usualFetch, smallFetch    = partitions << 20, 16 << 10
)

// The loads that several suites have.
var (
	produceKiB   = producing{what: "produce 1 KiB"}
	produceLZ4   = producing{what: "produce 1 KiB with lz4", codec: kgo.Lz4Compression()}
	produce100   = producing{what: "produce 100 B to 100 partitions", small: true, spread: 100}
	produce2000  = producing{what: "produce 100 B to 2,000 partitions", small: true, spread: 2000}
	steady5000   = steady("steady-5000", "5,000 messages a second", 3)
	commitOffset = commits("commit-1", "commit 1 offset", 1)
	memory       = load{name: "memory", turn: memoryAfterLoads, cold: true, syncs: defaults}
)

// recordSuite has the producers and the commits of one broker.
var recordSuite = suite{name: "records", layout: layout{brokers: 1, tls: true, settings: deleteAtOnce}, rounds: 3,
	systems: []system{klamm, kafka4, kafkaSynced, limit}, setUp: addUser,
	loads: []load{
		produceKiB.load("produce"),
		producing{what: "without syncs, produce 1 KiB"}.load("unsynced-produce").withoutSyncs(),
		producing{what: "produce 100 B", small: true}.load("produce-small"),
		produce100.load("produce-100"),
		produceLZ4.load("produce-lz4"),
		producing{what: "produce 1 KiB with zstd", codec: kgo.ZstdCompression()}.load("produce-zstd"),
		producing{what: "produce 1 KiB over TLS", route: secured}.load("produce-tls"),
		waiting,
		steady5000,
		steady("unsynced-steady", "without syncs, 5,000 messages a second", 3).withoutSyncs(),
		steady("steady-wide", "5,000 messages a second to 100 partitions", 100),
		{name: "steady-beside-disk", turn: besideDiskReads},
		commitOffset,
		commits("unsynced-commit", "without syncs, commit 1 offset", 1).withoutSyncs(),
		commits("commit-100", "commit 100 offsets", 100),
		{name: "transactions", turn: transactions},
		memory,
		produce2000.load("produce-2000"), // last, because its partitions stay
	}}

// slowSuite has the main rows of recordSuite on the slow disk.
var slowSuite = suite{name: "slow", layout: layout{brokers: 1, settings: deleteAtOnce}, rounds: 3, slowDisk: true,
	systems: []system{klamm, kafka4, kafkaSynced},
	loads: []load{produceKiB.load("produce"), produce100.load("produce-100"), produceLZ4.load("produce-lz4"),
		waiting, steady5000, commitOffset, produce2000.load("produce-2000").withOneTurn()}}

var consumeSuite = suite{name: "consume", layout: recordSuite.layout, rounds: 5,
	systems: []system{klamm, kafka4, limit}, setUp: addUser,
	loads: []load{
		consuming{what: "consume", rate: true}.load("consume"),
		consuming{what: "consume in fetches of 16 KiB", small: true}.load("consume-small"),
		consuming{what: "consume over TLS", route: secured, rate: true}.load("consume-tls"),
		consuming{what: "consume from disk", cold: true, rate: true}.load("consume-cold"),
	}}

// largeBuffers is for replication, which would stall as on no real network: Kafka's receive buffers hold about one
// packet of loopback.
var largeBuffers = []string{"socket.receive.buffer.bytes=-1", "replica.socket.receive.buffer.bytes=-1"}

var secureSuite = suite{name: "secure", systems: []system{klamm, kafka4, kafkaSynced}, rounds: 3, warmUp: warmUpOfThree,
	layout: layout{brokers: 3, tls: true, acls: true, settings: slices.Concat(largeBuffers, deleteAtOnce)},
	setUp:  addUser,
	loads:  []load{producing{what: "produce 1 KiB", route: secured}.load("produce"), memory}}

// sharedTopic returns a topic that stays for all turns.
func (c *cluster) sharedTopic(ctx context.Context, partitions int) (string, error) {
	topic := fmt.Sprint(appPrefix, "shared-", partitions)
	return topic, c.once(topic, func() error { return c.createWritten(ctx, topicSpec{partitions: partitions}, topic) })
}

// fillStored provides storedTopic, with all partitions on the first broker.
func fillStored(ctx context.Context, c *cluster) error {
	return c.once(storedTopic, func() error {
		if c.isLimit {
			return writeLimitFile(filepath.Join(c.dir, limitFile))
		}
		return c.fill(ctx, storedTopic, unreplicated, kibEvents(), storedRecords)
	})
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
	if r.small && !c.isLimit {
		err = c.once(topic, func() error {
			return c.fill(ctx, topic, topicSpec{partitions: 1}, kibEvents(), records, kgo.ProducerBatchMaxBytes(fetch))
		})
	} else {
		err = fillStored(ctx, c)
	}
	if err != nil {
		return err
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
