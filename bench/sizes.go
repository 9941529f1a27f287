//go:build linux

package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// sizeSuite shows how costs grow with a cluster. It leaves Kafka out; see kafkaPartitions.
var sizeSuite = suite{name: "size", layout: layout{brokers: 1, acls: true}, systems: []system{klamm}, rounds: 2, fresh: true,
	loads: []load{{name: "10k", turn: lifeOfPartitions(10_000)}, {name: "100k", turn: lifeOfPartitions(100_000)}}}

const topicPartitions, topicsPerRequest = 100, 20

// createMany creates partitions without records, except in some topics, which it returns.
func (c *cluster) createMany(ctx context.Context, names []string) (written []string, _ error) {
	for some := range slices.Chunk(names, topicsPerRequest) {
		if err := c.create(ctx, topicSpec{partitions: topicPartitions}, some...); err != nil {
			return nil, err
		}
		written = append(written, some[len(some)-1])
	}
	return written, c.writeAll(ctx, c.brokers, allOf(written, len(c.brokers)), -1)
}

func lifeOfPartitions(size int) work {
	return func(ctx context.Context, c *cluster) error {
		of, names := thousands(size)+" partitions: ", numbered("many", size/topicPartitions)
		last := names[len(names)-1]
		created, err := c.cpuFor(ctx, func() error {
			_, err := c.createMany(ctx, names)
			return err
		})
		if err != nil {
			return err
		}
		change, err := c.cpuOfChange(ctx, size/10)
		if err != nil {
			return err
		}
		c.add(of+"CPU for the life of one more topic with an ACL", "ms", ms(change))
		c.brokers[0].Kill()
		began := time.Now()
		if err := launch(ctx, c.brokers[0]); err != nil {
			return err
		}
		if err := c.writeAll(ctx, c.brokers, allOf([]string{last}, 1), -1); err != nil {
			return err
		}
		c.add(of+"start after kill -9, until a record is acknowledged", "s", time.Since(began).Seconds())
		settle(ctx, c)
		c.add(of+"RSS right after that start", "MiB", c.rss())
		deleted, err := c.cpuFor(ctx, func() error {
			for some := range slices.Chunk(names, topicsPerRequest) {
				if err := deleteTopics(ctx, c.admin(), some...); err != nil {
					return err
				}
			}
			return c.awaitGone(ctx, "many", last)
		})
		c.add(of+"CPU to create them", "s", created.Seconds())
		c.add(of+"CPU to delete them", "s", deleted.Seconds())
		return err
	}
}

// cpuOfChange returns the CPU time to create, write and delete a topic with an ACL, beside some other ACLs.
func (c *cluster) cpuOfChange(ctx context.Context, acls int) (time.Duration, error) {
	const changes = 50
	allow := func(topics ...string) error {
		return c.createACLs(ctx, kadm.NewACLs().Allow("User:reader").AllowHosts("*").Topics(topics...).
			ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead))
	}
	for some := range slices.Chunk(numbered("other", acls), 1000) {
		if err := allow(some...); err != nil {
			return 0, err
		}
	}
	settle(ctx, c)
	cpu, err := c.cpuFor(ctx, func() (err error) {
		for _, name := range numbered("changed", changes) {
			err = errors.Join(err, c.createWritten(ctx, topicSpec{partitions: 1}, name), allow(name),
				deleteTopics(ctx, c.admin(), name))
		}
		return err
	})
	return cpu / changes, err
}
