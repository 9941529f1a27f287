//go:build interop

package releases

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The topic events has one batch, in which record i has the time firstEventMs+i.
const (
	events       = 3000
	eventKeys    = 10
	firstEventMs = 1_700_000_000_000
)

func event(i int) string { return fmt.Sprintf(`{"id":%d,"status":"paid","currency":"EUR"}`, i) }

// zstdStream compresses like Java and librdkafka, whose frames do not state their size.
type zstdStream struct{}

func (zstdStream) Compress(dst *bytes.Buffer, src []byte, _ ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	w, err := zstd.NewWriter(dst)
	if err != nil {
		return nil, kgo.CodecError
	}
	if _, err := w.Write(src); errors.Join(err, w.Close()) != nil {
		return nil, kgo.CodecError
	}
	return dst.Bytes(), kgo.CodecZstd
}

// fillZstd stores a batch that 0.3.0 only decodes after another one has enlarged its buffer.
func (b *broker) fillZstd() {
	write := func(topic string, compression kgo.Opt) error {
		c, _ := b.client(compression, kgo.ManualFlushing(), kgo.RecordRetries(1))
		defer c.Close()
		var result kgo.FirstErrPromise
		for i := range events {
			c.Produce(b.Context(), &kgo.Record{Topic: topic, Key: fmt.Append(nil, i%eventKeys), Value: []byte(event(i)),
				Timestamp: time.UnixMilli(firstEventMs + int64(i))}, result.Promise())
		}
		return errors.Join(c.Flush(b.Context()), result.Err())
	}
	for _, topic := range []string{"events", "gzipped"} { // with the same leader
		b.mustRun("kafka-topics.sh --create --replica-assignment 1 --bootstrap-server " + b.Addr + " --topic " + topic)
	}
	b.eventually("the zstd batch is accepted", func() bool {
		return write("gzipped", kgo.ProducerBatchCompression(kgo.GzipCompression())) == nil &&
			write("events", kgo.WithCompressor(zstdStream{})) == nil
	})
}

// After a restart, 0.3.0 could neither search, dump nor compact the batch.
func TestAStoredZstdBatchIsSearchedAndCompacted(t *testing.T) {
	b := onDataOf(t, "0.3.0")
	b.wantIn("kafka-dump-log.sh --print-data-log --files data/log/events-0/00000000000000000000.log", event(events-1))
	b.Start()
	_, admin := b.client()
	found, err := admin.ListOffsetsAfterMilli(b.Context(), firstEventMs+2900, "events")
	if at := found["events"][0]; err != nil || at.Offset != 2900 {
		t.Errorf("the search by time finds %+v, %v", at, err)
	}

	b.mustRun("topic set events cleanup.policy=compact max.compaction.lag.ms=1 --yes")
	var want strings.Builder
	for i := events - eventKeys; i < events; i++ {
		fmt.Fprintln(&want, event(i))
	}
	b.eventually("only the last record of each key is left", func() bool {
		b.mustRun("produce events later --key other") // only a write closes the segment
		return strings.HasPrefix(b.mustRun("consume events"), want.String())
	})
}
