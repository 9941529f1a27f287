//go:build interop

package releases

import (
	"bytes"
	"errors"
	"fmt"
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
	b.mustRun("topic create events -p 1")
	b.mustRun("topic create gzipped -p 1")
	b.eventually("the zstd batch is accepted", func() bool {
		return write("gzipped", kgo.ProducerBatchCompression(kgo.GzipCompression())) == nil &&
			write("events", kgo.WithCompressor(zstdStream{})) == nil
	})
}
