package kafkatool

import (
	"cmp"
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/wait"
	"klamm/internal/tools/producer"
)

var producerPerfTool = tool{name: "kafka-producer-perf-test.sh", does: "measure how fast records are written", clientID: "perf-producer-client", waits: true,
	lastCounts: true, check: checkProducerPerfOptions, run: producerPerf, options: []option{
		{name: "bootstrap-server", arg: "host:port", property: "bootstrap.servers", help: "One or more brokers."},
		{name: "key-distribution", arg: "kind", help: "none, or with --record-key-range: range or random."},
		{name: "num-records", arg: "n", bits: 64, help: "REQUIRED: how many records."},
		{name: "payload-delimiter", arg: "expression", help: `With --payload-file: the text between records (\n).`},
		{name: "payload-file", arg: "file", help: "Values to choose from."},
		{name: "payload-monotonic", help: "The values are the numbers from 0 on."},
		{name: "print-metrics", help: noEffect},
		{name: "producer-props", newName: "command-property", many: true, arg: "name=value ...",
			help: "Properties of the client, such as bootstrap.servers. They override the file."},
		{name: "producer.config", newName: "command-config", client: true, arg: "file", help: "Properties of the client."},
		{name: "random-seed", arg: "n", bits: 64, help: "The seed of random keys and values (0)."},
		{name: "record-key-range", arg: "n", bits: 32, help: "The keys are the numbers below this one."},
		{name: "record-size", arg: "bytes", bits: 32, help: "Size of each value."},
		{name: "reporting-interval", arg: "ms", bits: 64, help: "The time between two lines (5000)."},
		{name: "throughput", arg: "records/s", help: "REQUIRED: limit; -1 for none."},
		{name: "topic", arg: "topic", help: "REQUIRED: the topic."},
		{name: "transaction-duration-ms", arg: "ms", bits: 64, help: "If above 0, write in transactions that are committed after this time."},
		{name: "transactional-id", arg: "id", help: "Write in transactions with this id, by default of 3000 ms."},
		{name: "warmup-records", arg: "n", bits: 64, help: "Print a second summary without these first records."},
	}}

func checkProducerPerfOptions(a *arguments) error {
	if err := a.require("topic", "num-records", "throughput"); err != nil {
		return err
	}
	switch _, errRate := a.throughput(); {
	case errRate != nil:
		return usage("Cannot parse argument '%s' of option throughput", a.value("throughput"))
	case a.number("num-records", 0) <= 0:
		return usage("--num-records should be greater than zero")
	case a.number("record-size", 0) < 0:
		return usage("--record-size should be greater than or equal to 0")
	case a.count("bootstrap-server", "producer-props", "producer.config") == 0:
		return usage("Either --producer-props or --producer.config must be specified, or --bootstrap-server.")
	case a.number("warmup-records", 0) >= a.number("num-records", 0):
		return usage("--warmup-records must be fewer than --num-records")
	case a.number("reporting-interval", 1) <= 0:
		return usage("--reporting-interval should be greater than zero")
	case !slices.Contains([]string{"none", "range", "random"}, a.keyDistribution()):
		return usage("--key-distribution must be none, range or random")
	case (a.keyDistribution() != "none") != (a.number("record-key-range", 0) > 0):
		return usage("--key-distribution range or random and a --record-key-range above zero need each other")
	}
	return cmp.Or(a.excludes("record-size", "payload-file", "payload-monotonic"), a.excludes("payload-file", "payload-monotonic"))
}

func (a *arguments) keyDistribution() string {
	return strings.ToLower(cmp.Or(a.value("key-distribution"), "none"))
}

// transactionMs returns the duration of a transaction, or 0 for none.
func (a *arguments) transactionMs() int64 {
	if a.has("transactional-id") {
		return a.number("transaction-duration-ms", 3000)
	}
	return a.number("transaction-duration-ms", 0)
}

func (a *arguments) throughput() (float64, error) {
	return strconv.ParseFloat(strings.TrimSpace(a.value("throughput")), 64)
}

const (
	reportEvery = 5 * time.Second // the time between two reports of the tools
	mebibyte    = 1 << 20
)

// tally sums up the records that were acknowledged since a time.
type tally struct {
	since                        time.Time
	records, bytes, sumMs, maxMs int64
}

func (t *tally) add(bytes, ms int64) {
	t.records, t.bytes, t.sumMs, t.maxMs = t.records+1, t.bytes+bytes, t.sumMs+ms, max(t.maxMs, ms)
}

// figures returns the records, the records and mebibytes per second, and the mean and highest latency.
func (t *tally) figures(now time.Time) []any {
	seconds := now.Sub(t.since).Seconds()
	return []any{t.records, float64(t.records) / seconds, float64(t.bytes) / seconds / mebibyte, float64(t.sumMs) / float64(t.records), float64(t.maxMs)}
}

// writeStats collects the outcomes of records. The client calls add for one record at a time.
type writeStats struct {
	*call
	all, window tally
	every       time.Duration   // between two reports; 0 for none
	byLatency   map[int64]int64 // records by milliseconds
	failed      error
}

func (c *call) newWriteStats(every time.Duration) *writeStats {
	begin := tally{since: c.now()}
	return &writeStats{call: c, all: begin, window: begin, every: every, byLatency: map[int64]int64{}}
}

func (s *writeStats) printSummary(records string) {
	s.printf("%d "+records+" sent, %f records/sec (%.2f MB/sec), %.2f ms avg latency, %.2f ms max latency, "+
		"%d ms 50th, %d ms 95th, %d ms 99th, %d ms 99.9th.\n",
		append(s.all.figures(s.now()), s.percentile(.5), s.percentile(.95), s.percentile(.99), s.percentile(.999))...)
}

func (s *writeStats) add(r *kgo.Record, sent time.Time, err error) {
	if err != nil {
		s.failed = cmp.Or(s.failed, err)
		return
	}
	now := s.now()
	ms := now.Sub(sent).Milliseconds()
	s.all.add(int64(len(r.Value)), ms)
	s.window.add(int64(len(r.Value)), ms)
	s.byLatency[ms]++
	if s.every > 0 && now.Sub(s.window.since) >= s.every {
		s.printf("%d records sent, %.1f records/sec (%.2f MB/sec), %.1f ms avg latency, %.1f ms max latency.\n", s.window.figures(now)...)
		s.window = tally{since: now}
	}
}

func (s *writeStats) percentile(share float64) int64 {
	left := int64(share * float64(s.all.records))
	for _, ms := range slices.Sorted(maps.Keys(s.byLatency)) {
		if left -= s.byLatency[ms]; left < 0 {
			return ms
		}
	}
	return s.all.maxMs
}

func producerPerf(c *call) error {
	random := rand.New(rand.NewPCG(uint64(c.number("random-seed", 0)), 0))
	key := c.keys(random)
	value, longest, err := c.payloads(random)
	if err != nil {
		return err
	}
	client, err := c.perfClient(longest + len(c.value("record-key-range")))
	if err != nil {
		return err
	}
	defer client.Close()
	begin := c.now()
	stats := c.newWriteStats(time.Duration(c.number("reporting-interval", reportEvery.Milliseconds())) * time.Millisecond)
	var steady *writeStats // after the warmup
	warmup := c.number("warmup-records", 0)
	if warmup > 0 {
		c.printf("Warmup first %d records. Steady state results will print after the complete test summary.\n", warmup)
	}
	count, transactionMs := c.number("num-records", 0), c.transactionMs()
	rate, _ := c.throughput()
	var opened time.Time // of the transaction, if there is one
	for i := range count {
		sent := c.now()
		if transactionMs > 0 && opened.IsZero() {
			if err := client.BeginTransaction(); err != nil {
				return err
			}
			opened = c.now()
		}
		if warmup > 0 && i == warmup {
			steady = c.newWriteStats(0)
		}
		client.Produce(c, &kgo.Record{Key: key(i), Value: value(i)}, func(r *kgo.Record, err error) {
			stats.add(r, sent, err)
			if warmup > 0 && i >= warmup {
				steady.add(r, sent, err)
			}
		})
		if transactionMs > 0 && (sent.Sub(opened).Milliseconds() >= transactionMs || i == count-1) {
			if err := client.Flush(c); err != nil {
				return err
			}
			if err := client.EndTransaction(c, stats.failed == nil); err != nil || stats.failed != nil {
				return cmp.Or(stats.failed, err)
			}
			opened = time.Time{}
		}
		if rate > 0 && i < count-1 {
			if ahead := time.Duration(float64(i+1)/rate*float64(time.Second)) - c.now().Sub(begin); ahead > 0 && !wait.Sleep(c, ahead) {
				return c.Err()
			}
		}
	}
	if err := client.Flush(c); err != nil {
		return err
	}
	if stats.failed != nil {
		return errors.New(exception(stats.failed, ""))
	}
	stats.printSummary("records")
	if steady != nil {
		steady.printSummary("steady state records")
	}
	return nil
}

// keys returns the source of the keys to write.
func (a *arguments) keys(random *rand.Rand) func(number int64) []byte {
	switch limit := a.number("record-key-range", 0); a.keyDistribution() {
	case "range":
		return func(n int64) []byte { return strconv.AppendInt(nil, n%limit, 10) }
	case "random":
		return func(int64) []byte { return strconv.AppendInt(nil, random.Int64N(limit), 10) }
	}
	return func(int64) []byte { return nil }
}

// payloads returns the source of the values to write, and the length of the longest.
func (c *call) payloads(random *rand.Rand) (value func(number int64) []byte, longest int, _ error) {
	if c.has("payload-monotonic") {
		return func(n int64) []byte { return strconv.AppendInt(nil, n, 10) }, len(c.value("num-records")), nil
	}
	if c.has("payload-file") {
		values, err := c.payloadFile()
		for _, value := range values {
			longest = max(longest, len(value))
		}
		return func(int64) []byte { return values[random.IntN(len(values))] }, longest, err
	}
	// Values must not repeat within a batch, or a test with compression would measure too high a rate.
	const period = 4 * mebibyte
	length := int(c.number("record-size", 100))
	letters, at := make([]byte, period+length), 0
	for i := range letters {
		letters[i] = byte('A' + random.IntN(26))
	}
	return func(int64) []byte {
		at = (at + length) % period
		return letters[at : at+length]
	}, length, nil
}

// payloadFile returns the values of --payload-file. They are records, so their bytes stay as they are.
func (c *call) payloadFile() (values [][]byte, _ error) {
	path, delimiter := c.value("payload-file"), cmp.Or(c.value("payload-delimiter"), `\n`)
	c.printf("Reading payloads from: %s\n", absolute(path))
	data, err := os.ReadFile(path)
	if err != nil || len(data) == 0 {
		return nil, &failure{message: "File does not exist or empty file provided.", cause: err}
	}
	c.warnAboutEncoding(path, data)
	between, err := regexp.Compile(delimiter)
	if err != nil || len(delimiter) == 1 { // Kafka's tool would take | or . for an expression
		between = regexp.MustCompile(regexp.QuoteMeta(strings.ToValidUTF8(delimiter, "?")))
	}
	for _, value := range withoutEmptyEnd(between.Split(string(data), -1)) {
		values = append(values, []byte(value))
	}
	c.printf("Number of messages read: %d\n", len(values))
	return values, nil
}

// perfClient returns a connected producer for values up to a length.
func (c *call) perfClient(longest int) (*kgo.Client, error) {
	var id string
	if c.transactionMs() > 0 {
		id = cmp.Or(c.value("transactional-id"), "performance-producer-default-transactional-id")
	}
	config, err := c.producerConfig(id)
	if err != nil {
		return nil, err
	}
	// Every record fits a batch, so that the test does not wait for single records.
	client, err := producer.NewClient(min(max(config.batchSize, producer.BatchBytes(&kgo.Record{})+longest), config.maxRequest), config.opts...)
	if err != nil {
		return nil, err
	}
	if err := config.awaitBroker(c, client.Ping); err != nil {
		client.Close()
		return nil, err
	}
	return client, nil
}
