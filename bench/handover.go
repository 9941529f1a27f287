//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"klamm/internal/base/wait"
)

// The suites of this file measure how long the partitions of a large cluster take no writes in a clean stop.

// kafkaPartitions is near the most that Kafka can have with a limit of 20,000 open files: it keeps one for each.
const kafkaPartitions = 18_000

// handoverSuite has one turn, and is not part of a whole run, because Kafka takes minutes to create its partitions.
var handoverSuite = suite{name: "handover", layout: layout{brokers: 3, settings: largeBuffers}, rounds: 1, fresh: true,
	onRequest: true, systems: []system{klamm, kafka4},
	loads: []load{{name: "handover", turn: largeCluster(kafkaPartitions)}}}

var largeSuite = suite{name: "large", layout: layout{brokers: 3}, rounds: 2, fresh: true,
	systems: []system{klamm}, loads: []load{{name: "large", turn: largeCluster(100_000)}}}

func largeCluster(size int) work {
	return func(ctx context.Context, c *cluster) error {
		const watchedTopics = 10 // from the first to the last; writers for all would fill the cores
		of, names := thousands(size)+" partitions: ", numbered("many", size/topicPartitions)
		if _, err := c.createMany(ctx, names); err != nil {
			return err
		}
		var watched []string
		for i := range watchedTopics {
			watched = append(watched, names[i*(len(names)-1)/(watchedTopics-1)])
		}
		if err := c.ready(ctx, watched); err != nil {
			return err
		}
		for range 9 { // until the brokers have finished their work, and returned their free memory
			if c.idleCPU(ctx, 10*time.Second) < 100 {
				break
			}
		}
		c.add(of+"idle CPU", "% of a core", c.idleCPU(ctx, 15*time.Second))
		c.add(of+"idle RSS", "MiB", c.rss())
		pauses, err := c.pausesDuring(ctx, watched, func() error { return c.stopAnother(ctx, of) })
		if err != nil {
			return err
		}
		c.add(of+"median pause in that stop", "ms", median(pauses))
		c.add(of+"longest pause in that stop", "ms", slices.Max(pauses))
		return nil
	}
}

// stopAnother stops a broker that is not the controller.
func (c *cluster) stopAnother(ctx context.Context, of string) error {
	id, err := c.controller(ctx)
	if err != nil {
		return err
	}
	began := time.Now()
	err = c.without(id)[1].Terminate(ctx)
	c.add(of+"SIGTERM until the exit", "s", time.Since(began).Seconds())
	return err
}

// pausesDuring writes to one partition of each broker in each topic, from before some work until after it. It returns
// the longest wait of each, in milliseconds. Each has its own client, so that it does not wait behind another.
func (c *cluster) pausesDuring(ctx context.Context, topics []string, work func() error) ([]float64, error) {
	const interval, margin = 200 * time.Millisecond, 3 * time.Second
	writers, ctx := errgroup.WithContext(ctx)
	writing, end := context.WithCancel(ctx)
	pauses := make([]float64, len(topics)*len(c.brokers))
	var connected sync.WaitGroup
	var counts atomic.Bool
	for i := range pauses {
		a := c.app(direct, kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		defer a.Close()
		write := func() error {
			r := event(topics[i/len(c.brokers)], smallEvents(), i)
			r.Partition = int32(i % len(c.brokers))
			return a.ProduceSync(ctx, r).FirstErr()
		}
		connected.Add(1)
		writers.Go(func() error {
			err := write()
			connected.Done()
			for err == nil && wait.Sleep(writing, interval) {
				began, isCounted := time.Now(), counts.Load()
				err = write()
				if isCounted {
					pauses[i] = max(pauses[i], ms(time.Since(began)))
				}
			}
			return err
		})
	}
	connected.Wait()
	wait.Sleep(ctx, margin)
	counts.Store(true)
	err := work()
	wait.Sleep(ctx, margin)
	end()
	err = errors.Join(err, writers.Wait())
	if c.opts.verbose {
		fmt.Printf("%s pauses: %.0f\n", c.name, pauses)
	}
	return pauses, err
}
