package kafkatool

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/clientprops"
)

var producerPerfTool = tool{name: "kafka-producer-perf-test.sh", does: "measure how fast records are written", local: true, waits: true, run: producerPerf, options: []option{
	{name: "num-records", arg: "n", help: "REQUIRED: how many records."}, {name: "payload-delimiter", arg: "text", help: `With --payload-file: what parts records (\n).`},
	{name: "payload-file", arg: "file", help: "Values to choose from."}, {name: "print-metrics", help: "Accepted."},
	{name: "producer-props", arg: "name=value ...", help: "bootstrap.servers, acks, compression.type, linger.ms, batch.size."}, {name: "producer.config", arg: "file", help: "Properties of the client."},
	{name: "record-size", arg: "bytes", help: "Size of each value."}, {name: "throughput", arg: "records/s", help: "REQUIRED: limit; -1 for none."}, {name: "topic", arg: "topic", help: "REQUIRED: the topic."},
}}

// reportEvery is the time between two reports of the tools.
const reportEvery = 5 * time.Second

// latencies collects the times that records took, in milliseconds.
type latencies struct {
	sync.Mutex
	all, window []int
	failed      error
}

func (l *latencies) add(ms int, err error) {
	l.Lock()
	defer l.Unlock()
	if err != nil {
		if l.failed == nil {
			l.failed = err
		}
		return
	}
	l.all, l.window = append(l.all, ms), append(l.window, ms)
}

func sumMax(ms []int) (sum, top int) {
	for _, v := range ms {
		sum, top = sum+v, max(top, v)
	}
	return sum, top
}

const mebibyte = 1 << 20

// producerProps are the NAME=VALUE words behind --producer-props, which takes many.
func (c *call) producerProps() map[string]string {
	props := map[string]string{}
	for _, text := range slices.Concat(c.all("producer-props"), c.words) {
		if key, value, ok := strings.Cut(text, "="); ok {
			props[key] = value
		}
	}
	return props
}

func producerPerf(c *call) error {
	if err := c.require("topic", "num-records", "throughput"); err != nil {
		return err
	}
	count, err1 := c.number("num-records", 0)
	rate, err2 := c.number("throughput", -1)
	length, err3 := c.number("record-size", 100)
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	values, err := c.payloads(int(length))
	if err != nil {
		return err
	}
	client, err := c.perfClient(c.producerProps())
	if err != nil {
		return err
	}
	defer client.Close()
	var times latencies
	begin := c.now()
	windowBegin, written := begin, int64(0)
	for i := range count {
		value := values[rand.IntN(len(values))]
		sent := c.now()
		client.Produce(c, &kgo.Record{Value: value}, func(_ *kgo.Record, err error) { times.add(int(c.now().Sub(sent).Milliseconds()), err) })
		written += int64(len(value))
		if rate > 0 {
			if ahead := time.Duration(i+1)*time.Second/time.Duration(rate) - c.now().Sub(begin); ahead > 0 {
				time.Sleep(ahead)
			}
		}
		if now := c.now(); now.Sub(windowBegin) >= reportEvery {
			times.Lock()
			n, taken := len(times.window), now.Sub(windowBegin).Seconds()
			sum, top := sumMax(times.window)
			times.window = times.window[:0]
			times.Unlock()
			c.printf("%d records sent, %.1f records/sec (%.2f MB/sec), %.1f ms avg latency, %.1f ms max latency.\n",
				n, float64(n)/taken, float64(n)*float64(length)/taken/mebibyte, float64(sum)/float64(max(n, 1)), float64(top))
			windowBegin = now
		}
	}
	if err := client.Flush(c); err != nil {
		return err
	}
	times.Lock()
	defer times.Unlock()
	if times.failed != nil {
		return errors.New(exception(times.failed, ""))
	}
	taken := c.now().Sub(begin).Seconds()
	sum, top := sumMax(times.all)
	slices.Sort(times.all)
	at := func(p float64) int { return times.all[min(int(p*float64(len(times.all))), len(times.all)-1)] }
	c.printf("%d records sent, %f records/sec (%.2f MB/sec), %.2f ms avg latency, %.2f ms max latency, %d ms 50th, %d ms 95th, %d ms 99th, %d ms 99.9th.\n",
		len(times.all), float64(len(times.all))/taken, float64(written)/taken/mebibyte, float64(sum)/float64(len(times.all)), float64(top), at(.5), at(.95), at(.99), at(.999))
	return nil
}

// payloads returns the values to write: random letters, or the records of a file.
func (c *call) payloads(length int) ([][]byte, error) {
	if file := c.value("payload-file"); file != "" {
		text, err := readFile(file)
		if err != nil {
			return nil, err
		}
		parts := bytes.Split(bytes.TrimSuffix(text, []byte("\n")), []byte(unescape(or(c.value("payload-delimiter"), `\n`))))
		return parts, nil
	}
	if length < 0 {
		return nil, usage("--record-size should be greater than or equal to 0")
	}
	value := make([]byte, length)
	for i := range value {
		value[i] = byte('A' + rand.IntN(26))
	}
	return [][]byte{value}, nil
}

func (c *call) perfClient(props map[string]string) (*kgo.Client, error) {
	if props["bootstrap.servers"] == "" {
		return nil, says("No bootstrap.servers in --producer-props")
	}
	security, err := clientprops.Options(c.value("producer.config"))
	if err != nil {
		return nil, err
	}
	c.clientOpts = append(security, kgo.SeedBrokers(strings.Split(props["bootstrap.servers"], ",")...), kgo.DisableClientMetrics())
	opts, err := producerOptions(c, props)
	if err != nil {
		return nil, err
	}
	codecs := map[string]kgo.CompressionCodec{"gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}
	if codec, ok := codecs[props["compression.type"]]; ok {
		opts = append(opts, kgo.ProducerBatchCompression(codec))
	}
	if ms, err := strconv.Atoi(props["linger.ms"]); err == nil {
		opts = append(opts, kgo.ProducerLinger(time.Duration(ms)*time.Millisecond))
	}
	if n, err := strconv.ParseInt(props["batch.size"], 10, 32); err == nil && n >= 1024 {
		opts = append(opts, kgo.ProducerBatchMaxBytes(int32(n)))
	}
	return kgo.NewClient(opts...)
}

var consumerPerfTool = tool{name: "kafka-consumer-perf-test.sh", does: "measure how fast records are read", waits: true, run: consumerPerf, options: []option{
	bootstrapOption, {name: "consumer.config", arg: "file", help: "Properties of the client."}, {name: "date-format", arg: "format", help: "Accepted."}, {name: "fetch-size", arg: "bytes", help: "Accepted."},
	{name: "from-latest", help: "Begin with the newest record if the group has no offsets."}, {name: "group", arg: "group", help: "The consumer group."}, {name: "hide-header", help: "Leave the first line out."},
	{name: "messages", arg: "n", help: "REQUIRED: how many records."}, {name: "print-metrics", help: "Accepted."}, {name: "reporting-interval", arg: "ms", help: "Accepted."}, {name: "show-detailed-stats", help: "Accepted."},
	{name: "socket-buffer-size", arg: "bytes", help: "Accepted."}, {name: "timeout", arg: "ms", help: "Stop when no record comes for this long (10000)."}, {name: "topic", arg: "topic", help: "REQUIRED: the topic."},
}}

func consumerPerf(c *call) error {
	if err := c.require("topic", "messages"); err != nil {
		return err
	}
	count, err1 := c.number("messages", 0)
	silence, err2 := c.number("timeout", 10_000)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	start := kgo.NewOffset().AtStart()
	if c.has("from-latest") {
		start = kgo.NewOffset().AtEnd()
	}
	began := c.now()
	client, err := kgo.NewClient(append(slices.Clone(c.clientOpts), kgo.ConsumeTopics(c.value("topic")), kgo.ConsumeResetOffset(start),
		kgo.ConsumerGroup(or(c.value("group"), fmt.Sprintf("perf-consumer-%d", rand.IntN(100_000)))))...)
	if err != nil {
		return err
	}
	defer client.Close()
	if !c.has("hide-header") {
		c.printf("start.time, end.time, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec\n")
	}
	var records, bytes int64
	var first time.Time
	for records < count {
		ctx, cancel := context.WithTimeout(c, time.Duration(silence)*time.Millisecond)
		fetches := client.PollFetches(ctx)
		cancel()
		if fetches.NumRecords() == 0 && ctx.Err() != nil {
			c.printf("WARNING: Exiting before consuming the expected number of messages: timeout (%d ms) exceeded. You can use the --timeout option to increase the timeout.\n", silence)
			break
		}
		if first.IsZero() {
			first = c.now()
		}
		fetches.EachRecord(func(r *kgo.Record) {
			records++
			bytes += int64(len(r.Key) + len(r.Value))
		})
	}
	ended := c.now()
	if first.IsZero() {
		first = ended
	}
	const layout = "2006-01-02 15:04:05:000"
	mb, total, joining := float64(bytes)/mebibyte, ended.Sub(began), first.Sub(began)
	fetching := max(total-joining, time.Millisecond)
	c.printf("%s, %s, %.4f, %.4f, %d, %.4f, %d, %d, %.4f, %.4f\n", began.Format(layout), ended.Format(layout), mb, mb/total.Seconds(), records, float64(records)/total.Seconds(),
		joining.Milliseconds(), fetching.Milliseconds(), mb/fetching.Seconds(), float64(records)/fetching.Seconds())
	return nil
}
