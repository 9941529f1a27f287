//go:build linux

package main

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// In the loads of this file, the work for each request counts more than the bytes.

// steady produces messages of 100 bytes at a fixed rate and without linger, while a consumer reads them.
func steady(what string, r route, topic string, perSecond int) work {
	return func(ctx context.Context, c *cluster) error {
		u, latencies, err := c.stream(ctx, flow{route: r, topic: topic, values: smallEvents(), perSecond: perSecond})
		if err != nil {
			return err
		}
		c.add(what+": CPU per message", "µs", u.microsEach())
		c.addLatency(what, latencies)
		return nil
	}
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

// commits lets 30 groups commit the offsets of 100 partitions.
func commits(ctx context.Context, c *cluster) error {
	groups := numbered("committing", 30)
	var clients []*kgo.Client
	for range groups {
		cl, err := rawClient(c.seed(direct))
		if err != nil {
			return err
		}
		defer cl.Close()
		clients = append(clients, cl)
	}
	var offset atomic.Int64
	u, err := c.repeat(len(groups), func(i int) error {
		topic, at := kmsg.OffsetCommitRequestTopic{Topic: wideTopic}, offset.Add(1)
		for p := range int32(100) {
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
	c.add("commit 100 offsets: CPU", "µs", u.microsEach())
	return err
}
