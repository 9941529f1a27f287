package kafkatool

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/producer"
)

var producerPerfTool = tool{name: "kafka-producer-perf-test.sh", does: "measure how fast records are written", clientID: "perf-producer-client", waits: true, run: producerPerf, options: []option{
	{name: "num-records", arg: "n", help: "REQUIRED: how many records."}, {name: "payload-delimiter", arg: "text", help: `With --payload-file: the text between records (\n).`},
	{name: "payload-file", arg: "file", help: "Values to choose from."}, {name: "print-metrics", help: noEffect},
	{name: "producer-props", arg: "name=value ...", help: "Properties of the client, such as bootstrap.servers. They override the file."}, {name: "producer.config", arg: "file", help: "Properties of the client."},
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

func producerPerf(c *call) error {
	if err := c.require("topic", "num-records", "throughput"); err != nil {
		return err
	}
	count, err1 := c.number("num-records", 0)
	rate, err2 := c.number("throughput", -1)
	length, err3 := c.numberOfSize("record-size", 100, 32)
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	if count <= 0 {
		return usage("--num-records should be greater than zero")
	}
	nextValue, longest, err := c.payloads(int(length))
	if err != nil {
		return err
	}
	client, err := c.perfClient(longest)
	if err != nil {
		return err
	}
	defer client.Close()
	var times latencies
	begin := c.now()
	windowBegin, written := begin, int64(0)
	for i := range count {
		value := nextValue()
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

// payloads returns the source of the values to write, and the length of the longest. The values are the records of a
// file, or random letters.
func (c *call) payloads(length int) (next func() []byte, longest int, _ error) {
	if file := c.value("payload-file"); file != "" {
		text, err := readFile(file)
		delimiter := strings.NewReplacer(`\t`, "\t", `\n`, "\n", `\\`, `\`).Replace(cmp.Or(c.value("payload-delimiter"), `\n`))
		values := bytes.Split(bytes.TrimSuffix(text, []byte("\n")), []byte(delimiter))
		for _, value := range values {
			longest = max(longest, len(value))
		}
		return func() []byte { return values[rand.IntN(len(values))] }, longest, err
	}
	if length < 0 {
		return nil, 0, usage("--record-size should be greater than or equal to 0")
	}
	// Values must not repeat within a batch, or a test with compression would measure too high a rate.
	const period = 4 * mebibyte
	letters, at := make([]byte, period+length), 0
	for i := range letters {
		letters[i] = byte('A' + rand.IntN(26))
	}
	return func() []byte {
		at = (at + length) % period
		return letters[at : at+length]
	}, length, nil
}

// perfClient returns a connected producer for values up to a length.
func (c *call) perfClient(longest int) (*producer.Producer, error) {
	config, err := c.producerConfig()
	if err != nil {
		return nil, err
	}
	// Every record fits a batch, so that the test does not wait for single records.
	client, err := producer.New(max(config.batchSize, producer.BatchBytes(&kgo.Record{})+longest), config.maxRequest, config.opts...)
	if err != nil {
		return nil, err
	}
	if err := config.awaitBroker(c, client); err != nil {
		client.Close()
		return nil, err
	}
	return client, nil
}

var consumerPerfTool = tool{name: "kafka-consumer-perf-test.sh", does: "measure how fast records are read", clientID: "perf-consumer-client", waits: true, run: consumerPerf, options: []option{
	bootstrapOption, {name: "consumer.config", arg: "file", help: "Properties of the client."}, {name: "date-format", arg: "format", help: noEffect}, {name: "fetch-size", arg: "bytes", property: "max.partition.fetch.bytes", help: "The most bytes per partition and request."},
	{name: "from-latest", help: "Begin with the newest record if the group has no offsets."}, {name: "group", arg: "group", help: "The consumer group."}, {name: "hide-header", help: "Leave the first line out."},
	{name: "messages", arg: "n", help: "REQUIRED: how many records."}, {name: "print-metrics", help: noEffect}, {name: "reporting-interval", arg: "ms", help: noEffect}, {name: "show-detailed-stats", help: noEffect},
	{name: "socket-buffer-size", arg: "bytes", help: noEffect}, {name: "timeout", arg: "ms", help: "Stop when no record comes for this long (10000)."}, {name: "topic", arg: "topic", help: "REQUIRED: the topic."},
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
	began := c.now()
	client, err := c.perfConsumer()
	if err != nil {
		return err
	}
	defer client.Close()
	if err := awaitAnswer(c, client.Ping, time.Duration(silence)*time.Millisecond); permanent(err) {
		return err
	}
	if !c.has("hide-header") {
		c.printf("start.time, end.time, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec\n")
	}
	var records, bytes int64
	var first time.Time
	for records < count {
		ctx, cancel := context.WithTimeout(c, time.Duration(silence)*time.Millisecond)
		fetches := client.PollFetches(ctx)
		expired := ctx.Err() != nil
		cancel()
		if err := c.fetchError(fetches); err != nil {
			return err
		}
		if fetches.NumRecords() == 0 && expired {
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
		fetches.EachPartition(func(p kgo.FetchTopicPartition) { client.MarkCommitRecords(p.Records[max(len(p.Records)-1, 0):]...) })
	}
	ended := c.now()
	if first.IsZero() {
		first = ended
	}
	mb, total, joining := float64(bytes)/mebibyte, ended.Sub(began), first.Sub(began)
	fetching := max(total-joining, time.Millisecond)
	c.printf("%s, %s, %.4f, %.4f, %d, %.4f, %d, %d, %.4f, %.4f\n", perfTime(began), perfTime(ended), mb, mb/total.Seconds(), records, float64(records)/total.Seconds(),
		joining.Milliseconds(), fetching.Milliseconds(), mb/fetching.Seconds(), float64(records)/fetching.Seconds())
	return nil
}

// perfConsumer returns the client of the consumer's test. It never joins the group of the properties file, which may
// belong to an application.
func (c *call) perfConsumer() (*kgo.Client, error) {
	c.props["group.id"] = cmp.Or(c.value("group"), fmt.Sprint("perf-consumer-", rand.IntN(100_000)))
	c.props["auto.offset.reset"] = "earliest"
	if c.has("from-latest") {
		c.props["auto.offset.reset"] = "latest"
	}
	config, err := c.props.consumerConfig()
	if err != nil {
		return nil, err
	}
	return c.newClient(append(config.options(), kgo.ConsumeTopics(c.value("topic")))...)
}

// perfTime formats a time with a colon before the milliseconds. Go has no layout for that.
func perfTime(t time.Time) string {
	return strings.Replace(t.Format("2006-01-02 15:04:05.000"), ".", ":", 1)
}
