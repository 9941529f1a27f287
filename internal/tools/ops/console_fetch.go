package ops

import (
	"cmp"
	"context"
	"encoding/binary"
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
)

// The console does not use a consumer of the client library. That decodes all batches of all responses at once, before
// anybody can count their memory. It also connects and logs in to each broker, which costs more than the rest of a
// page. The console sends Fetch requests on the connections that it has, and decodes one batch at a time.

const (
	// consoleFetchBytes limits a response, and so does the memory for requests divided by fetchShare.
	consoleFetchBytes = 4 << 20
	fetchShare        = 16
	// fetchPartitionCost is the memory for a partition: its leader, its offsets, and its entries in request and response.
	fetchPartitionCost = 600
	// fetchPause is the time between two requests if there are few new records. Requests do not wait in the broker,
	// because the pages of a session share their connections.
	fetchPause = 200 * time.Millisecond

	readCommitted = 1 // the isolation level
)

// errStopped ends a read whose caller wants no further records.
var errStopped = errors.New("the caller has stopped the read")

// consoleFetch is one read of the console.
type consoleFetch struct {
	c     *Client
	meter *Meter
	topic kadm.TopicDetail
	from  map[int32]int64 // the next offsets of the partitions that have not reached their end
	until map[int32]int64 // nil if the read does not end
	since time.Time       // for startByTime
	bytes int             // the limit of a response
	yield func(*kgo.Record) bool
	// committed leaves out aborted records, and waits at an open transaction.
	committed bool

	// The outcome of the present round of requests.
	answered   int // partitions without an error
	advanced   bool
	hasMore    bool // a response was large
	outOfRange bool
	held       map[int32]int64 // the next offsets of the partitions that have reached an open transaction
}

// fetch is like read, for the console. yield may lower an offset in until to end the read of that partition.
func (c *Client) fetch(ctx context.Context, r Read, topic kadm.TopicDetail, from, until map[int32]int64, yield func(*kgo.Record) bool) error {
	held := fetchPartitionCost * len(topic.Partitions)
	if err := r.Meter.Reserve(ctx, held); err != nil {
		return err
	}
	defer r.Meter.Release(held)
	f := &consoleFetch{c: c, meter: r.Meter, topic: topic, from: maps.Clone(from), until: until, since: r.Since, yield: yield}
	f.committed, f.held = r.Committed, map[int32]int64{}
	f.bytes = r.Meter.share(min(cmp.Or(r.fetchBytes, consoleFetchBytes), consoleFetchBytes), fetchShare)
	if r.Follow && r.Last == 0 {
		f.until = nil
	}
	maps.DeleteFunc(f.from, f.isPast)
	err := f.run(ctx)
	switch {
	case err == nil, errors.Is(err, errStopped), f.until == nil && errors.Is(ctx.Err(), context.Canceled):
		return nil
	case errors.Is(err, ctx.Err()) && f.meter.Err() == nil:
		return c.Conn.Failed("read "+r.Topic, err)
	}
	return err
}

func (f *consoleFetch) isPast(partition int32, offset int64) bool {
	return f.until != nil && offset >= f.until[partition]
}

func (f *consoleFetch) run(ctx context.Context) error {
	heard := time.Now()
	for len(f.from) > 0 {
		if err := f.round(ctx); err != nil {
			return err
		}
		switch {
		case f.advanced:
			heard = time.Now()
		case f.until != nil && time.Since(heard) > silence:
			return silentPartition(f.topic.Topic, f.from, f.until)
		}
		if goOn := f.advanced && (f.until != nil || f.hasMore); !goOn && !wait.Sleep(ctx, fetchPause) {
			return ctx.Err()
		}
	}
	return nil
}

// round sends one request to each leader. Only a read_committed one gets the aborted transactions, but that ends at an
// open transaction, so a second one fetches the records from there on.
func (f *consoleFetch) round(ctx context.Context) error {
	f.answered, f.advanced, f.hasMore, f.outOfRange = 0, false, false, false
	asked := len(f.from)
	clear(f.held)
	for leader, req := range fetchesByLeader(f.topic, f.from, int32(f.bytes)) {
		req.IsolationLevel = readCommitted
		if err := f.ask(ctx, leader, req); err != nil {
			return err
		}
	}
	asked += len(f.held)
	for leader, req := range fetchesByLeader(f.topic, f.held, int32(f.bytes)) {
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
func (f *consoleFetch) refresh(ctx context.Context) error {
	switch topic, err := f.c.topicDetail(ctx, f.topic.Topic); {
	case err == nil:
		f.topic = topic
	case NotFound.Is(err), Denied.Is(err):
		return err
	}
	if !f.outOfRange {
		return nil
	}
	starts, _ := f.c.Conn.Admin.ListStartOffsets(ctx, f.topic.Topic)
	ends, _ := f.c.Conn.Admin.ListEndOffsets(ctx, f.topic.Topic)
	var byTime map[int32]int64
	if slices.Contains(slices.Collect(maps.Values(f.from)), startByTime) {
		byTime, _ = f.c.OffsetsAt(ctx, f.topic.Topic, f.since)
	}
	for p, at := range f.from {
		if at == startByTime {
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

func (f *consoleFetch) advance(partition int32, to int64) {
	f.advanced = f.advanced || to > f.from[partition]
	if f.from[partition] = to; f.isPast(partition, to) {
		delete(f.from, partition)
	}
}

// ask sends one request and passes on the records of its response.
func (f *consoleFetch) ask(ctx context.Context, leader int32, req *kmsg.FetchRequest) error {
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
	if err := f.meter.change(ctx, int(req.MaxBytes), size); err != nil {
		return err
	}
	defer f.meter.Release(size)
	f.hasMore = f.hasMore || size > int(req.MaxBytes)/2
	for _, p := range partitions {
		if err := f.readPartition(ctx, p, req.IsolationLevel == readCommitted); err != nil {
			return err
		}
	}
	return nil
}

func (f *consoleFetch) readPartition(ctx context.Context, p kmsg.FetchResponseTopicPartition, isStable bool) error {
	switch err := kerr.ErrorForCode(p.ErrorCode); {
	case err == nil:
		f.answered++
	case errors.Is(err, kerr.OffsetOutOfRange):
		f.outOfRange = true
	case !kerr.IsRetriable(err):
		return unreadable(f.topic.Topic, p.Partition, err)
	}
	aborts := newAborts(p.AbortedTransactions)
	for batch, rest := cutBatch(p.RecordBatches); batch != nil; batch, rest = cutBatch(rest) {
		if _, isOpen := f.from[p.Partition]; !isOpen {
			break
		}
		visibility := Visible
		switch b, _, err := record.NextBatch(batch); { // old messages have no transactions
		case !isStable:
			visibility = Pending
		case err == nil && !aborts.isCommitted(b):
			visibility = Aborted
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

// cutBatch returns the first batch or old message of b, or nil if that is incomplete.
func cutBatch(b []byte) (batch, rest []byte) {
	const sizeEnd = 12 // of the offset and the size, in all formats
	if len(b) < sizeEnd || int64(binary.BigEndian.Uint32(b[sizeEnd-4:])) > int64(len(b)-sizeEnd) {
		return nil, nil
	}
	end := sizeEnd + int(binary.BigEndian.Uint32(b[sizeEnd-4:]))
	return b[:end], b[end:]
}

func (f *consoleFetch) readBatch(ctx context.Context, partition int32, batch []byte, visibility Visibility) error {
	d := &batchDecoder{ctx: ctx, meter: f.meter}
	defer d.release()
	records, next, err := d.decode(f.topic.Topic, partition, f.from[partition], batch)
	if err != nil {
		return err
	}
	visibility.mark(records)
	for _, rec := range records {
		if f.isPast(partition, rec.Offset) || f.committed && visibility != Visible {
			break
		}
		if !f.yield(rec) {
			return errStopped
		}
	}
	f.advance(partition, next)
	return nil
}

// fetchesByLeader returns a request without a session and without a wait for each leader of the partitions.
func fetchesByLeader(topic kadm.TopicDetail, from map[int32]int64, maxBytes int32) map[int32]*kmsg.FetchRequest {
	all := map[int32]*kmsg.FetchRequest{}
	for partition, offset := range from {
		leader := topic.Partitions[partition].Leader
		if leader < 0 {
			continue
		}
		req := all[leader]
		if req == nil {
			req = kmsg.NewPtrFetchRequest()
			req.MaxBytes, req.Topics = maxBytes, []kmsg.FetchRequestTopic{{Topic: topic.Topic, TopicID: topic.ID}}
			all[leader] = req
		}
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, maxBytes
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	}
	return all
}
