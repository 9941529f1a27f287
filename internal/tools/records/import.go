package records

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/record"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/recordfile"
)

// Import writes records with their partitions and timestamps. It sends one batch at a time, so that the written records
// are always the first ones. A producer of the client library would go on in other partitions after a refusal.
type Import struct {
	Written   int
	Restamped bool // the brokers have replaced the timestamps
	// After an error, Line is that of the first record that does not count as written. InDoubt is the number of records
	// from there on that a broker may have written without confirming it.
	Line, InDoubt int

	leaders    *topicLeaders
	codec      record.Codec
	batchBytes int
	producer   *kmsg.InitProducerIDResponse // nil before the first batch
	sequences  map[int32]int32
	byAppend   bool // the retention of the brokers counts from the append
	batch      []*recordfile.Record
	bytes      int // of batch, at most
}

// NewImport begins an import into an existing topic. The timeout applies to each batch.
func NewImport(ctx context.Context, c *ops.Client, topic string, codec record.Codec, timeout time.Duration) (*Import, error) {
	leaders, err := findLeaders(ctx, c, topic, timeout)
	if err != nil {
		return nil, err
	}
	if !ops.Allows(leaders.topic, "write") {
		return nil, ops.Refused("write to", "topic "+topic, kerr.TopicAuthorizationFailed, "")
	}
	v, _ := c.ClusterVersion(ctx) // Kafka has none
	return &Import{leaders: leaders, codec: codec, batchBytes: batchBytes(leaders.settings), sequences: map[int32]int32{},
		byAppend: v.Version >= appendTimeVersion}, nil
}

// appendTimeVersion is the cluster version from which no broker of klamm deletes records by their timestamps.
const appendTimeVersion = 8

// Partitions returns the number of partitions.
func (im *Import) Partitions() int { return len(im.leaders.topic.Partitions) }

// RetainedFrom returns the timestamp below which retention deletes records, or 0 if none is known.
func (im *Import) RetainedFrom(now time.Time) int64 {
	settings := im.leaders.settings
	retention, err := strconv.ParseInt(settings["retention.ms"], 10, 64)
	if im.byAppend || err != nil || retention < 0 || !strings.Contains(settings["cleanup.policy"], "delete") ||
		settings["message.timestamp.type"] == "LogAppendTime" {
		return 0
	}
	return max(now.UnixMilli()-retention, 0)
}

// sizeInBatch returns the most bytes that a record takes in a batch without compression.
func sizeInBatch(r *recordfile.Record) int {
	const perRecord, perHeader = 36, 10 // the longest varints
	size := perRecord + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += perHeader + len(h.Key) + len(h.Value)
	}
	return size
}

// Add keeps a record for the next batch, and may write the earlier ones. Its partition must exist.
func (im *Import) Add(ctx context.Context, r *recordfile.Record) error {
	size := sizeInBatch(r)
	if len(im.batch) > 0 && (r.Partition != im.batch[0].Partition || record.HeaderSize+im.bytes+size > im.batchBytes) {
		if err := im.Flush(ctx); err != nil {
			return err
		}
	}
	im.batch, im.bytes = append(im.batch, r), im.bytes+size
	if size > im.batchBytes { // so that it is not in memory beside the next one
		recordfile.FreeCopies(size)
		return im.Flush(ctx)
	}
	return nil
}

// Flush writes the records that Add has kept. After an error they are dropped.
func (im *Import) Flush(ctx context.Context) error {
	batch := im.batch
	if len(batch) == 0 {
		return nil
	}
	im.batch, im.bytes = nil, 0
	return im.write(ctx, batch)
}

func (im *Import) write(ctx context.Context, batch []*recordfile.Record) error {
	partition, message := batch[0].Partition, ""
	err := im.leaders.retry(ctx, func(ctx context.Context) (err error) {
		message, err = im.send(ctx, batch)
		return err
	})
	switch {
	case err == nil:
		im.Written, im.InDoubt = im.Written+len(batch), 0
		im.sequences[partition] = (im.sequences[partition] + int32(len(batch))) & math.MaxInt32
		return nil
	case len(batch) > 1 && im.InDoubt == 0 && isFaultOfRecord(err): // the halves lead to its line
		if err := im.write(ctx, batch[:len(batch)/2]); err != nil {
			return err
		}
		return im.write(ctx, batch[len(batch)/2:])
	}
	im.Line = batch[0].Line
	if errors.Is(err, kerr.MessageTooLarge) {
		message = "the record is larger than its max.message.bytes; raise that, or use --compression"
	}
	if errors.Is(err, kerr.InvalidTimestamp) {
		message = "the record's timestamp is beyond its message.timestamp.after.max.ms or message.timestamp.before.max.ms; raise that"
	}
	return ops.Refused("write to", "topic "+im.leaders.topic.Topic, err, message)
}

// send makes one attempt to write a batch, and returns the broker's message with an error. By the producer id, the
// broker recognizes a repetition.
func (im *Import) send(ctx context.Context, batch []*recordfile.Record) (message string, err error) {
	leader, err := im.leaders.leader(batch[0].Partition)
	if err != nil {
		return "", err
	}
	if err := im.initProducer(ctx, leader); err != nil {
		return "", err
	}
	req, err := im.request(batch)
	if err != nil {
		return "", err
	}
	if err := ctx.Err(); err != nil {
		return "", err
	}
	// The count needs the answer, also after Ctrl-C.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), im.leaders.timeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, leader)
	if err == nil {
		message, err = im.outcome(resp)
	}
	if err != nil && mayBeWritten(err) {
		im.InDoubt = len(batch)
	}
	return message, err
}

func (im *Import) initProducer(ctx context.Context, broker kmsg.Requestor) error {
	if im.producer != nil {
		return nil
	}
	resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	if resp.ErrorCode == 0 {
		im.producer = resp
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (im *Import) request(batch []*recordfile.Record) (*kmsg.ProduceRequest, error) {
	topic, partition := im.leaders.topic, batch[0].Partition
	b := record.NewBuilder(record.BuilderOptions{LeaderEpoch: -1, Compression: record.Compression{Codec: im.codec},
		Idempotent: true, ProducerID: im.producer.ProducerID, ProducerEpoch: im.producer.ProducerEpoch,
		BaseSequence: im.sequences[partition]})
	size := 0
	for _, r := range batch {
		size += sizeInBatch(r)
	}
	b.Grow(size)
	for _, r := range batch {
		b.Append(r.Timestamp, r.Key, r.Value, r.Headers...)
	}
	raw, err := b.Build()
	recordfile.FreeCopies(len(raw))
	req := kmsg.NewPtrProduceRequest()
	req.Acks = -1
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic.Topic, TopicID: topic.ID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: raw}}}}
	return req, err
}

func (im *Import) outcome(resp *kmsg.ProduceResponse) (message string, err error) {
	if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		return "", fmt.Errorf("the answer lacks topic %s", im.leaders.topic.Topic)
	}
	switch p := resp.Topics[0].Partitions[0]; {
	case p.ErrorCode == 0:
		// The answer to a repetition has the batch's own timestamp in this field.
		im.Restamped = im.Restamped || p.LogAppendTime >= 0 && im.InDoubt == 0
	case len(p.ErrorRecords) > 0 && p.ErrorRecords[0].ErrorMessage != nil:
		message = *p.ErrorRecords[0].ErrorMessage
	case p.ErrorMessage != nil:
		message = *p.ErrorMessage
	}
	return message, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func isFaultOfRecord(err error) bool {
	switch err {
	case kerr.InvalidRecord, kerr.CorruptMessage, kerr.InvalidTimestamp, kerr.MessageTooLarge, kerr.RecordListTooLarge:
		return true
	}
	return false
}

// mayBeWritten reports whether a batch can be in the log although its request has failed with err.
func mayBeWritten(err error) bool {
	switch err {
	case kerr.RequestTimedOut, kerr.NotEnoughReplicasAfterAppend, kerr.NotLeaderForPartition, kerr.KafkaStorageError,
		kerr.UnknownServerError:
		return true
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return false
	}
	_, isRefusal := errors.AsType[*kerr.Error](err)
	return !isRefusal
}
