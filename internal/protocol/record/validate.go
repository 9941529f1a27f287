package record

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"strings"

	"klamm/internal/protocol/cluster"
)

// Origin is the source of a batch, which determines the rules for it.
type Origin uint8

// The origins of an append at the leader.
const (
	Client      Origin = iota // a produce request: no control batches, strict checks of offsets and sequences
	Coordinator               // the broker's own coordinators and transaction markers
)

// ProduceOptions are the rules for a produced batch.
type ProduceOptions struct {
	TopicPartition       cluster.TopicPartition // for error messages
	Origin               Origin
	APIVersion           int16         // of the produce request, for its rules and error messages; 0 if there is none
	MaxMessageBytes      int           // max.message.bytes; 0 means no limit
	MaxRecordBytes       int           // max.decompressed.message.bytes; 0 means no limit
	Compacted            bool          // cleanup.policy contains compact: every record needs a key
	TimestampType        TimestampType // message.timestamp.type
	NowMs                int64
	TimestampBeforeMaxMs int64 // message.timestamp.before.max.ms
	TimestampAfterMaxMs  int64 // message.timestamp.after.max.ms
	// Schemas, if set, gets the schemas that the records name.
	Schemas *SchemaRefs
	// Pace, if set, is called before decompressing a large batch, and again after every few megabytes. It may block.
	Pace            func()
	MaxDecompressed int // limit for the decompressed size; 0 means DefaultMaxDecompressed for compacted topics, and no limit for others
}

// ProduceInfo describes a validated batch.
type ProduceInfo struct {
	Header       BatchHeader // after the validation; the base offset is still the producer's 0
	Bytes        int         // size of the batch. The caller appends b[:Bytes] and, like Kafka, ignores an incomplete batch after it
	Records      int32
	MaxTimestamp int64 // ms; NowMs with LogAppendTime
	// OffsetDeltaOfMax is the offset of the record with MaxTimestamp, relative to the first record.
	OffsetDeltaOfMax int32
}

const minZstdProduceVersion = 7

// ValidateProduce checks the records for one partition according to the rules for leaders, in the same order as Kafka
// (ProduceRequest.validateRecords, UnifiedLog.analyzeAndValidateRecords, LogValidator). It decompresses a compressed
// batch, up to a limit, to check its records.
//
// It changes b in place, but only the timestamp type, the max timestamp and the checksum, if the producer's do not
// match the topic or the records. It needs no lock: call it before taking the log's lock, and call Assign while holding
// that. Errors are of type *ValidationError.
func ValidateProduce(b []byte, o *ProduceOptions) (ProduceInfo, error) {
	batch, err := onlyBatch(b, o)
	if err != nil {
		return ProduceInfo{}, err
	}
	if err := checkBatch(&batch, o); err != nil {
		return ProduceInfo{}, err
	}
	found, err := checkRecords(&batch, o)
	if err != nil {
		return ProduceInfo{}, err
	}
	maxTimestamp, deltaOfMax := found.timestamp, found.index
	if o.TimestampType == LogAppendTime {
		maxTimestamp, deltaOfMax = o.NowMs, 0
	}
	if batch.MaxTimestamp != maxTimestamp || batch.TimestampType() != o.TimestampType {
		setTimestamp(batch.Raw, o.TimestampType, maxTimestamp)
		batch.MaxTimestamp, batch.CRC = maxTimestamp, binary.BigEndian.Uint32(batch.Raw[offCRC:])
		batch.Attributes = Attributes(binary.BigEndian.Uint16(batch.Raw[offAttributes:]))
	}
	return ProduceInfo{
		Header: batch.BatchHeader, Bytes: len(batch.Raw), Records: batch.NumRecords,
		MaxTimestamp: maxTimestamp, OffsetDeltaOfMax: deltaOfMax,
	}, nil
}

// onlyBatch returns the batch in b, which must contain exactly one.
func onlyBatch(b []byte, o *ProduceOptions) (Batch, error) {
	batch, rest, err := NextBatch(b)
	switch {
	case err == nil:
	case err == io.EOF || err == ErrShort:
		return batch, o.reject(cluster.InvalidRecord, "%s must have at least one record batch per partition", o.request())
	case Code(err) == cluster.UnsupportedForMessageFormat:
		return batch, o.reject(cluster.InvalidRecord, "%s are only allowed to contain record batches with magic version 2", o.request())
	default:
		return batch, o.reject(Code(err), "%s in topic partition %s", err, o.TopicPartition)
	}
	if !batch.Codec().known() {
		return batch, o.reject(cluster.UnsupportedCompressionType, "Unknown compression type id: %d", int8(batch.Codec()))
	}
	if batch.Codec() == Zstd && o.APIVersion > 0 && o.APIVersion < minZstdProduceVersion {
		return batch, o.reject(cluster.UnsupportedCompressionType, "%s are not allowed to use ZStandard compression", o.request())
	}
	if _, _, err := NextBatch(rest); err != io.EOF && err != ErrShort {
		return batch, o.reject(cluster.InvalidRecord, "%s are only allowed to contain exactly one record batch per partition", o.request())
	}
	return batch, nil
}

// checkBatch checks the header, the size and the checksum.
func checkBatch(b *Batch, o *ProduceOptions) error {
	if o.Origin == Client && b.BaseOffset != 0 {
		return o.reject(cluster.InvalidRecord, "The baseOffset of the record batch in the append to %s should be 0, but it is %d", o.TopicPartition, b.BaseOffset)
	}
	if o.MaxMessageBytes > 0 && len(b.Raw) > o.MaxMessageBytes && !isMarker(b, o) {
		return o.reject(cluster.MessageTooLarge, "The record batch size in the append to %s is %d bytes which exceeds the maximum configured value of %d.",
			o.TopicPartition, len(b.Raw), o.MaxMessageBytes)
	}
	if err := b.VerifyCRC(); err != nil {
		return o.reject(Code(err), "%s in topic partition %s.", err, o.TopicPartition)
	}
	if b.LastOffsetDelta < 0 {
		return o.reject(cluster.InvalidRecord, "Batch has an invalid offset range: [%d, %d] in topic partition %s", b.BaseOffset, b.LastOffset(), o.TopicPartition)
	}
	if b.NumRecords <= 0 {
		return o.reject(cluster.InvalidRecord, "Invalid reported count for record batch: %d in topic partition %s", b.NumRecords, o.TopicPartition)
	}
	if int64(b.NumRecords) != int64(b.LastOffsetDelta)+1 {
		return o.reject(cluster.InvalidRecord, "Inconsistent batch offset range [%d, %d] and count of records %d in topic partition %s",
			b.BaseOffset, b.LastOffset(), b.NumRecords, o.TopicPartition)
	}
	if o.Origin == Client {
		return checkClientBatch(b, o)
	}
	return nil
}

// isMarker reports whether the batch is a transaction marker. The topic's limits for size and timestamps do not apply
// to markers, because a refused one would leave the transaction open for ever. (Kafka refuses such markers.)
func isMarker(b *Batch, o *ProduceOptions) bool { return o.Origin == Coordinator && b.IsControl() }

// checkClientBatch checks rules that only apply to clients. Unlike Kafka, it requires that a transactional batch has a
// producer id, and that a producer id has an epoch. Otherwise such batches would never become readable (CVE-2018-17196
// is similar).
func checkClientBatch(b *Batch, o *ProduceOptions) error {
	switch {
	case b.IsControl():
		return o.reject(cluster.InvalidRecord, "Clients are not allowed to write control records in topic partition %s", o.TopicPartition)
	case b.HasProducerID() && b.BaseSequence < 0:
		return o.reject(cluster.InvalidRecord, "Invalid sequence number %d in record batch with producerId %d in topic partition %s",
			b.BaseSequence, b.ProducerID, o.TopicPartition)
	case b.HasProducerID() && b.ProducerEpoch < 0:
		return o.reject(cluster.InvalidProducerEpoch, "Invalid producer epoch %d in record batch with producerId %d in topic partition %s",
			b.ProducerEpoch, b.ProducerID, o.TopicPartition)
	case b.IsTransactional() && !b.HasProducerID():
		return o.reject(cluster.InvalidRecord, "Transactional record batch without a producerId in topic partition %s", o.TopicPartition)
	case b.Attributes.HasDeleteHorizon():
		return o.reject(cluster.InvalidRecord, "Clients are not allowed to set a delete horizon in topic partition %s", o.TopicPartition)
	}
	return nil
}

// checkRecords checks all records.
func checkRecords(b *Batch, o *ProduceOptions) (newest, error) {
	r := readerPool.Get().(*Reader)
	defer func() {
		r.Close()
		r.pace = nil
		readerPool.Put(r)
	}()
	if err := r.resetToValidate(b, o); err != nil {
		return newest{}, o.reject(Code(err), "%s in topic partition %s", err, o.TopicPartition)
	}
	if r.stream == nil {
		if found, ok := acceptRecords(r.data, &b.BatchHeader, o); ok {
			return found, nil
		}
	}
	return checkEachRecord(r, b, o)
}

// resetToValidate starts reading a produced batch.
func (r *Reader) resetToValidate(b *Batch, o *ProduceOptions) error {
	most := o.MaxDecompressed
	if most == 0 && o.Compacted {
		most = DefaultMaxDecompressed // the cleaner holds the whole batch in memory
	}
	r.keepMax, r.pace, r.strict = wholeMax, o.Pace, true
	return r.Reset(*b, most)
}

// checkEachRecord checks the records that r reads, and describes the invalid ones.
func checkEachRecord(r *Reader, b *Batch, o *ProduceOptions) (newest, error) {
	found := newest{timestamp: NoTimestamp}
	var faults recordFaults
	for index := int32(0); r.Next(); index++ {
		if msg, code := validateRecord(&r.rec, b, index, o); code != cluster.None {
			faults.add(index, code, msg)
		}
		if o.Schemas != nil {
			o.Schemas.each(&r.rec, o.Schemas.add)
		}
		if r.rec.Timestamp > found.timestamp {
			found = newest{r.rec.Timestamp, index}
		}
	}
	if r.err != nil {
		return newest{}, o.reject(Code(r.err), "%s in topic partition %s", r.err, o.TopicPartition)
	}
	if len(faults.records) > 0 {
		return newest{}, faults.asError()
	}
	return found, nil
}

// validateRecord returns a code other than None if the record must be refused.
func validateRecord(r *Record, b *Batch, index int32, o *ProduceOptions) (string, cluster.ErrorCode) {
	if r.offsetDelta != index {
		// Kafka rewrites a compressed batch with wrong inner offsets. It stores an uncompressed one unchanged, which
		// consumers then cannot read. No current client sends such batches.
		return fmt.Sprintf("Inner record has offset delta %d instead of %d in topic partition %s", r.offsetDelta, index, o.TopicPartition), cluster.InvalidRecord
	}
	if o.MaxRecordBytes > 0 && r.Size > o.MaxRecordBytes && b.Codec() != None && o.Origin == Client {
		return fmt.Sprintf("A record of %d bytes exceeds max.decompressed.message.bytes=%d in topic partition %s.",
			r.Size, o.MaxRecordBytes, o.TopicPartition), cluster.InvalidRecord
	}
	if o.Compacted && r.Key == nil && !b.IsControl() {
		return fmt.Sprintf("Compacted topic cannot accept message without key in topic partition %s.", o.TopicPartition), cluster.InvalidRecord
	}
	if o.TimestampType == CreateTime && r.Timestamp != NoTimestamp {
		if o.timestampOutOfRange(r.Timestamp) && !isMarker(b, o) {
			return fmt.Sprintf("Timestamp %d of message with offset %d is out of range. The timestamp should be within [%d, %d]",
				r.Timestamp, r.Offset, o.NowMs-o.TimestampBeforeMaxMs, o.NowMs+min(o.TimestampAfterMaxMs, math.MaxInt64-o.NowMs)), cluster.InvalidTimestamp
		}
		return "", cluster.None
	}
	if b.TimestampType() == LogAppendTime {
		return fmt.Sprintf("Invalid timestamp type in message with offset %d. Producer should not set timestamp type to LogAppendTime.", r.Offset), cluster.InvalidTimestamp
	}
	return "", cluster.None
}

// timestampOutOfRange applies Kafka's rule, but without the overflow for very negative timestamps. NowMs and both
// limits are never negative.
func (o *ProduceOptions) timestampOutOfRange(t int64) bool {
	return t < o.NowMs-o.TimestampBeforeMaxMs || t > o.NowMs && t-o.NowMs > o.TimestampAfterMaxMs
}

// recordFaults collects the refused records of a batch. It limits their number, so that a malicious batch with a
// million invalid records does not cause a huge response.
type recordFaults struct {
	records   []RecordError
	total     int
	timestamp bool
}

const maxRecordErrors = 1000

func (f *recordFaults) add(index int32, code cluster.ErrorCode, msg string) {
	f.total++
	f.timestamp = f.timestamp || code == cluster.InvalidTimestamp
	if len(f.records) < maxRecordErrors {
		f.records = append(f.records, RecordError{index, msg})
	}
}

func (f *recordFaults) asError() *ValidationError {
	if f.timestamp {
		return &ValidationError{cluster.InvalidTimestamp, "One or more records have been rejected due to invalid timestamp", f.records}
	}
	shown := make([]string, 0, 3)
	for _, r := range f.records[:min(3, len(f.records))] {
		shown = append(shown, fmt.Sprintf("RecordError(batchIndex=%d, message='%s')", r.BatchIndex, r.Message))
	}
	msg := fmt.Sprintf("One or more records have been rejected due to %d record errors in total, and only showing the first three errors at most: [%s]",
		f.total, strings.Join(shown, ", "))
	return &ValidationError{cluster.InvalidRecord, msg, f.records}
}

func (o *ProduceOptions) reject(code cluster.ErrorCode, format string, args ...any) *ValidationError {
	return &ValidationError{Code: code, Message: fmt.Sprintf(format, args...)}
}

func (o *ProduceOptions) request() string {
	if o.APIVersion == 0 {
		return "Appends to " + o.TopicPartition.String()
	}
	return fmt.Sprintf("Produce requests with version %d", o.APIVersion)
}
