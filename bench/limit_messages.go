//go:build linux

package main

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// A plainTopic is the limit of steady messages, for one producer and one consumer. It appends each message to the log.
// Once that is durable, it confirms it, and sends it from memory in response to the consumer's next poll.
type plainTopic struct {
	mu       sync.Mutex
	unsent   []byte
	consumer net.Conn // nil unless a poll waits
}

func (t *plainTopic) servePublisher(in io.Reader, a *appender, order limitOrder) error {
	message, acknowledge := make([]byte, order.Bytes), a.confirm
	a.confirm = func(n int) {
		acknowledge(n)
		_ = t.change(func() { t.unsent = append(t.unsent, make([]byte, n*len(message))...) }) // the consumer notices
	}
	for {
		if _, err := io.ReadFull(in, message); err != nil {
			return err
		}
		if err := a.append(message); err != nil {
			return err
		}
	}
}

func (t *plainTopic) servePolls(conn net.Conn, in *bufio.Reader) error {
	for {
		if _, err := in.ReadByte(); err != nil {
			return cmp.Or(t.change(func() { t.consumer = nil }), err)
		}
		if err := t.change(func() { t.consumer = conn }); err != nil {
			return err
		}
	}
}

// change calls f with the lock, and then answers a poll if it can.
func (t *plainTopic) change(f func()) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	f()
	if t.consumer == nil || len(t.unsent) == 0 {
		return nil
	}
	_, err := t.consumer.Write(t.unsent)
	t.consumer, t.unsent = nil, t.unsent[:0]
	return err
}

// streamPlainly is the limit of stream.
func (c *cluster) streamPlainly(ctx context.Context, f flow) (usage, []float64, error) {
	order := limitOrder{Job: publishJob, Bytes: int32(len(f.values[0]))}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	producer, err := c.dialLimit(ctx, f.route, new(atomic.Int64), order)
	if err != nil {
		return usage{}, nil, err
	}
	consumer, err := c.dialLimit(ctx, f.route, new(atomic.Int64), limitOrder{Job: pollJob})
	if err != nil {
		return usage{}, nil, err
	}
	go func() { fail(poll(consumer)) }()

	var latencies []float64
	var acknowledged atomic.Int64
	inFlight := make(chan time.Time, 1<<16) // when each message was due
	var confirmations errgroup.Group
	confirmations.Go(func() error {
		in := bufio.NewReader(producer)
		for due := range inFlight {
			if _, err := in.ReadByte(); err != nil {
				return err
			}
			latencies = append(latencies, ms(time.Since(due)))
			acknowledged.Add(1)
		}
		return nil
	})
	f.exact = true
	stop := c.meter(acknowledged.Load)
	_, err = f.send(ctx, &acknowledged, func(i int, due time.Time) {
		inFlight <- due
		if _, err := producer.Write(f.values[i%len(f.values)]); err != nil {
			fail(err)
		}
	})
	close(inFlight)
	err = cmp.Or(err, confirmations.Wait())
	return stop(), latencies, err
}

// poll asks for messages until the connection fails.
func poll(conn net.Conn) error {
	for buf := make([]byte, 1<<20); ; {
		if _, err := conn.Write(oneByte); err != nil {
			return err
		}
		if _, err := conn.Read(buf); err != nil {
			return err
		}
	}
}
