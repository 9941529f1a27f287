package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The figures of the step rates, in which the work for each request counts more than the bytes.
const (
	slowRateFigure = "5,000 messages a second, server CPU per message"
	fastRateFigure = "20,000 messages a second, server CPU per message"
	flushFigure    = "5,000 messages a second with flush.messages=1, server CPU per message"
	lz4Figure      = "produce 1 KiB with lz4, server CPU per record"
	commitFigure   = "commit 100 offsets, server CPU"
)

var rateFigures = []figure{{slowRateFigure, "µs", false}, {fastRateFigure, "µs", false}, {flushFigure, "µs", false}, {lz4Figure, "µs", false},
	{commitFigure, "µs", false}}

// rates measures steady streams of small messages, compressed records and commits. The first round runs twice, so that
// a JVM compiles its code before the measurement.
func rates(ctx context.Context, o options, c *column, round int) error {
	cl, err := rawClient(c.srv.addr)
	if err != nil {
		return err
	}
	defer cl.Close()
	if round == 0 {
		_, err := kadm.NewClient(cl).CreateTopic(ctx, 1, 1, map[string]*string{"flush.messages": new("1")}, "flushed")
		if err := errors.Join(err, createTopics(ctx, cl, 1, "steady", "lz4"), createTopics(ctx, cl, 100, "committed")); err != nil {
			return err
		}
	}
	for _, m := range []struct {
		figure  string
		measure func() (float64, error)
	}{
		{slowRateFigure, func() (float64, error) { return steady(ctx, c.srv, "steady", 5000) }},
		{fastRateFigure, func() (float64, error) { return steady(ctx, c.srv, "steady", 20_000) }},
		{flushFigure, func() (float64, error) { return steady(ctx, c.srv, "flushed", 5000) }},
		{lz4Figure, func() (float64, error) {
			cpu, _, err := produceValues(ctx, c.srv, "lz4", eventTexts(), o.records/4, kgo.ProducerBatchCompression(kgo.Lz4Compression()))
			return cpu, err
		}},
		{commitFigure, func() (float64, error) { return commits(ctx, c.srv, kadm.NewClient(cl)) }},
	} {
		cpu, err := m.measure()
		if round == 0 && err == nil {
			cpu, err = m.measure()
		}
		if err != nil {
			return fmt.Errorf("%s: %w", m.figure, err)
		}
		c.add(m.figure, cpu)
	}
	return nil
}

// steady produces messages of 100 bytes at a fixed rate, without linger. It returns the server's CPU time per message
// in microseconds.
func steady(ctx context.Context, srv *server, topic string, perSecond int) (float64, error) {
	const seconds = 2
	cl, err := client(srv, kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return 0, err
	}
	defer cl.Close()
	value := make([]byte, 100)
	if err := cl.ProduceSync(ctx, &kgo.Record{Value: value}).FirstErr(); err != nil {
		return 0, err
	}
	var failed atomic.Pointer[error]
	messages, before, began := seconds*perSecond, srv.cpu(), time.Now()
	for i := range messages {
		time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / time.Duration(perSecond))))
		cl.Produce(ctx, &kgo.Record{Value: value}, func(_ *kgo.Record, err error) {
			if err != nil {
				failed.Store(&err)
			}
		})
	}
	if err := cl.Flush(ctx); err != nil {
		return 0, err
	}
	if err := failed.Load(); err != nil {
		return 0, *err
	}
	return micros(srv.cpu()-before, messages), nil
}

func micros(d time.Duration, n int) float64 { return float64(d.Microseconds()) / float64(n) }

// eventTexts returns values of 1 KiB that can be compressed like usual JSON.
func eventTexts() [][]byte {
	random, values := rand.New(rand.NewPCG(1, 1)), make([][]byte, 1000)
	for i := range values {
		for len(values[i]) < 1024 {
			values[i] = fmt.Appendf(values[i], `{"order":%d,"customer":"c-%05d","state":"shipped","amount":%d.%02d},`,
				random.IntN(1e9), random.IntN(1e5), random.IntN(1000), random.IntN(100))
		}
		values[i] = values[i][:1024]
	}
	return values
}

// commits commits the offsets of 100 partitions again and again. It returns the server's CPU time per commit in
// microseconds.
func commits(ctx context.Context, srv *server, admin *kadm.Client) (float64, error) {
	const rounds = 2000
	commit := func(offset int64) error {
		var offsets kadm.Offsets
		for p := range int32(100) {
			offsets.AddOffset("committed", p, offset, -1)
		}
		return admin.CommitAllOffsets(ctx, "committing", offsets)
	}
	for commit(0) != nil && ctx.Err() == nil { // until __consumer_offsets is created and loaded
		pause(ctx, 100*time.Millisecond)
	}
	before := srv.cpu()
	for round := range int64(rounds) {
		if err := commit(round); err != nil {
			return 0, err
		}
	}
	return micros(srv.cpu()-before, rounds), nil
}
