//go:build linux

package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/protocol/record"
)

// serveAppends is the limit of a produce or a commit. It decompresses each batch, appends it to a file that it writes
// back steadily, and responds. It checks nothing.
func serveAppends(conn net.Conn, in io.Reader, dir string, order limitOrder) error {
	dir, err := os.MkdirTemp(dir, "")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	logs, closeLogs := newPlainLogs(dir, int(order.Files), gigabyte, func(error) { _ = conn.Close() })
	defer closeLogs()
	for i := range logs {
		if err := logs[i].roll(); err != nil {
			return err
		}
	}
	request, content := make([]byte, order.Batches*order.Bytes), []byte(nil)
	for next := 0; ; {
		if _, err := io.ReadFull(in, request); err != nil {
			return err
		}
		for at := int32(0); int(at) < len(request); at, next = at+order.Bytes, next+1 {
			batch := request[at : at+order.Bytes]
			if order.Codec != record.None {
				content, err = record.Decompress(content[:0], batch[record.HeaderSize:], order.Codec, 0)
			}
			if err := cmp.Or(err, logs[next%len(logs)].append(batch)); err != nil {
				return err
			}
		}
		if _, err := conn.Write(oneByte); err != nil {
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
	order := limitOrder{Job: appendJob, Bytes: int32(len(batch)), Batches: int32(batches),
		Files: int32(cmp.Or(p.spread, partitions)), Codec: codec}
	request, response := bytes.Repeat(batch, batches), make([]byte, 1)
	var acknowledged atomic.Int64
	return p.measure(ctx, c, &acknowledged, func(ctx context.Context) error {
		conn, err := c.dialLimit(ctx, p.route, new(atomic.Int64), order)
		if err != nil {
			return err
		}
		for _, err = conn.Write(bytes.Repeat(request, 4)); err == nil; acknowledged.Add(int64(batches * records)) {
			err = exchange(conn, request, response)
		}
		return err
	})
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

// commitPlainly is the limit of commit. Each client appends as many bytes as the records of n offsets have.
func (c *cluster) commitPlainly(ctx context.Context, n int32) (usage, error) {
	const offsetRecordBytes = 90
	order := limitOrder{Job: appendJob, Bytes: record.HeaderSize + n*offsetRecordBytes, Batches: 1, Files: 1}
	conns, responses := make([]net.Conn, committers), make([]byte, committers)
	for i := range conns {
		conn, err := c.dialLimit(ctx, direct, new(atomic.Int64), order)
		if err != nil {
			return usage{}, err
		}
		conns[i] = conn
	}
	request := make([]byte, order.Bytes)
	return c.repeat(committers, func(i int) error { return exchange(conns[i], request, responses[i:i+1]) })
}
