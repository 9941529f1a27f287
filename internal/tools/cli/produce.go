package cli

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
)

const produceLong = `If the topic has schemas, each value is JSON as klamm consume prints it, and is written in Avro, Protobuf or JSON
Schema: by the latest version of TOPIC-value, or else by the schema of the topic's newest records. An ambiguous
value is refused. The command stops at the first record that does not fit, and --dry-run checks them all. --raw
writes the bytes as they are.

A key gets the partition and the bytes that the topic's producers give it. For a tombstone, the command searches the
whole topic for the key, unless --partitioner or --partition says where it is.

--input json and --input yaml read whole records as klamm consume -o json and -o yaml print them, with their keys,
headers and schemas.`

func produceCommand() Command {
	return Command{Path: "produce", Untimed: true, Args: "TOPIC [VALUE]", Min: 1, Max: 2, Short: "Write records to a topic: one value, or a record for each line of the input",
		Long:     produceLong,
		Example:  "echo '{\"total\": 12}' | klamm produce orders --key c-1 --header source=test",
		Complete: topicNames, Changes: true, Run: produce,
		Flags: func(f *pflag.FlagSet) {
			f.StringP("key", "k", "", "key of the records")
			f.StringP("key-separator", "K", "", "each line is KEY, this text, and the value")
			f.StringArrayP("header", "H", nil, "NAME=VALUE; repeatable")
			f.IntP("partition", "p", -1, "write to this partition (default: by key)")
			f.String("partitioner", "", "murmur2 (Java), crc32 (librdkafka), fnv1a (Sarama), or same with --input (default: the topic's)")
			f.String("input", "lines", "lines, or whole records in json or yaml")
			f.Bool("keep-timestamps", false, "with --input json or yaml: keep the timestamps of the records")
			f.StringP("compression", "z", "none", "none, gzip, snappy, lz4 or zstd")
			alias(f, "compression", "compression-codec")
			f.Bool("raw", false, "write the bytes as they are: without a schema, with a byte order mark and UTF-16, and without warnings")
			f.Bool("tombstone", false, "write a record without a value, which deletes its key from a compacted topic")
			schemaFlags(f)
		}}
}

type produced struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

var codecs = map[string]func() kgo.CompressionCodec{
	"none": kgo.NoCompression, "gzip": kgo.GzipCompression, "snappy": kgo.SnappyCompression, "lz4": kgo.Lz4Compression, "zstd": kgo.ZstdCompression,
}

func produce(in *input) (*result, error) {
	codec := codecs[in.str("compression")]
	if codec == nil {
		return nil, usage("--compression %q: want none, gzip, snappy, lz4 or zstd", in.str("compression"))
	}
	source, err := newRecordSource(in)
	if err != nil {
		return nil, err
	}
	if in.dryRun {
		return previewProduce(in, source)
	}
	if err := source.open(); err != nil {
		return nil, err
	}
	p, err := records.NewProducer(in, in.client, in.args[0], -1, source.composer.Partitioning(),
		kgo.ProducerBatchCompression(codec()),
		kgo.UnknownTopicRetries(-1),                             // a deleted topic may be restored within the timeout
		kgo.AllowIdempotentProduceCancellation(),                // or a request without a response is repeated for ever
		kgo.RecordDeliveryTimeout(max(in.timeout, time.Second))) // the client accepts no shorter one
	if err != nil {
		return nil, err
	}
	out := &outcomes{}
	err = source.each(func(line int, r *kgo.Record) {
		out.sent++
		p.Produce(in, r, func(r *kgo.Record, err error) { out.add(line, r, err) })
	})
	if closeErr := p.Close(in); err == nil {
		err = closeErr
	}
	return out.report(in.args[0], err)
}

// previewProduce checks the topic and reads the input, but writes nothing.
func previewProduce(in *input, source *recordSource) (*result, error) {
	topic, n := in.args[0], 0
	if err := records.CheckWrite(in, in.client, topic, int32(in.num("partition"))); err != nil {
		return nil, err
	}
	if err := source.open(); err != nil {
		return nil, err
	}
	err := source.each(func(int, *kgo.Record) { n++ })
	return done(said(map[string]any{"topic": topic, "records": n}, "Would write %s to %s. Nothing has changed.",
		klammapi.Plural(n, "record"), topic), err)
}

func eachLine(r *lines, send func([]byte) error) error {
	for {
		line, err := r.next()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = send(line)
		}
		if err != nil {
			return err
		}
	}
}

// outcomes collects the results of produced records.
type outcomes struct {
	sent int // by the reading goroutine only
	mu   struct {
		sync.Mutex
		written []produced // the first few
		count   int
		err     error
		line    int // of err
	}
}

const outcomesShown = 10

func (o *outcomes) add(line int, r *kgo.Record, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if err != nil {
		if o.mu.err == nil || line < o.mu.line {
			o.mu.err, o.mu.line = err, line
		}
		return
	}
	if o.mu.count++; o.mu.count <= outcomesShown {
		o.mu.written = append(o.mu.written, produced{r.Topic, r.Partition, r.Offset})
	}
}

func (o *outcomes) report(topic string, err error) (*result, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.mu.err != nil {
		err = o.mu.err
	}
	if err != nil && o.mu.count > 0 {
		if o.mu.count == o.sent { // the input has failed
			err = ops.InPart(err, "wrote %s, then stopped", klammapi.Plural(o.sent, "record"))
		} else {
			err = ops.InPart(err, "%d of %d records were written; the first failure is in line %d", o.mu.count, o.sent, o.mu.line)
		}
	}
	if err != nil {
		return nil, err
	}
	if o.mu.count > outcomesShown {
		return said(map[string]any{"topic": topic, "records": o.mu.count}, "Wrote %s to %s.", klammapi.Plural(o.mu.count, "record"), topic), nil
	}
	r := &result{data: append([]produced{}, o.mu.written...), rows: []struct{}{}}
	for _, w := range o.mu.written {
		r.head = append(r.head, fmt.Sprintf("%s %d at %s", w.Topic, w.Partition, klammapi.Count(w.Offset)))
	}
	return r, nil
}
