package cli

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"
	"sigs.k8s.io/yaml"

	"klamm/internal/base/shell"
	"klamm/internal/tools/ops"
)

func messageCommands() []Command {
	return []Command{
		{Path: "produce", Untimed: true, Args: "TOPIC [VALUE]", Min: 1, Max: 2, Short: "Write records to a topic: one value, or a record for each line of the input",
			Example: "echo '{\"total\": 12}' | klamm produce orders --key c-1 --header source=test", Complete: topicNames, Changes: true, Run: produce,
			Flags: func(f *pflag.FlagSet) {
				f.StringP("key", "k", "", "key of the records")
				f.StringP("key-separator", "K", "", "each line is KEY, this text, and the value")
				f.StringArrayP("header", "H", nil, "NAME=VALUE; repeatable")
				f.IntP("partition", "p", -1, "write to this partition (default: by key)")
				f.StringP("compression", "z", "none", "none, gzip, snappy, lz4 or zstd")
				f.Bool("raw", false, "keep a byte order mark and UTF-16 in the input, and do not warn about its encoding")
				f.Bool("tombstone", false, "write a record without a value, which deletes its key from a compacted topic")
			}},
		{Path: "consume", Untimed: true, Args: "TOPIC", Min: 1, Max: 1, Short: "Read records from a topic: all present ones, the newest, or new ones",
			Long: `--format takes kcat's letters: %t topic, %p partition, %o offset, %k key, %s value, %h headers, %T time in milliseconds,
%K and %S length of key and value, \n newline. --filter is an expression over key, value, headers, partition, offset, time and the fields of
a JSON value.`,
			Example:  "klamm consume orders --last 10\nklamm consume orders --since 13:00 --filter 'total > 100' -o json\nklamm consume orders --follow",
			Complete: topicNames, Single: true, Run: consume,
			Flags: func(f *pflag.FlagSet) {
				f.IntP("last", "n", 0, "the newest N records of the topic, by time")
				f.String("since", "", "records from this time on: 13:00, yesterday, 2h")
				f.Int64("offset", -1, "from this offset in each partition")
				f.IntP("partition", "p", -1, "only this partition")
				f.BoolP("follow", "f", false, "continue with new records until Ctrl-C; without other options only new ones")
				f.Int("limit", 0, "stop after this many records")
				f.String("filter", "", "only records for which this expression is true")
				f.String("format", "", "text for each record")
				f.String("registry", "", "show Avro and Protobuf as JSON, with the schema registry at this URL")
				f.Bool("committed", false, "leave out records of open and aborted transactions")
			}},
	}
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
	var headers []kgo.RecordHeader
	for _, h := range in.list("header") {
		name, value, ok := strings.Cut(h, "=")
		if !ok {
			return nil, usage("--header %q: want NAME=VALUE", h)
		}
		headers = append(headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	if in.dryRun {
		return previewProduce(in, headers)
	}
	p, err := in.client.Producer(in, in.args[0], int32(in.num("partition")), kgo.ProducerBatchCompression(codec()),
		kgo.RecordDeliveryTimeout(max(in.timeout, time.Second))) // the client accepts no shorter one
	if err != nil {
		return nil, err
	}
	out := &outcomes{}
	err = eachRecord(in, headers, func(r *kgo.Record) {
		out.sent++
		line := out.sent
		p.Produce(in, r, func(r *kgo.Record, err error) { out.add(line, r, err) })
	})
	if closeErr := p.Close(in); err == nil {
		err = closeErr
	}
	return out.report(in.args[0], err)
}

// previewProduce checks the topic and reads the input, but writes nothing.
func previewProduce(in *input, headers []kgo.RecordHeader) (*result, error) {
	topic, n := in.args[0], 0
	if err := in.client.CheckWrite(in, topic, int32(in.num("partition"))); err != nil {
		return nil, err
	}
	err := eachRecord(in, headers, func(*kgo.Record) { n++ })
	return done(said(map[string]any{"topic": topic, "records": n}, "Would write %s to %s. Nothing has changed.", ops.Plural(n, "record"), topic), err)
}

// eachRecord calls use with the record of the arguments, or with a record for each line of the input.
func eachRecord(in *input, headers []kgo.RecordHeader, use func(*kgo.Record)) error {
	number := 0
	send := func(line []byte) error {
		number++
		r := &kgo.Record{Headers: headers, Partition: int32(in.num("partition")), Value: line}
		if in.flags.Changed("key") {
			r.Key = []byte(in.str("key"))
		}
		if sep := in.str("key-separator"); sep != "" {
			if len(line) == 0 && len(in.args) == 1 && !in.on("tombstone") { // such as the last line of a file
				return nil
			}
			key, value, ok := bytes.Cut(line, []byte(sep))
			if !ok {
				return usage("line %d has no %q between key and value", number, sep)
			}
			r.Key, r.Value = key, value
		}
		if in.on("tombstone") {
			r.Value = nil
		}
		use(r)
		return nil
	}
	switch {
	case len(in.args) > 1:
		return send([]byte(in.args[1]))
	case in.on("tombstone"):
		return send(nil)
	case in.Interactive:
		in.note("Each line is a record. End with Ctrl-D.")
	}
	if in.on("raw") {
		return eachLine(in.reader, send)
	}
	return in.reader.records(in.note, send)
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
			err = ops.InPart(err, "wrote %s, then stopped", ops.Plural(o.sent, "record"))
		} else {
			err = ops.InPart(err, "%d of %d records were written; the first failure is in line %d", o.mu.count, o.sent, o.mu.line)
		}
	}
	if err != nil {
		return nil, err
	}
	if o.mu.count > outcomesShown {
		return said(map[string]any{"topic": topic, "records": o.mu.count}, "Wrote %s to %s.", ops.Plural(o.mu.count, "record"), topic), nil
	}
	r := &result{data: append([]produced{}, o.mu.written...), rows: []struct{}{}}
	for _, w := range o.mu.written {
		r.head = append(r.head, fmt.Sprintf("%s %d at %s", w.Topic, w.Partition, ops.Count(w.Offset)))
	}
	return r, nil
}

func consume(in *input) (*result, error) {
	read := ops.Read{Topic: in.args[0], Partition: int32(in.num("partition")), Last: in.num("last"), Offset: must(in.flags.GetInt64("offset")),
		Follow: in.on("follow"), Committed: in.on("committed")}
	if since := in.str("since"); since != "" {
		when, err := parseTime(since, in.Now())
		if err != nil {
			return nil, err
		}
		read.Since = when
	}
	read.New = read.Follow && read.Last == 0 && read.Since.IsZero() && read.Offset < 0
	skipped := 0
	read.Skipped = func(int32) { skipped++ }
	keep, err := filter(in.str("filter"))
	if err != nil {
		return nil, err
	}
	decoder, err := newDecoder(in)
	if err != nil {
		return nil, err
	}
	out := bufio.NewWriterSize(in.Stdout, 64<<10)
	write, err := recordWriter(in, out)
	if err != nil {
		return nil, err
	}
	limit, looked, shown := in.num("limit"), 0, 0
	err = in.client.Consume(in, read, func(r *ops.Record) bool {
		looked++
		if decoder.decode(r); !keep(r) {
			return true
		}
		write(r)
		shown++
		if read.Follow || in.Terminal {
			if out.Flush() != nil {
				return false
			}
		}
		return limit == 0 || shown < limit
	})
	if flushErr := out.Flush(); err == nil {
		err = cmp.Or(flushErr, decoder.err())
	}
	if err == nil && skipped > 0 {
		err = &ops.Error{Kind: ops.Partial, Text: fmt.Sprintf("could not read %s of %s: no leader answers", ops.Plural(skipped, "partition"), read.Topic),
			Next: "See the leaders: " + shell.Command("klamm partition list", read.Topic)}
	}
	if err == nil && in.Terminal && shown == 0 {
		if looked > 0 {
			in.note("No record of %s matches, of %s.", in.args[0], ops.Plural(looked, "record"))
		} else {
			in.note("%s has no such records. Wait for new ones with --follow.", in.args[0])
		}
	}
	return nil, err
}

// jsonRecord is a record in JSON output. JSON values are included as JSON.
type jsonRecord struct {
	Topic     string            `json:"topic"`
	Partition int32             `json:"partition"`
	Offset    int64             `json:"offset"`
	Time      time.Time         `json:"time"`
	Key       any               `json:"key"`
	Value     any               `json:"value"`
	Headers   map[string]string `json:"headers,omitempty"`
}

// payload returns bytes as JSON if they are valid JSON, as text if they are valid UTF-8, and otherwise as {"base64":
// ...}.
func payload(b []byte) any {
	switch {
	case b == nil:
		return nil
	case json.Valid(b):
		return json.RawMessage(b)
	case utf8.Valid(b):
		return string(b)
	}
	return map[string][]byte{"base64": b}
}

func recordWriter(in *input, w io.Writer) (func(*ops.Record), error) {
	if format := in.str("format"); format != "" {
		f, err := kgo.NewRecordFormatter(kcatFormat(format))
		if err != nil {
			return nil, usage("--format %q: %v", format, err)
		}
		var buf []byte
		return func(r *ops.Record) {
			buf = f.AppendRecord(buf[:0], r)
			_, _ = w.Write(buf) // the writer keeps its error
		}, nil
	}
	if in.output == "json" || in.output == "yaml" {
		enc := json.NewEncoder(w)
		enc.SetEscapeHTML(false)
		encode := enc.Encode
		if in.output == "yaml" {
			encode = func(v any) error {
				text, err := yaml.Marshal(v)
				if err != nil { // a value is JSON that YAML cannot hold, and JSON itself is a document of YAML
					text, _ = json.Marshal(v)
				}
				_, err = fmt.Fprintf(w, "---\n%s\n", bytes.TrimSuffix(text, []byte("\n")))
				return err
			}
		}
		return func(r *ops.Record) {
			out := jsonRecord{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Time: r.Timestamp.UTC(), Key: payload(r.Key), Value: payload(r.Value)}
			for _, h := range r.Headers {
				if out.Headers == nil {
					out.Headers = map[string]string{}
				}
				out.Headers[h.Key] = string(h.Value)
			}
			_ = encode(out) // the writer keeps its error
		}, nil
	}
	if !in.Terminal && in.output == "table" {
		// Programs need the unchanged values.
		return func(r *ops.Record) {
			_, _ = w.Write(r.Value) // the writer keeps its error
			_, _ = w.Write([]byte{'\n'})
		}, nil
	}
	return func(r *ops.Record) {
		line := fmt.Sprintf("%s  %d %s  ", r.Timestamp.Local().Format("15:04:05.000"), r.Partition, ops.Count(r.Offset))
		if len(r.Key) > 0 {
			line += shell.Clean(string(r.Key)) + "  "
		}
		if r.Value == nil {
			line += "(no value)"
		} else {
			line += shell.Clean(string(r.Value))
		}
		fmt.Fprintln(w, line)
	}, nil
}

// kcatFormat converts kcat's letters to those of the client library: %s becomes %v, %T becomes %d.
func kcatFormat(format string) string {
	letters := map[byte]string{'t': "%t", 'p': "%p", 'o': "%o", 'k': "%k", 's': "%v", 'v': "%v", 'K': "%K", 'S': "%V", 'T': "%d", 'h': "%h{%k=%v,}", '%': "%%"}
	var out strings.Builder
	for i := 0; i < len(format); i++ {
		if format[i] == '%' && i+1 < len(format) && letters[format[i+1]] != "" {
			i++
			out.WriteString(letters[format[i]])
			continue
		}
		out.WriteByte(format[i])
	}
	return out.String()
}

// filter returns the condition of --filter. Without one it accepts all records.
func filter(text string) (func(*ops.Record) bool, error) {
	if text == "" {
		return func(*ops.Record) bool { return true }, nil
	}
	return ops.Filter(text)
}
