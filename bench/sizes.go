package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The steps of this file show how costs depend on the number of rules, topics and partitions.

// sizeFigures returns their figures in the order of the table.
func (o options) sizeFigures() (all []figure) {
	for _, s := range allSeries {
		all = append(all, s.figures()...)
	}
	for _, f := range growthFigures {
		for _, size := range o.growthSizes() {
			all = append(all, f.at(size))
		}
	}
	for _, size := range o.partitionSizes() {
		for _, f := range partitionFigures {
			all = append(all, f.at(size))
		}
	}
	return all
}

// at returns the figure for a number of partitions.
func (f figure) at(partitions int) figure {
	f.name = thousands(partitions) + " partitions: " + f.name
	return f
}

// numbered returns the names prefix-from to prefix-(to-1).
func numbered(prefix string, from, to int) (names []string) {
	for i := from; i < to; i++ {
		names = append(names, fmt.Sprint(prefix, "-", i))
	}
	return names
}

// inRequests calls send with some of the names at a time.
func inRequests(names []string, perRequest int, send func(names ...string) error) error {
	for some := range slices.Chunk(names, perRequest) {
		if err := send(some...); err != nil {
			return err
		}
	}
	return nil
}

func readRules(topics []string) *kadm.ACLBuilder {
	return kadm.NewACLs().Allow("User:reader").AllowHosts("*").Topics(topics...).ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead)
}

func createRules(ctx context.Context, cl *kgo.Client, topics ...string) error {
	results, err := kadm.NewClient(cl).CreateACLs(ctx, readRules(topics))
	for _, r := range results {
		err = errors.Join(err, r.Err)
	}
	return err
}

func deleteRules(ctx context.Context, cl *kgo.Client, topics ...string) error {
	results, err := kadm.NewClient(cl).DeleteACLs(ctx, readRules(topics))
	for _, r := range results {
		err = errors.Join(err, r.Err)
	}
	return err
}

// oneSeries creates things with a request each, as Terraform and operators do.
type oneSeries struct {
	what   string
	usual  int
	create func(ctx context.Context, cl *kgo.Client, names ...string) error
}

var allSeries = []oneSeries{
	{"access rules", 1000, createRules},
	{"topics", 200, func(ctx context.Context, cl *kgo.Client, names ...string) error {
		return createTopics(ctx, cl, 1, names...)
	}},
}

func (s oneSeries) figures() []figure {
	name := func(n int) string { return fmt.Sprintf("create %s %s, a request each: CPU", thousands(n), s.what) }
	return []figure{{name(s.usual), "s", false}, {name(10 * s.usual), "s", false}}
}

// series measures a usual number of requests, and continues to ten times as many.
func series(ctx context.Context, _ options, c *column, _ int) error {
	cl, err := rawClient(c.srv.addr)
	if err != nil {
		return err
	}
	defer cl.Close()
	for _, s := range allSeries {
		c.srv.settle(ctx)
		done, before := 0, c.srv.cpu()
		for i, n := range []int{s.usual, 10 * s.usual} {
			if err := inRequests(numbered("series", done, n), 1, func(names ...string) error { return s.create(ctx, cl, names...) }); err != nil {
				return err
			}
			done = n
			c.add(s.figures()[i].name, (c.srv.cpu() - before).Seconds())
		}
	}
	return nil
}

var (
	topicChangeFigure = figure{"CPU to create, write and delete one topic", "ms", false}
	ruleChangeFigure  = figure{"CPU to create and delete one access rule", "ms", false}
	restingRSSFigure  = figure{"RSS, idle", "MiB", false}
	restingCPUFigure  = figure{"CPU of one core, idle", "%", false}
	growthFigures     = []figure{topicChangeFigure, ruleChangeFigure, restingRSSFigure, restingCPUFigure}
)

func (o options) growthSizes() []int {
	return slices.DeleteFunc([]int{1000, 3000, 10_000, 30_000, 100_000}, func(n int) bool { return n > o.partitions })
}

// growth fills a broker step by step with topics of ten partitions that have a rule each. At each size it measures the
// same changes, and the idle broker.
func growth(ctx context.Context, o options, c *column, _ int) error {
	const partitions = 10
	cl, err := rawClient(c.srv.addr)
	if err != nil {
		return err
	}
	defer cl.Close()
	if _, _, err := changes(ctx, c.srv, cl, "warm"); err != nil {
		return err
	}
	topics := 0
	for _, size := range o.growthSizes() {
		if size > c.system.partitionsMax() {
			break
		}
		err := inRequests(numbered("other", topics, size/partitions), 100, func(names ...string) error {
			return errors.Join(createTopics(ctx, cl, partitions, names...), createRules(ctx, cl, names...), awaitRecord(ctx, c.srv.addr, names[len(names)-1]))
		})
		if topics = size / partitions; err != nil {
			return err
		}
		o.rest(ctx)
		c.srv.settle(ctx)
		c.add(restingCPUFigure.at(size).name, c.srv.cpuOver(ctx, o.idleTime()))
		c.add(restingRSSFigure.at(size).name, c.srv.rssMiB())
		topic, rule, err := changes(ctx, c.srv, cl, fmt.Sprint("changed-", size))
		if err != nil {
			return err
		}
		c.add(topicChangeFigure.at(size).name, ms(topic))
		c.add(ruleChangeFigure.at(size).name, ms(rule))
	}
	return nil
}

// changes returns the CPU time for the life of one topic and of one rule.
func changes(ctx context.Context, srv *server, cl *kgo.Client, prefix string) (topic, rule time.Duration, err error) {
	const topics, rules = 100, 300
	topic, err = srv.cpuFor(ctx, func() error {
		return inRequests(numbered(prefix, 0, topics), 1, func(name ...string) error {
			return errors.Join(createTopics(ctx, cl, 1, name...), oneRecordEach(ctx, cl, map[string]int{name[0]: 1}), deleteTopics(ctx, cl, name...))
		})
	})
	if err != nil {
		return 0, 0, err
	}
	rule, err = srv.cpuFor(ctx, func() error {
		return inRequests(numbered(prefix, 0, rules), 1, func(name ...string) error {
			return errors.Join(createRules(ctx, cl, name...), deleteRules(ctx, cl, name...))
		})
	})
	return topic / topics, rule / rules, err
}

var (
	createAllFigure  = figure{"CPU to create them", "s", false}
	deleteAllFigure  = figure{"CPU to delete them", "s", false}
	startRSSFigure   = figure{"RSS after a start", "MiB", false}
	cleanStart       = startFigures{figure{"start after a clean stop to the first record", "s", false}, figure{"CPU of that start", "s", false}}
	killedStart      = startFigures{figure{"start after kill -9 to the first record", "s", false}, figure{"CPU of that start after kill -9", "s", false}}
	partitionFigures = []figure{createAllFigure, cleanStart.time, cleanStart.cpu, startRSSFigure, killedStart.time, killedStart.cpu, deleteAllFigure}
)

type startFigures struct{ time, cpu figure }

func (o options) partitionSizes() []int { return []int{o.partitions / 10, o.partitions} }

// manyPartitions creates empty partitions in topics of 100, starts the broker twice, and deletes them.
func manyPartitions(ctx context.Context, o options, c *column, _ int) error {
	for _, size := range o.partitionSizes() {
		if size > c.system.partitionsMax() {
			break
		}
		if err := lifeOfPartitions(ctx, o, c, size); err != nil {
			return fmt.Errorf("%d partitions: %w", size, err)
		}
	}
	return nil
}

func lifeOfPartitions(ctx context.Context, o options, c *column, size int) error {
	const partitions, perRequest = 100, 20
	cl, err := rawClient(c.srv.addr)
	if err != nil {
		return err
	}
	defer cl.Close()
	prefix := fmt.Sprint("of-", size)
	names := numbered(prefix, 0, size/partitions)
	last := names[len(names)-1]
	cpu, err := c.srv.cpuFor(ctx, func() error {
		return inRequests(names, perRequest, func(some ...string) error {
			return errors.Join(createTopics(ctx, cl, partitions, some...), awaitRecord(ctx, c.srv.addr, some[len(some)-1]))
		})
	})
	if err != nil {
		return err
	}
	c.add(createAllFigure.at(size).name, cpu.Seconds())
	for _, end := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		if err := c.srv.restart(ctx, end); err != nil {
			return err
		}
		for accepted := false; !accepted; pause(ctx, 20*time.Millisecond) { // faster attempts would slow the start down
			accepted = listens(c.srv.addr) || ctx.Err() != nil
		}
		if err := awaitRecord(ctx, c.srv.addr, last); err != nil {
			return err
		}
		f := cleanStart
		if end == syscall.SIGKILL {
			f = killedStart
		}
		c.add(f.time.at(size).name, time.Since(c.srv.began).Seconds())
		c.add(f.cpu.at(size).name, c.srv.cpuSinceRestart().Seconds())
		o.rest(ctx)
		c.srv.settle(ctx)
		c.add(startRSSFigure.at(size).name, c.srv.rssMiB())
	}
	cpu, err = c.srv.cpuFor(ctx, func() error {
		if err := inRequests(names, perRequest, func(some ...string) error { return deleteTopics(ctx, cl, some...) }); err != nil {
			return err
		}
		return awaitDeleted(ctx, cl, c.srv.data, prefix+"-", last)
	})
	if err == nil {
		c.add(deleteAllFigure.at(size).name, cpu.Seconds())
	}
	return err
}
