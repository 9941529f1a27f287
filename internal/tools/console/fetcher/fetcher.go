// Package fetcher gets records for the console, within the memory that a broker gives it.
package fetcher

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/wait"
	"klamm/internal/protocol/record"
	"klamm/internal/tools/console/memory"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
	"klamm/internal/tools/records/batches"
)

// The console does not use a consumer of the client library. That decodes all batches of all responses at once, before
// anybody can count their memory. It also connects and logs in to each broker, which costs more than the rest of a
// page. The console sends Fetch requests on the connections that it has, and decodes one batch at a time.

const (
	// responseBytes limits a response, and so does the memory for requests divided by fetchShare.
	responseBytes = 4 << 20
	fetchShare    = 16
	// fetchPartitionCost is the memory for a partition: its leader, its offsets, and its entries in request and response.
	fetchPartitionCost = 600
	// fetchPause is the time between two requests if there are few new records. Requests do not wait in the broker,
	// because the pages of a session share their connections.
	fetchPause = 200 * time.Millisecond
)

// read is one read of the console.
type read struct {
	c     *ops.Client
	meter *memory.Meter
	topic kadm.TopicDetail
	from  map[int32]int64 // the next offsets of the partitions that have not reached their end
	until map[int32]int64 // nil if the read does not end
	since time.Time       // for records.StartByTime
	bytes int             // the limit of a response
	yield func(*kgo.Record) bool
	// committed leaves out aborted records, and waits at an open transaction.
	committed bool
	onAnswer  func(partition int32) // may be nil

	// The outcome of the present round of requests.
	answered   int // partitions without an error
	advanced   bool
	hasMore    bool // a response was large
	outOfRange bool
	held       map[int32]int64 // the next offsets of the partitions that have reached an open transaction
}

// Fetcher implements records.Fetcher. A record only counts in its Meter during the call of yield.
type Fetcher struct {
	Client *ops.Client
	Meter  *memory.Meter
	// Answered is called for each response of a leader for a partition that has no error. It may be nil.
	Answered func(partition int32)
}

// Fetch implements records.Fetcher. yield may lower an offset in s.Until to end the read of that partition.
func (by Fetcher) Fetch(ctx context.Context, s records.Span, yield func(*kgo.Record) bool) error {
	held := fetchPartitionCost * len(s.Topic.Partitions)
	if err := by.Meter.Reserve(ctx, held); err != nil {
		return err
	}
	defer by.Meter.Release(held)
	f := &read{c: by.Client, meter: by.Meter, topic: s.Topic, from: maps.Clone(s.From), until: s.Until, since: s.Since, yield: yield}
	f.committed, f.held, f.onAnswer = s.Committed, map[int32]int64{}, by.Answered
	f.bytes = by.Meter.Share(min(cmp.Or(s.ResponseBytes, responseBytes), responseBytes), fetchShare)
	maps.DeleteFunc(f.from, f.isPast)
	err := f.run(ctx)
	switch {
	case err == nil, errors.Is(err, errYieldEnded), f.until == nil && errors.Is(ctx.Err(), context.Canceled):
		return nil
	case errors.Is(err, ctx.Err()) && f.meter.Err() == nil:
		return f.c.Conn.Failed("read "+s.Topic.Topic, err)
	}
	return err
}

func (f *read) isPast(partition int32, offset int64) bool {
	return f.until != nil && offset >= f.until[partition]
}

func (f *read) run(ctx context.Context) error {
	heard := time.Now()
	for len(f.from) > 0 {
		if err := f.round(ctx); err != nil {
			return err
		}
		switch {
		case f.advanced:
			heard = time.Now()
		case f.until != nil && time.Since(heard) > records.Silence:
			return records.SilentPartition(f.topic.Topic, f.from, f.until)
		}
		if goOn := f.advanced && (f.until != nil || f.hasMore); !goOn && !wait.Sleep(ctx, fetchPause) {
			return ctx.Err()
		}
	}
	return nil
}

// round sends one request to each leader. Only a read_committed one gets the aborted transactions, but that ends at an
// open transaction, so a second one fetches the records from there on.
func (f *read) round(ctx context.Context) error {
	f.answered, f.advanced, f.hasMore, f.outOfRange = 0, false, false, false
	asked := len(f.from)
	clear(f.held)
	for leader, req := range batches.FetchesByLeader(f.topic, f.from, int32(f.bytes)) {
		req.IsolationLevel = batches.ReadCommitted
		if err := f.ask(ctx, leader, req); err != nil {
			return err
		}
	}
	asked += len(f.held)
	for leader, req := range batches.FetchesByLeader(f.topic, f.held, int32(f.bytes)) {
		if err := f.ask(ctx, leader, req); err != nil {
			return err
		}
	}
	if f.answered < asked {
		return f.refresh(ctx)
	}
	return nil
}

// refresh reads the leaders again, and moves offsets into the logs. After an error, the next round retries.
func (f *read) refresh(ctx context.Context) error {
	switch topic, err := f.c.TopicDetail(ctx, f.topic.Topic); {
	case err == nil:
		f.topic = topic
	case ops.NotFound.Is(err), ops.Denied.Is(err):
		return err
	}
	if !f.outOfRange {
		return nil
	}
	starts, _ := f.c.Conn.Admin.ListStartOffsets(ctx, f.topic.Topic)
	ends, _ := f.c.Conn.Admin.ListEndOffsets(ctx, f.topic.Topic)
	var byTime map[int32]int64
	if slices.Contains(slices.Collect(maps.Values(f.from)), records.StartByTime) {
		byTime, _ = f.c.OffsetsAt(ctx, f.topic.Topic, f.since)
	}
	for p, at := range f.from {
		if at == records.StartByTime {
			if first, found := byTime[p]; found {
				f.advance(p, first)
			}
			continue
		}
		start, hasStart := starts.Lookup(f.topic.Topic, p)
		if end, hasEnd := ends.Lookup(f.topic.Topic, p); hasStart && hasEnd && start.Err == nil && end.Err == nil {
			f.advance(p, max(min(at, end.Offset), start.Offset))
		}
	}
	return nil
}

func (f *read) advance(partition int32, to int64) {
	f.advanced = f.advanced || to > f.from[partition]
	if f.from[partition] = to; f.isPast(partition, to) {
		delete(f.from, partition)
	}
}

// ask sends one request and passes on the records of its response.
func (f *read) ask(ctx context.Context, leader int32, req *kmsg.FetchRequest) error {
	if err := f.meter.Reserve(ctx, int(req.MaxBytes)); err != nil {
		return err
	}
	var partitions []kmsg.FetchResponseTopicPartition
	if resp, err := f.c.Conn.Kafka.Broker(int(leader)).Request(ctx, req); err == nil {
		for _, t := range resp.(*kmsg.FetchResponse).Topics {
			partitions = append(partitions, t.Partitions...)
		}
	}
	size := 0 // above MaxBytes if the first batch is
	for _, p := range partitions {
		size += len(p.RecordBatches)
	}
	if err := f.meter.Change(ctx, int(req.MaxBytes), size); err != nil {
		return err
	}
	defer f.meter.Release(size)
	f.hasMore = f.hasMore || size > int(req.MaxBytes)/2
	for _, p := range partitions {
		if err := f.readPartition(ctx, p, req.IsolationLevel == batches.ReadCommitted); err != nil {
			return err
		}
	}
	return nil
}

func (f *read) readPartition(ctx context.Context, p kmsg.FetchResponseTopicPartition, isStable bool) error {
	switch err := kerr.ErrorForCode(p.ErrorCode); {
	case err == nil:
		f.answered++
		if f.onAnswer != nil {
			f.onAnswer(p.Partition)
		}
	case errors.Is(err, kerr.OffsetOutOfRange):
		f.outOfRange = true
	case !kerr.IsRetriable(err):
		return records.Unreadable(f.topic.Topic, p.Partition, err)
	}
	aborts := batches.NewAborts(p.AbortedTransactions)
	for batch, rest := batches.Cut(p.RecordBatches); batch != nil; batch, rest = batches.Cut(rest) {
		if _, isOpen := f.from[p.Partition]; !isOpen {
			break
		}
		visibility := records.Visible
		switch b, _, err := record.NextBatch(batch); { // old messages have no transactions
		case !isStable:
			visibility = records.Pending
		case err == nil && !aborts.IsCommitted(b):
			visibility = records.Aborted
		}
		if err := f.readBatch(ctx, p.Partition, batch, visibility); err != nil {
			return err
		}
	}
	next, isOpen := f.from[p.Partition]
	if isOpen && isStable && !f.committed && p.ErrorCode == 0 && p.LastStableOffset <= next && next < p.HighWatermark {
		f.held[p.Partition] = next
	}
	return nil
}

func (f *read) readBatch(ctx context.Context, partition int32, batch []byte, visibility records.Visibility) error {
	d := &batchDecoder{ctx: ctx, meter: f.meter}
	defer d.release()
	decoded, next, err := d.decode(f.topic.Topic, partition, f.from[partition], batch)
	if err != nil {
		return err
	}
	mark(visibility, decoded)
	for _, rec := range decoded {
		if f.isPast(partition, rec.Offset) || f.committed && visibility != records.Visible {
			break
		}
		if !f.yield(rec) {
			return errYieldEnded
		}
	}
	f.advance(partition, next)
	return nil
}

// errYieldEnded ends a read whose caller wants no further records.
var errYieldEnded = errors.New("the caller has stopped the read")
