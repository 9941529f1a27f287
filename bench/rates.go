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
func steady(name, what string, partitions int) load {
	turn := func(ctx context.Context, c *cluster) error {
		return c.addSteady(ctx, what+": CPU per message", what, partitions, flow{values: smallEvents(), perSecond: 5000})
	}
	return load{name: name, turn: turn, limit: turn}
}

// ordinary is what many applications do: a modest rate, compression, the linger of Java's producer, and several
// consumers that each read all records.
var ordinary = load{name: "ordinary", turn: func(ctx context.Context, c *cluster) error {
	const what = "the ordinary load"
	return c.addSteady(ctx, what+": CPU per record", what, 12, flow{values: kibEvents(), perSecond: 2000,
		length: 2 * turnTime, codec: kgo.Lz4Compression(), linger: 5 * time.Millisecond, consumers: 3})
}}

// addSteady measures a flow in a shared topic. cpu is the name of its first figure.
func (c *cluster) addSteady(ctx context.Context, cpu, what string, partitions int, f flow) (err error) {
	stream := c.streamPlainly
	if !c.isLimit {
		stream = c.stream
		if f.topic, err = c.sharedTopic(ctx, partitions); err != nil {
			return err
		}
	}
	u, latencies, err := stream(ctx, f)
	if err != nil {
		return err
	}
	c.add(cpu, "µs", u.microsEach())
	c.addLatency(what, latencies)
	return nil
}

func (c *cluster) addLatency(what string, latencies []float64) {
	c.add(what+": p50", "ms", median(latencies))
	c.add(what+": p99", "ms", percentile(latencies, 99))
}

// besideDiskReads measures a producer while another client reads old records from the disk. That client has a fixed
// rate, or else it would take more of the cores from the faster system.
func besideDiskReads(ctx context.Context, c *cluster) error {
	const bytesPerSecond = 100e6
	topic, err := c.sharedTopic(ctx, 3)
	if err := errors.Join(err, fillStored(ctx, c), c.evictStored()); err != nil {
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
	_, latencies, err := c.stream(ctx, flow{topic: topic, values: smallEvents(), perSecond: 1000})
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

// addRepeated adds the figures of repeat.
func (c *cluster) addRepeated(what, things string, u usage) {
	c.add(what+": CPU", "µs", u.microsEach())
	c.add(what+": rate", things+"/s", u.perSecond())
}

// waitingClients is the number of producers or committers that each wait for their response.
const waitingClients = 30

// waiting lets each of the waitingClients produce one message of 100 bytes after the other.
var waiting = repeated("waiting", "30 producers that wait for each response", "records", 100, produceOneByOne)

// commits lets each of the waitingClients commit the offsets of n partitions for its own group.
func commits(name, what string, n int32) load {
	const offsetRecordBytes = 90
	return repeated(name, what, "commits", n*offsetRecordBytes, func(ctx context.Context, c *cluster) (usage, error) {
		return c.commit(ctx, n)
	})
}

// repeated returns a load of the waitingClients. For each request, the limit appends a batch with that many bytes.
func repeated(name, what, things string, bytes int32, run func(context.Context, *cluster) (usage, error)) load {
	turn := func(ctx context.Context, c *cluster) (err error) {
		var u usage
		if c.isLimit {
			u, err = c.repeatPlainly(ctx, bytes)
		} else {
			u, err = run(ctx, c)
		}
		c.addRepeated(what, things, u)
		return err
	}
	return load{name: name, turn: turn, limit: turn}
}

func produceOneByOne(ctx context.Context, c *cluster) (usage, error) {
	topic, err := c.sharedTopic(ctx, partitions)
	if err != nil {
		return usage{}, err
	}
	producers := make([]*app, waitingClients)
	for i := range producers {
		producers[i] = c.app(direct, kgo.ProducerLinger(0))
		defer producers[i].Close()
	}
	var sent atomic.Int64
	return c.repeat(len(producers), func(i int) error {
		return producers[i].ProduceSync(ctx, event(topic, smallEvents(), int(sent.Add(1)))).FirstErr()
	})
}

func (c *cluster) commit(ctx context.Context, n int32) (usage, error) {
	wide, err := c.sharedTopic(ctx, 100)
	if err != nil {
		return usage{}, err
	}
	groups := numbered("committing", waitingClients)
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
		topic, at := kmsg.OffsetCommitRequestTopic{Topic: wide}, offset.Add(1)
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
