//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/wait"
)

// The loads of this file last long enough to reach the disk, and for segments to roll and expire.

var lastingSuite = suite{name: "lasting", layout: layout{brokers: 1, settings: lastingSettings}, rounds: 1,
	systems: []system{klamm, kafka4, kafkaSynced, limit},
	loads: []load{
		alone("60 MB/s"),
		{name: "purge", turn: besidePurge, cold: true},
		{name: "compaction", turn: besideCompaction, cold: true},
		{name: "backup", turn: besideBackup, cold: true, syncs: defaults}, // last, because it does not end
	}}

// replicatedSuite begins with short loads, which also warm Kafka up for the lasting ones.
var replicatedSuite = suite{name: "replicated", layout: layout{brokers: 3, settings: lastingSettings}, rounds: 3,
	systems: []system{klamm, kafka4, kafkaSynced, limit}, warmUp: warmUpOfThree,
	loads: []load{steady5000, ordinary, produceKiB.load("produce"), alone("20 MB/s"),
		{name: "reassignment", turn: besideReassignment, cold: true, long: true}}}

var lastingSettings = slices.Concat(deleteAtOnce, largeBuffers,
	[]string{"log.retention.check.interval.ms=5000", "log.cleaner.backoff.ms=500"})

// The brokers share a disk. So the rate and the size of a segment are those of all replicas together.
const (
	lastingRate, lastingSegment      = 60_000_000, 128 << 20
	lastingPartitions, lastingRecord = 12, 10 * kib
	// lastingTime lets each partition roll a segment after 27 s, and lose it to the retention.
	lastingTime = 45 * time.Second
	// disturbedTime is the least length of a turn beside other work.
	disturbedTime = 10 * time.Second
)

var largeEvents = sync.OnceValue(func() [][]byte { return events(lastingRecord) })

// alone is the load without other work. Its warm-up also serves the later loads.
func alone(what string) load {
	turn := func(length time.Duration) work {
		return func(ctx context.Context, c *cluster) error { return c.last(ctx, what, flow{length: length}, "") }
	}
	return load{name: "alone", turn: turn(lastingTime), limit: turn(disturbedTime), short: turn(2 * time.Second),
		long: true}
}

// last completes a flow, and measures it in a new topic.
func (c *cluster) last(ctx context.Context, what string, f flow, setting string) error {
	f.values = largeEvents()
	if c.layout.brokers > 1 { // with more requests, three brokers would fill two cores
		f.values = eventsOf(1, 1000, 5*lastingRecord)
	}
	f.perSecond = cmp.Or(f.perSecond, lastingRate/len(f.values[0])/c.layout.brokers)
	segment := lastingSegment / c.layout.brokers
	syscall.Sync() // what earlier work has left
	measure := func(stream func(context.Context, flow) (usage, []float64, error)) error {
		u, latencies, err := stream(ctx, f)
		if err != nil {
			return err
		}
		if f.beside == nil {
			c.add(what+": CPU per record", "µs", u.microsEach())
		}
		c.addCourse(what, latencies, f.perSecond)
		return nil
	}
	if c.isLimit {
		return measure(c.streamPlainly)
	}
	setting += fmt.Sprintf(" segment.bytes=%d retention.bytes=%d", segment, segment/2)
	return c.withTopic(ctx, topicSpec{partitions: lastingPartitions, setting: setting}, func(topic string) error {
		f.topic = topic
		return measure(c.stream)
	})
}

func (c *cluster) addCourse(what string, latencies []float64, perSecond int) {
	c.addLatency(what, latencies)
	c.add(what+": p99.9", "ms", percentile(latencies, 99.9))
	turn := course{what: what}
	for second := range slices.Chunk(latencies, perSecond) {
		turn.p99 = append(turn.p99, percentile(second, 99))
	}
	c.courses = append(c.courses, turn)
	if c.opts.verbose {
		fmt.Printf("%s, %s: %.0f\n", c.name, what, turn.p99)
	}
}

// disturb measures the load beside some work, and the time of that work.
func (c *cluster) disturb(ctx context.Context, what string, work func(context.Context) error) error {
	var took time.Duration
	err := c.last(ctx, "beside "+what, flow{length: disturbedTime, beside: func(ctx context.Context) error {
		defer func(began time.Time) { took = time.Since(began) }(time.Now())
		return work(ctx)
	}}, "")
	c.add(what+": its own time", "s", took.Seconds())
	return err
}

const gigabyte = 1_000_000_000

// largeBatches fill a topic with few syncs.
var largeBatches = kgo.ProducerBatchMaxBytes(8 * batchBytes)

func besidePurge(ctx context.Context, c *cluster) error {
	topic := c.newName()
	err := c.fill(ctx, topic, topicSpec{partitions: partitions}, largeEvents(), 5*gigabyte/lastingRecord, largeBatches)
	if err != nil {
		return err
	}
	return c.disturb(ctx, "a purge of 5 GB", func(ctx context.Context) error { return c.purge(ctx, topic) })
}

// besideCompaction compacts a partition that has each key twice.
func besideCompaction(ctx context.Context, c *cluster) error {
	const records = gigabyte / kib
	spec := topicSpec{partitions: 1, setting: fmt.Sprint("segment.bytes=", lastingSegment)}
	return c.withTopic(ctx, spec, func(topic string) error {
		a := c.app(direct, largeBatches)
		defer a.Close()
		written := kgo.AbortingFirstErrPromise(a.Client)
		for i := range records {
			r := event(topic, kibEvents(), i)
			r.Key = strconv.AppendInt(nil, int64(i/2), 10)
			a.Produce(ctx, r, written.Promise())
		}
		if err := written.Err(); err != nil {
			return err
		}
		return c.disturb(ctx, "a compaction of 1 GB", func(ctx context.Context) error { return c.compact(ctx, topic) })
	})
}

func (c *cluster) compact(ctx context.Context, topic string) error {
	policy := []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}
	altered, err := kadm.NewClient(c.admin()).AlterTopicConfigs(ctx, policy, topic)
	if err != nil {
		return err
	}
	return await(ctx, 100*time.Millisecond, func() (bool, error) {
		_, entry, _ := strings.Cut(readText(filepath.Join(c.brokers[0].data, "cleaner-offset-checkpoint")), topic)
		return numberAt(entry, 1) > 0, altered[0].Err
	})
}

// besideBackup copies the load itself to a directory on the same disk. It has a third of the rate, because
// one core cannot compress all of it. Kafka has no figure.
func besideBackup(ctx context.Context, c *cluster) error {
	if c.release != "" {
		return nil
	}
	if _, err := os.Stat(c.bucket()); err != nil {
		if err := c.startBackup(ctx); err != nil {
			return err
		}
	}
	f := flow{perSecond: lastingRate / lastingRecord / 3, length: disturbedTime}
	if err := c.last(ctx, "20 MB/s", f, "bucket.copy=false"); err != nil {
		return err
	}
	f.beside = func(ctx context.Context) error { // the backup must keep up
		wait.Sleep(ctx, disturbedTime)
		ctx, cancel := context.WithTimeout(ctx, 2*disturbedTime)
		defer cancel()
		_, err := c.awaitPoint(ctx)
		return err
	}
	return c.last(ctx, "20 MB/s with the backup", f, "")
}

// besideReassignment moves a partition from one broker to another, without a throttle.
func besideReassignment(ctx context.Context, c *cluster) error {
	topic, spec := c.newName(), unreplicated
	spec.partitions = 1
	if err := c.fill(ctx, topic, spec, largeEvents(), gigabyte/lastingRecord, largeBatches); err != nil {
		return err
	}
	err := c.disturb(ctx, "a reassignment of 1 GB", func(ctx context.Context) error {
		const target = 2
		move := kadm.AlterPartitionAssignmentsReq{topic: {0: {target}}}
		begun, err := kadm.NewClient(c.admin()).AlterPartitionAssignments(ctx, move)
		if err := errors.Join(err, begun.Error()); err != nil {
			return err
		}
		return c.brokers[0].until(ctx, 100*time.Millisecond, []string{topic}, func(v view) bool {
			return len(led(v, target)) > 0
		})
	})
	return errors.Join(err, c.purge(ctx, topic))
}
