package kafkatool

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/javatime"
)

var consumerPerfTool = tool{name: "kafka-consumer-perf-test.sh", does: "measure how fast records are read", clientID: "perf-consumer-client", waits: true,
	check: checkConsumerPerfOptions, run: consumerPerf, options: []option{
		bootstrapOption,
		{name: "broker-list", arg: "host:port", help: "The old name of --bootstrap-server."},
		{name: "consumer.config", newName: "command-config", client: true, arg: "file", help: "Properties of the client."},
		{name: "command-property", arg: "name=value", many: true, help: "A property of the client. It overrides the file."},
		{name: "date-format", arg: "pattern", help: "The form of times (" + perfDateFormat + ")."},
		{name: "fetch-size", arg: "bytes", bits: 32, property: "max.partition.fetch.bytes", help: "The most bytes per partition and request."},
		{name: "from-latest", help: "Begin with the newest record if the group has no offsets."},
		{name: "group", arg: "group", help: "The consumer group."},
		{name: "hide-header", help: "Leave the first line out."},
		{name: "include", arg: "expression", help: "Instead of --topic: topics, as a regular expression."},
		{name: "messages", newName: "num-records", arg: "n", bits: 64, help: "REQUIRED: how many records."},
		{name: "num-fetch-threads", arg: "n", bits: 32, help: noEffect},
		{name: "print-metrics", help: noEffect},
		{name: "reporting-interval", arg: "ms", bits: 64, help: "With --show-detailed-stats: the time between two lines (5000)."},
		{name: "show-detailed-stats", help: "Print a line for each interval, instead of one at the end."},
		{name: "socket-buffer-size", arg: "bytes", bits: 32, help: noEffect},
		{name: "threads", arg: "n", bits: 32, help: noEffect},
		{name: "timeout", arg: "ms", bits: 64, optional: true, help: "Stop when no record comes for this long (10000)."},
		{name: "topic", arg: "topic", help: "REQUIRED: the topic."},
	}}

const perfDateFormat = "yyyy-MM-dd HH:mm:ss:SSS"

func checkConsumerPerfOptions(a *arguments) error {
	if _, err := javatime.Format(time.Time{}, a.value("date-format")); err != nil {
		return says("--date-format: %v", err)
	}
	if a.number("reporting-interval", 1) <= 0 {
		return says("Reporting interval must be greater than 0.")
	}
	if a.has("include") {
		return cmp.Or(a.excludes("include", "topic"), a.require("messages"))
	}
	return a.require("topic", "messages")
}

// progress is how much was read up to a time.
type progress struct {
	at             time.Time
	records, bytes int64
	joining        time.Duration // the time until the first records
}

func consumerPerf(c *call) error {
	if c.count("threads", "num-fetch-threads") > 0 {
		c.printf("WARNING: option [threads] and [num-fetch-threads] have been deprecated and will be ignored by the test\n")
	}
	count, detailed := c.number("messages", 0), c.has("show-detailed-stats")
	silence := time.Duration(min(c.number("timeout", 10_000), math.MaxInt32)) * time.Millisecond
	began := progress{at: c.now()}
	client, err := c.perfConsumer()
	if err != nil {
		return err
	}
	defer client.Close()
	if err := awaitAnswer(c, client.Ping, silence); permanent(err) {
		return err
	}
	if first := "start.time, end.time"; !c.has("hide-header") {
		if detailed {
			first = "time, threadId"
		}
		c.printf("%s, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec\n", first)
	}
	now, reported := began, began
	for now.records < count {
		ctx, cancel := context.WithTimeout(c, silence)
		fetches := client.PollRecords(ctx, 500) // Java's max.poll.records
		expired := ctx.Err() != nil
		cancel()
		if err := c.fetchError(client, fetches); err != nil {
			return err
		}
		if now.at = c.now(); now.records == 0 {
			now.joining = now.at.Sub(began.at)
		}
		if fetches.NumRecords() == 0 && expired {
			c.printf("WARNING: Exiting before consuming the expected number of messages: timeout (%d ms) exceeded. You can use the --timeout option to increase the timeout.\n", silence.Milliseconds())
			break
		}
		fetches.EachRecord(func(r *kgo.Record) {
			now.records++
			now.bytes += int64(len(r.Key) + len(r.Value))
		})
		fetches.EachPartition(func(p kgo.FetchTopicPartition) { client.MarkCommitRecords(p.Records[max(len(p.Records)-1, 0):]...) })
		if detailed && now.at.Sub(reported.at).Milliseconds() >= c.number("reporting-interval", reportEvery.Milliseconds()) {
			c.printf("%s, 0, %s\n", c.perfTime(now.at), now.since(reported))
			reported = now
		}
	}
	if !detailed {
		c.printf("%s, %s, %s\n", c.perfTime(began.at), c.perfTime(now.at), now.since(began))
	}
	return nil
}

// since returns the columns with the totals, and with the rates since an earlier time.
func (p progress) since(earlier progress) string {
	total, joining := max(p.at.Sub(earlier.at), time.Millisecond), p.joining-earlier.joining
	fetching := max(total-joining, time.Millisecond)
	mb, records := float64(p.bytes-earlier.bytes)/mebibyte, float64(p.records-earlier.records)
	return fmt.Sprintf("%.4f, %.4f, %d, %.4f, %d, %d, %.4f, %.4f", float64(p.bytes)/mebibyte, mb/total.Seconds(), p.records, records/total.Seconds(),
		joining.Milliseconds(), fetching.Milliseconds(), mb/fetching.Seconds(), records/fetching.Seconds())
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
	topics, err := c.subscription()
	if err != nil {
		return nil, err
	}
	return c.newClient(append(config.options(), topics...)...)
}

func (a *arguments) perfTime(t time.Time) string {
	text, _ := javatime.Format(t, cmp.Or(a.value("date-format"), perfDateFormat)) // checked with the options
	return text
}
