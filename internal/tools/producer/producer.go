// Package producer writes records for the tools, with one size limit for batches and another for single records.
//
// A topic refuses a batch above its max.message.bytes, even if each record is small. The client library has only one
// limit, so small batches would also exclude large records.
package producer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// DefaultBatchBytes is the default of batch.size in Java's producer.
	DefaultBatchBytes = 16 << 10
	// MaxBytes is the largest limit that the client library accepts.
	MaxBytes = 1 << 30
	minBytes = 512 // the smallest one
	// bufferBytes limits the records without an outcome, like the default of buffer.memory in Java's producer.
	bufferBytes = 32 << 20
)

// Producer writes the records of each partition in the order of the calls. If its topic is deleted and created again,
// it goes on with the new one, as Java's producer does. It is safe for concurrent use.
type Producer struct {
	// Explain replaces the errors of records, unless it is nil. Set it before the first record.
	Explain func(error) error

	batchBytes, recordBytes int
	opts                    []kgo.Opt
	ctx                     context.Context // ends with Close
	stop                    context.CancelFunc

	mu              sync.Mutex // held while the clients are used; their callbacks do not take it
	batches, single *kgo.Client

	staleMu sync.Mutex
	stale   []pending   // refused because of the topic's id, in order
	isStale atomic.Bool // there are some
}

// pending is a record without an outcome.
type pending struct {
	*kgo.Record
	done func(*kgo.Record, error)
}

// NewClient returns a client for batches up to a size.
func NewClient(batchBytes int, opts ...kgo.Opt) (*kgo.Client, error) {
	limit := max(min(batchBytes, MaxBytes), minBytes)
	return kgo.NewClient(append(slices.Clone(opts), kgo.BrokerMaxWriteBytes(MaxBytes), kgo.ProducerBatchMaxBytes(int32(limit)))...)
}

// New returns a producer for batches up to batchBytes, and for single records up to recordBytes.
func New(batchBytes, recordBytes int, opts ...kgo.Opt) (*Producer, error) {
	p := &Producer{batchBytes: min(batchBytes, recordBytes), recordBytes: recordBytes, opts: slices.Clip(opts)}
	if err := p.openLocked(); err != nil {
		return nil, err
	}
	p.ctx, p.stop = context.WithCancel(context.Background())
	return p, nil
}

func (p *Producer) openLocked() error {
	buffer := []kgo.Opt{kgo.MaxBufferedBytes(max(bufferBytes, p.batchBytes))} // the caller's options may replace it
	batches, err := NewClient(p.batchBytes, append(buffer, p.opts...)...)
	if err != nil {
		return err
	}
	single, err := NewClient(p.recordBytes, append(p.opts, kgo.ProducerLinger(0))...)
	if err != nil {
		batches.Close()
		return err
	}
	p.batches, p.single = batches, single
	return nil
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

// Produce writes a record and calls done with the outcome. It blocks while the buffer is full. For a
// record above the size of a batch, it waits for the earlier records and then for this one.
func (p *Producer) Produce(ctx context.Context, r *kgo.Record, done func(*kgo.Record, error)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.repeatLocked(ctx)
	p.sendLocked(ctx, r, func(r *kgo.Record, err error) {
		if !errors.Is(err, kerr.UnknownTopicID) {
			p.finish(pending{r, done}, err)
			return
		}
		p.staleMu.Lock()
		defer p.staleMu.Unlock()
		p.stale = append(p.stale, pending{r, done})
		if !p.isStale.Swap(true) {
			go p.repeat() // the next line of a person may never come
		}
	})
}

func (p *Producer) sendLocked(ctx context.Context, r *kgo.Record, done func(*kgo.Record, error)) {
	if BatchBytes(r) <= p.batchBytes {
		p.batches.Produce(ctx, r, done)
		return
	}
	err := p.batches.Flush(ctx)
	if err == nil && p.hasStale() { // it must not overtake them
		err = kerr.UnknownTopicID
	}
	if err == nil {
		err = p.single.ProduceSync(ctx, r).FirstErr()
	}
	done(r, err)
}

func (p *Producer) finish(r pending, err error) {
	if err != nil && p.Explain != nil {
		err = p.Explain(err)
	}
	r.done(r.Record, err)
}

func (p *Producer) hasStale() bool { return p.isStale.Load() }

func (p *Producer) repeat() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.repeatLocked(p.ctx)
}

// repeatLocked sends the stale records once more, with new clients. A purge of the topic would keep the producer id
// and restart its sequences, so a topic that has returned from the trash would drop records as duplicates.
func (p *Producer) repeatLocked(ctx context.Context) {
	if !p.hasStale() {
		return
	}
	err := cmp.Or(p.batches.Flush(ctx), p.ctx.Err())
	if err == nil {
		p.closeLocked()
		err = p.openLocked()
	}
	p.staleMu.Lock()
	stale := p.stale
	p.stale = nil
	p.isStale.Store(false)
	p.staleMu.Unlock()
	for _, r := range stale {
		if err != nil {
			p.finish(r, err)
		} else {
			p.sendLocked(ctx, r.Record, func(_ *kgo.Record, err error) { p.finish(r, err) })
		}
	}
}

// Ping returns nil if a broker answers.
func (p *Producer) Ping(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.batches.Ping(ctx)
}

// Flush waits until all records have their outcome.
func (p *Producer) Flush(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	err := p.batches.Flush(ctx)
	p.repeatLocked(ctx)
	return cmp.Or(err, p.batches.Flush(ctx))
}

// Close closes the connections. Records without an outcome fail.
func (p *Producer) Close() {
	p.stop()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closeLocked()
}

func (p *Producer) closeLocked() {
	p.batches.Close()
	p.single.Close()
}
