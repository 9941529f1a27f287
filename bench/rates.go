//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// In the loads of this file, the work for each request counts more than the bytes.

// steady produces messages of 100 bytes at a fixed rate and without linger, while a consumer reads them.
func steady(name, what, topic string) load {
	turn := func(ctx context.Context, c *cluster) error {
		stream := c.stream
		if c.isLimit {
			stream = c.streamPlainly
		}
		u, latencies, err := stream(ctx, flow{topic: topic, values: smallEvents(), perSecond: 5000})
		if err != nil {
			return err
		}
		c.add(what+": CPU per message", "µs", u.microsEach())
		c.addLatency(what, latencies)
		return nil
	}
	if topic == wideFlushedTopic { // the limit has one file
		return load{name: name, turn: turn}
	}
	return load{name: name, turn: turn, limit: turn}
}

func (c *cluster) addLatency(what string, latencies []float64) {
	c.add(what+": p50", "ms", median(latencies))
	c.add(what+": p99", "ms", percentile(latencies, 99))
}

// besideDiskReads measures a producer while another client reads old records from the disk. That client has a fixed
// rate, or else it would take more of the cores from the faster system.
func besideDiskReads(ctx context.Context, c *cluster) error {
	const bytesPerSecond = 100e6
	if err := c.evictStored(); err != nil {
		return err
	}
	reader := c.app(direct, kgo.ConsumeTopics(storedTopic))
	defer reader.Close()
	reading, stop := context.WithCancel(ctx)
	var read errgroup.Group
	read.Go(func() error {
		for began := time.Now(); ; {
			if err := reader.consume(reading, 1); err != nil {
				return err
			}
			time.Sleep(time.Until(began.Add(time.Duration(reader.moved.Load()) * time.Second / bytesPerSecond)))
		}
	})
	_, latencies, err := c.stream(ctx, flow{topic: steadyTopic, values: smallEvents(), perSecond: 1000})
	stop()
	if readErr := read.Wait(); !errors.Is(readErr, context.Canceled) || err != nil {
		return errors.Join(err, readErr)
	}
	c.addLatency("a producer beside 100 MB/s from disk", latencies)
	return nil
}

// repeat lets each of n clients do something again and again for a turn. Its first time is not measured.
func (c *cluster) repeat(n int, do func(client int) error) (usage, error) {
	var done atomic.Int64
	until := func(end time.Time) error {
		var clients errgroup.Group
		for i := range n {
			clients.Go(func() error {
				for {
					err := do(i)
					done.Add(1)
					if err != nil || time.Now().After(end) {
						return err
					}
				}
			})
		}
		return clients.Wait()
	}
	if err := until(time.Now()); err != nil {
		return usage{}, err
	}
	stop := c.meter(done.Load)
	err := until(time.Now().Add(turnTime))
	return stop(), err
}

const committers = 30

// commits lets each of the committers commit the offsets of n partitions for its own group.
func commits(what string, n int32) load {
	turn := func(ctx context.Context, c *cluster) error {
		commit := c.commit
		if c.isLimit {
			commit = c.commitPlainly
		}
		u, err := commit(ctx, n)
		c.add(what+": CPU", "µs", u.microsEach())
		return err
	}
	return load{name: fmt.Sprint("commit-", n), turn: turn, limit: turn}
}

func (c *cluster) commit(ctx context.Context, n int32) (usage, error) {
	groups := numbered("committing", committers)
	var clients []*kgo.Client
	for range groups {
		cl, err := rawClient(c.seed(direct))
		if err != nil {
			return usage{}, err
		}
		defer cl.Close()
		clients = append(clients, cl)
	}
	var offset atomic.Int64
	return c.repeat(len(groups), func(i int) error {
		topic, at := kmsg.OffsetCommitRequestTopic{Topic: wideTopic}, offset.Add(1)
		for p := range n {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: at})
		}
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Group, req.Topics = groups[i], []kmsg.OffsetCommitRequestTopic{topic}
		return await(ctx, 100*time.Millisecond, func() (bool, error) {
			resp, err := req.RequestWith(ctx, clients[i])
			if err == nil {
				err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
			}
			if kerr.IsRetriable(err) { // until __consumer_offsets is created and loaded
				return false, nil
			}
			return true, err
		})
	})
}
