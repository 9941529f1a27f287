//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/wait"
	"klamm/internal/tools/backup"
	"klamm/internal/tools/ops"
)

// backupSuite measures the backup to a directory. Kafka has none.
var backupSuite = suite{name: "backup", layout: layout{brokers: 1, settings: deleteAtOnce}, systems: []system{klamm},
	rounds: 2, fresh: true, loads: []load{{name: "bulk", turn: backUpBulk}, {name: "steady", turn: backUpSteady},
		{name: "10k", turn: backUpPartitions(10_000)}}}

const pointInterval = 2 * time.Second

func (c *cluster) bucket() string { return filepath.Join(c.dir, "bucket") }

// startBackup restarts the broker with a bucket.
func (c *cluster) startBackup(ctx context.Context, settings ...string) error {
	b := c.brokers[0]
	config := append(c.configOf(b), "bucket.url=file://"+c.bucket(), fmt.Sprint("bucket.interval.ms=", pointInterval.Milliseconds()))
	config = append(config, settings...)
	if err := errors.Join(os.Mkdir(c.bucket(), 0o700), b.Terminate(ctx), writeLines(b.config(), config...)); err != nil {
		return err
	}
	return c.resume(ctx)
}

// resume starts the broker, and waits until it takes a record.
func (c *cluster) resume(ctx context.Context) error {
	if err := launch(ctx, c.brokers[0]); err != nil {
		return err
	}
	return c.writeAll(ctx, c.brokers, allOf([]string{"first"}, 1), -1)
}

// awaitPoint waits for a restore point that begins after the call. It returns the size of its batches.
func (c *cluster) awaitPoint(ctx context.Context) (int64, error) {
	tools, err := ops.Open(ctx, []string{c.seed(direct)})
	if err != nil {
		return 0, err
	}
	defer tools.Close()
	for now := time.Now(); ; wait.Sleep(ctx, 200*time.Millisecond) {
		status, err := backup.Status(ctx, tools)
		if err != nil {
			return 0, err
		}
		if status.Point.After(now) {
			return int64(status.Bytes), nil
		}
	}
}

func backUpBulk(ctx context.Context, c *cluster) error {
	spec := topicSpec{partitions: partitions}
	var before, without time.Duration
	bulk := func(topic string) error {
		a := c.app(direct)
		defer a.Close()
		before = c.cpu()
		if err := a.produce(ctx, topic, kibEvents(), storedRecords); err != nil {
			return err
		}
		reader := c.app(direct, kgo.ConsumeTopics(topic))
		defer reader.Close()
		return reader.consume(ctx, storedRecords)
	}
	err := c.withTopic(ctx, spec, func(topic string) error {
		defer func() { without = c.cpu() - before }()
		return bulk(topic)
	})
	peak := c.memory("VmHWM:")
	if err := errors.Join(err, c.startBackup(ctx), c.createWritten(ctx, spec, storedTopic), bulk(storedTopic)); err != nil {
		return err
	}
	ended := time.Now()
	size, err := c.awaitPoint(ctx)
	if err != nil {
		return err
	}
	c.add("from the end of the load to its restore point", "s", time.Since(ended).Seconds())
	c.add("added CPU at full speed", "%", 100*(share(c.cpu()-before, without)-1))
	c.add("added RSS at its peak", "MiB", c.memory("VmHWM:")-peak)
	took, err := c.rebuild(ctx)
	if err != nil {
		return err
	}
	c.add("rebuild, until a record is acknowledged", "MB/s", float64(size)/1e6/took.Seconds())
	if err := evict(filepath.Join(c.bucket(), "pieces", "*")); err != nil {
		return err
	}
	stored, err := c.bucketBytes("pieces")
	if err != nil {
		return err
	}
	began := time.Now()
	_, err = output(ctx, "sh", "-c", `cat "$0"/pieces/* >"$1" && sync "$1"`, c.bucket(), filepath.Join(c.dir, "copy"))
	c.add("cat and sync of the same objects", "MB/s", float64(stored)/1e6/time.Since(began).Seconds())
	return err
}

// bucketBytes returns the size of the objects in the folders that match a pattern.
func (c *cluster) bucketBytes(folders string) (sum int64, _ error) {
	files, err := filepath.Glob(filepath.Join(c.bucket(), folders, "*"))
	for _, file := range files {
		if info, err := os.Stat(file); err == nil { // the broker may just have renamed it
			sum += info.Size()
		}
	}
	return sum, err
}

// backUpSteady measures an encrypted backup of JSON without a codec. It has few partitions, so that each fills a piece
// within pointInterval, as a hundred do within the default interval.
func backUpSteady(ctx context.Context, c *cluster) error {
	const bytesPerSecond, step, length = 10_000_000, 100 * time.Millisecond, 30 * time.Second
	var before time.Duration
	steady := func(topic string) error {
		a := c.app(direct, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
		defer a.Close()
		err := c.createWritten(ctx, topicSpec{partitions: 4}, topic)
		before = c.cpu()
		for began, at := time.Now(), step; at <= length && err == nil; at += step {
			values := eventsOf(uint64(at), bytesPerSecond/kib/int(time.Second/step), kib) // repeated ones would shrink more
			err = a.produce(ctx, topic, values, len(values))
			wait.Sleep(ctx, at-time.Since(began))
		}
		return err
	}
	if err := steady(wideTopic); err != nil {
		return err
	}
	without, keys := c.cpu()-before, filepath.Join(c.dir, "backup.key")
	if err := errors.Join(writeLines(keys, strings.Repeat("5a", 32)), c.startBackup(ctx, "bucket.key.file="+keys)); err != nil {
		return err
	}
	if _, err := c.awaitPoint(ctx); err != nil {
		return err
	}
	if err := steady(storedTopic); err != nil {
		return err
	}
	size, err := c.awaitPoint(ctx)
	if err != nil {
		return err
	}
	c.add("added CPU at a steady 10 MB/s, with encryption", "% of a core", 100*share(c.cpu()-before-without, length))
	stored, err := c.bucketBytes("*")
	c.add("size of JSON without a codec in the bucket", "%", 100*float64(stored)/float64(size))
	return err
}

func backUpPartitions(n int) work {
	return func(ctx context.Context, c *cluster) error {
		if err := errors.Join(c.startBackup(ctx), c.createWritten(ctx, topicSpec{partitions: n}, wideTopic)); err != nil {
			return err
		}
		if _, err := c.awaitPoint(ctx); err != nil {
			return err
		}
		took, err := c.rebuild(ctx)
		c.add("rebuild of "+thousands(n)+" small partitions", "s", took.Seconds())
		return err
	}
}

// rebuild replaces the broker by one that is restored from its bucket.
func (c *cluster) rebuild(ctx context.Context) (time.Duration, error) {
	b := c.brokers[0]
	b.Kill()
	if err := errors.Join(os.Rename(b.dir, b.dir+"-lost"), writeLines(b.config(), c.configOf(b)...)); err != nil {
		return 0, err
	}
	syscall.Sync()
	began := time.Now()
	if _, err := output(ctx, c.bin, "cluster", "restore", "file://"+c.bucket(), "--config", b.config()); err != nil {
		return 0, err
	}
	err := c.resume(ctx)
	return time.Since(began), err
}
