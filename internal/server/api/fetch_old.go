package api

import (
	"errors"
	"fmt"

	"klamm/internal/base/budget"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
)

// refuseTooNew removes the records from the answer if the topic's settings require a newer consumer (Kafka:
// KafkaApis.maybeConvertFetchedData).
func (f *fetchAnswer) refuseTooNew(out *wire.FetchPartition, topic string) {
	settings := f.h.d.Config.LogConfig(topic)
	code := tooNew(f.version, settings)
	if code == cluster.None {
		return
	}
	f.dropRecords(out, code)
}

func tooNew(version int16, settings *config.LogConfig) cluster.ErrorCode {
	switch {
	case settings.CompressionType == record.Zstd.String():
		return cluster.UnsupportedCompressionType
	case version < 4 && !settings.DownConversion:
		return cluster.UnsupportedVersion
	}
	return cluster.None
}

// dropRecords replaces a partition's records with an error.
func (f *fetchAnswer) dropRecords(out *wire.FetchPartition, code cluster.ErrorCode) {
	if out.Records != nil {
		out.Records.Release()
		out.Records = nil
	}
	partition := out.Partition
	*out = wire.NewFetchPartition(partition)
	out.ErrorCode, out.HighWatermark, out.LastStableOffset, out.LogStartOffset = int16(code), -1, -1, -1
}

// convertDown converts the records of an answer below version 4 into message sets. It runs on the goroutine that writes
// to the connection, because it decompresses and compresses, and must delay only this client.
func (f *fetchAnswer) convertDown(resp *wire.FetchResponse, p *wire.Preparation) {
	c := conversion{Preparation: p, magic: 1}
	if f.version < 2 {
		c.magic = 0
	}
	at := 0
	for ti := range resp.Topics {
		t := &resp.Topics[ti]
		for pi := range t.Partitions {
			out, from := &t.Partitions[pi], f.from[at]
			at++
			if out.Records == nil || out.Records.Len() == 0 {
				continue
			}
			if !p.Pause() {
				return
			}
			if err := c.convert(out, from); err != nil && p.Pause() {
				f.dropRecords(out, f.conversionCode(err, t.Topic, out.Partition, from))
			}
		}
	}
	f.h.convertedDown.Add(int64(c.messages))
}

// conversionCode logs the error of a conversion and returns its code for the consumer.
func (f *fetchAnswer) conversionCode(err error, topic string, partition int32, offset int64) cluster.ErrorCode {
	code := record.Code(err)
	if errors.Is(err, budget.ErrTooMuch) {
		code = cluster.MessageTooLarge
	}
	if code != cluster.UnsupportedCompressionType {
		f.h.d.Log.Error("fetch failed", "topic", topic, "partition", partition, "offset", offset, "err", err)
	}
	return code
}

// The memory for a conversion, as multiples of the size of the batches and of that of a large compressed record.
const (
	convertedBatchesMemory = 3
	convertedRecordMemory  = 4
)

// conversion converts the partitions of one answer. It waits for the memory of the first partition with records. When
// there is none for a further one, the rest stay empty until the next fetch.
type conversion struct {
	*wire.Preparation
	magic    int8
	messages int
	hasSet   bool
	isFull   bool
	working  int // bytes reserved for the present partition
}

// convert replaces the records of a partition with a message set, or with none.
func (c *conversion) convert(out *wire.FetchPartition, from int64) error {
	src := out.Records
	out.Records = nil
	defer src.Release()
	set, messages, err := c.messageSet(src, from)
	c.Add(-c.working)
	c.working = 0
	switch {
	case err != nil || len(set) == 0:
		return err
	case !c.hasSet:
		c.Add(cap(set))
	case !c.Take(cap(set)): // small records grow
		c.isFull = true
		return nil
	}
	out.Records, c.hasSet, c.messages = wire.BytesSource(set), true, c.messages+messages
	return nil
}

func (c *conversion) messageSet(src wire.RecordSource, from int64) (set []byte, messages int, err error) {
	if ok, err := c.reserve(convertedBatchesMemory * src.Len()); !ok {
		return nil, 0, err
	}
	batches := make([]byte, src.Len())
	n, err := src.ReadInto(batches)
	if err != nil {
		return nil, 0, err
	}
	set, messages, err = record.ToMessageSet(batches[:n], c.magic, from, 0)
	large, isLarge := errors.AsType[*record.LargeRecordError](err)
	if !isLarge {
		return set, messages, err
	}
	if ok, err := c.reserve(convertedRecordMemory * large.Size); !ok {
		return nil, 0, err
	}
	return record.ToMessageSet(batches[:n], c.magic, from, large.Size)
}

// reserve reserves memory for the present partition, and reports whether it did.
func (c *conversion) reserve(n int) (ok bool, err error) {
	if !c.hasSet {
		if err := c.Await(n); err != nil {
			return false, fmt.Errorf("a conversion for an old consumer needs %d bytes: %w", n, err)
		}
	} else if c.isFull = c.isFull || !c.Take(n); c.isFull {
		return false, nil
	}
	c.working += n
	return true, nil
}
