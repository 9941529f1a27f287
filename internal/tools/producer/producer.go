// Package producer writes records for the tools, with one size limit for batches and another for single records.
//
// A topic refuses a batch above its max.message.bytes, even if each record is small. The client library has only one
// limit, so small batches would also exclude large records.
package producer

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// DefaultBatchBytes is the default of batch.size in Java's producer.
	DefaultBatchBytes = 16 << 10
	// MaxBytes is the largest limit that the client library accepts.
	MaxBytes = 1 << 30
	minBytes = 512 // the smallest one
)

// Producer writes the records of each partition in the order of the calls.
type Producer struct {
	batchBytes      int
	batches, single *kgo.Client
}

// NewClient returns a client for batches up to a size.
func NewClient(batchBytes int, opts ...kgo.Opt) (*kgo.Client, error) {
	limit := max(min(batchBytes, MaxBytes), minBytes)
	return kgo.NewClient(append(slices.Clone(opts), kgo.BrokerMaxWriteBytes(MaxBytes), kgo.ProducerBatchMaxBytes(int32(limit)))...)
}

// New returns a producer for batches up to batchBytes, and for single records up to recordBytes.
func New(batchBytes, recordBytes int, opts ...kgo.Opt) (p *Producer, err error) {
	p = &Producer{batchBytes: min(batchBytes, recordBytes)}
	if p.batches, err = NewClient(p.batchBytes, opts...); err != nil {
		return nil, err
	}
	if p.single, err = NewClient(recordBytes, append(slices.Clone(opts), kgo.ProducerLinger(0))...); err != nil {
		p.batches.Close()
		return nil, err
	}
	return p, nil
}

// BatchBytes returns an upper bound for the size of a batch with one record.
func BatchBytes(r *kgo.Record) int {
	const perBatch, perHeader = 128, 10
	n := perBatch + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += perHeader + len(h.Key) + len(h.Value)
	}
	return n
}

// Produce writes a record and calls done with the outcome. It blocks while too many records are unanswered. For a
// record above the size of a batch, it waits for the earlier records and then for this one.
func (p *Producer) Produce(ctx context.Context, r *kgo.Record, done func(*kgo.Record, error)) {
	if BatchBytes(r) <= p.batchBytes {
		p.batches.Produce(ctx, r, done)
		return
	}
	err := p.Flush(ctx)
	if err == nil {
		err = p.single.ProduceSync(ctx, r).FirstErr()
	}
	done(r, err)
}

// Ping returns nil if a broker answers.
func (p *Producer) Ping(ctx context.Context) error { return p.batches.Ping(ctx) }

// Flush waits until all records have their outcome.
func (p *Producer) Flush(ctx context.Context) error { return p.batches.Flush(ctx) }

// Close closes the connections. Records without an outcome fail.
func (p *Producer) Close() {
	p.batches.Close()
	p.single.Close()
}
