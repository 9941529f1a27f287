//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/protocol/record"
)

// serveAppends is the limit of a produce or a commit. It decompresses each batch, and appends the request with one
// write. It checks nothing.
func serveAppends(in io.Reader, a *appender, order limitOrder) error {
	request, content := make([]byte, order.Batches*order.Bytes), []byte(nil)
	for {
		_, err := io.ReadFull(in, request)
		for batch := range slices.Chunk(request, int(order.Bytes)) {
			if order.Codec != record.None && err == nil {
				content, err = record.Decompress(content[:0], batch[record.HeaderSize:], order.Codec, 0)
			}
		}
		if err != nil {
			return err
		}
		if err := a.append(request); err != nil {
			return err
		}
	}
}

// limit sends the average request of klamm's turns again and again, with five in flight.
func (p producing) limit(ctx context.Context, c *cluster) error {
	batches, records := p.sent.average()
	batch, codec, err := p.batchOf(records)
	if err != nil {
		return err
	}
	order := limitOrder{Job: appendJob, Bytes: int32(len(batch)), Batches: int32(batches), Codec: codec}
	request, response := bytes.Repeat(batch, batches), make([]byte, 1)
	var acknowledged atomic.Int64
	u, err := c.during(ctx, p.route, acknowledged.Load, func(ctx context.Context) error {
		conn, err := c.dialLimit(ctx, p.route, new(atomic.Int64), order)
		if err != nil {
			return err
		}
		for _, err = conn.Write(bytes.Repeat(request, 4)); err == nil; acknowledged.Add(int64(batches * records)) {
			err = exchange(conn, request, response)
		}
		return err
	})
	p.add(c, u)
	return err
}

// batchOf returns a batch of n records, as the client would compress it.
func (p producing) batchOf(n int) ([]byte, record.Codec, error) {
	b := record.NewBuilder(record.BuilderOptions{})
	for i := range n {
		r := event("", p.values(), i)
		b.Append(0, r.Key, r.Value)
	}
	batch, err := b.Build()
	compressor, codecErr := kgo.DefaultCompressor(p.codec)
	if err := errors.Join(err, codecErr); err != nil || compressor == nil {
		return batch, record.None, err
	}
	packed, codec := compressor.Compress(new(bytes.Buffer), batch[record.HeaderSize:])
	return append(batch[:record.HeaderSize:record.HeaderSize], packed...), record.Codec(codec), nil
}

// repeatPlainly is the limit of the waitingClients. Each appends batches whose records have that many bytes.
func (c *cluster) repeatPlainly(ctx context.Context, bytes int32) (usage, error) {
	order := limitOrder{Job: appendJob, Bytes: record.HeaderSize + bytes, Batches: 1}
	conns, responses := make([]net.Conn, waitingClients), make([]byte, waitingClients)
	for i := range conns {
		conn, err := c.dialLimit(ctx, direct, new(atomic.Int64), order)
		if err != nil {
			return usage{}, err
		}
		conns[i] = conn
	}
	request := make([]byte, order.Bytes)
	return c.repeat(waitingClients, func(i int) error { return exchange(conns[i], request, responses[i:i+1]) })
}
