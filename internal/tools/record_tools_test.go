package tools_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/compat/kafkatool"
	"klamm/internal/coord/memstore"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/producer"
	"klamm/internal/tools/records"
)

var recordWith = flag.String("record-tools-with", "", "a directory with the jars of Kafka 3.9.1, whose tools then write "+recordedTools)

const recordedTools = "testdata/record-tools-3.9.1.txt"

// The exit code, the output, the written records and the committed offset are compared. Texts of errors are not.
func TestProducersAndConsumersHaveTheEffectsOfKafkasTools(t *testing.T) {
	t.Parallel()
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), map[string]string{
		"listeners": "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": testbroker.PlainUsers,
		"message.max.bytes":                    "3000000",
		"transaction.state.log.num.partitions": "1", "transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1",
	}), memstore.New().Client())
	recorded := recordedToolResults(t)
	var mu sync.Mutex
	for name, c := range recordToolCases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r.FillTopic(t, name, c.values)
			var stdout, stderr testbroker.Buffer
			got := fmt.Sprint("exit ", c.run(t, r, name, &stdout, &stderr))
			if c.values != nil {
				got += fmt.Sprintf(", prints %q, commits %d", stdout.Take(), r.CommittedOffset(t, name))
			} else {
				got += ", writes " + describeRecords(t, r, name)
			}
			mu.Lock()
			defer mu.Unlock()
			want := recorded[name]
			if c.failsOnlyHere {
				want = "exit 1" + strings.TrimPrefix(want, "exit 0")
			}
			if *recordWith != "" {
				recorded[name] = got
			} else if got != want {
				t.Errorf("%s\ngot  %s\nwant %s\n%s", c.command, got, want, stderr.Take())
			}
		})
	}
}

func TestTheConsoleConsumerDoesNotCommitWhatItCouldNotPrint(t *testing.T) {
	t.Parallel()
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), nil), memstore.New().Client())
	r.FillTopic(t, "t", threeValues)
	_, broken := io.Pipe()
	_ = broken.Close()
	code := recordToolCase{command: firstTwo + "--group NAME"}.run(t, r, "t", broken, t.Output())
	if offset := r.CommittedOffset(t, "t"); code != 1 || offset > 0 {
		t.Errorf("exit code %d, committed offset %d", code, offset)
	}
}

func TestToolsWriteEveryRecordThatFitsItsTopic(t *testing.T) {
	t.Parallel()
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), map[string]string{"message.max.bytes": "20000"}), memstore.New().Client())
	r.FillTopic(t, "t", nil)
	lines := recordToolCase{command: producerTool + "--timeout 1000", input: strings.Repeat("a short line\n", 5000)}
	lines.run(t, r, "t", io.Discard, io.Discard)
	toolPrints(t, r, "get-offsets --topic t", "", "t:0:5000\n")

	client, err := ops.Open(t.Context(), []string{r.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for limit, size := range map[string]int{"2000": 1000, "3000000": 2_000_000} {
		toolPrints(t, r, "topics --create --topic "+limit+" --config max.message.bytes="+limit, "", "Created")
		p, err := records.NewProducer(t.Context(), client, limit, -1, kgo.ProducerLinger(time.Second), kgo.ProducerBatchCompression(kgo.NoCompression()))
		if err != nil {
			t.Fatal(err)
		}
		for range 3 {
			p.Produce(t.Context(), &kgo.Record{Value: make([]byte, size)}, func(*kgo.Record, error) {})
		}
		if err := p.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		toolPrints(t, r, "get-offsets --topic "+limit, "", ":0:3\n")
	}
}

func TestALargeRecordWaitsForTheRecordsBeforeIt(t *testing.T) {
	t.Parallel()
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), nil), memstore.New().Client())
	r.FillTopic(t, "t", nil)
	p, err := producer.New(1000, 5000, kgo.SeedBrokers(r.Addr), kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	for i := range int64(10) {
		p.Produce(t.Context(), &kgo.Record{Value: make([]byte, i%2*2000)}, func(r *kgo.Record, err error) {
			if err != nil || r.Offset != i {
				t.Errorf("record %d has the offset %d, error %v", i, r.Offset, err)
			}
		})
	}
	if err := p.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// recordedToolResults returns Kafka's results by case. While recording, it writes them back after the test.
func recordedToolResults(t *testing.T) map[string]string {
	text, err := os.ReadFile(recordedTools)
	if err != nil {
		t.Fatal(err)
	}
	results := map[string]string{}
	for line := range strings.Lines(string(text)) {
		name, result, _ := strings.Cut(strings.TrimSpace(line), ": ")
		results[name] = result
	}
	if *recordWith != "" {
		t.Cleanup(func() {
			var text []byte
			for _, name := range slices.Sorted(maps.Keys(recordToolCases)) {
				text = fmt.Appendf(text, "%s: %s\n", name, results[name])
			}
			if err := os.WriteFile(recordedTools, text, 0o600); err != nil {
				t.Error(err)
			}
		})
	}
	return results
}

// run runs the tool and returns its exit code.
func (c recordToolCase) run(t *testing.T, r *testbroker.Broker, name string, stdout, stderr io.Writer) int {
	file := filepath.Join(t.TempDir(), "file")
	locked := strings.TrimPrefix(regexp.MustCompile(`SASL_PLAINTEXT://[0-9.:]+`).FindString(r.Listeners), "SASL_PLAINTEXT://")
	expand := strings.NewReplacer("NAME", name, "FILE", file, "ADDR", r.Addr, "LOCKED", locked,
		"LOGIN", `org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="secret";`).Replace
	if err := os.WriteFile(file, []byte(expand(c.file)), 0o600); err != nil {
		t.Fatal(err)
	}
	words := strings.Fields(c.command)
	for i := range words {
		words[i] = expand(words[i])
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	exit := make(chan int, 1)
	go func() { exit <- c.execute(ctx, t, words, stdout, stderr) }()
	if c.untilCommit != 0 && testcluster.Poll(t, func() bool { return r.CommittedOffset(t, name) == c.untilCommit }) {
		cancel()
	}
	code := <-exit
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		t.Errorf("%s does not end", c.command)
	}
	return code
}

// execute runs klamm's tool, or Kafka's while recording.
func (c recordToolCase) execute(ctx context.Context, t *testing.T, words []string, stdout, stderr io.Writer) int {
	if *recordWith == "" {
		return kafkatool.Main(ctx, "kafka-"+words[0], words[1:], strings.NewReader(c.input), stdout, stderr)
	}
	words[0] = map[string]string{"console-producer": "kafka.tools.ConsoleProducer", "producer-perf-test": "org.apache.kafka.tools.ProducerPerformance",
		"console-consumer": "org.apache.kafka.tools.consumer.ConsoleConsumer"}[words[0]]
	if c.untilCommit != 0 { // an interrupted JVM would have the exit code of the signal
		ctx, words = t.Context(), append(words, "--timeout-ms", "5000")
	}
	java := exec.CommandContext(ctx, "java", append([]string{"-XX:TieredStopAtLevel=1", "-cp", *recordWith + "/*"}, words...)...)
	java.Stdin, java.Stdout, java.Stderr = strings.NewReader(c.input), stdout, t.Output()
	if err := java.Run(); java.ProcessState == nil {
		t.Error(err)
	}
	return java.ProcessState.ExitCode()
}

// describeRecords returns the records of a topic as text. Long values can be random, so it only numbers them.
func describeRecords(t *testing.T, r *testbroker.Broker, topic string) string {
	cl := r.Client(t, kgo.ConsumeTopics(topic))
	ends, err := kadm.NewClient(cl).ListEndOffsets(t.Context(), topic)
	if err = errors.Join(err, ends.Error()); err != nil {
		t.Fatal(err)
	}
	var records, long []string
	text := func(b []byte) string {
		if b == nil {
			return "null"
		}
		if len(b) < 100 {
			return fmt.Sprintf("%q", b)
		}
		long = append(long, string(b))
		return fmt.Sprintf("value %d of %d bytes", slices.Index(long, string(b)), len(b))
	}
	for int64(len(records)) < ends[topic][0].Offset {
		for record := range cl.PollFetches(t.Context()).RecordsAll() {
			line := text(record.Key) + " " + text(record.Value)
			for _, h := range record.Headers {
				line += fmt.Sprintf(" %q=%s", h.Key, text(h.Value))
			}
			if codec := record.Attrs.CompressionType(); codec != 0 {
				line += fmt.Sprint(" codec ", codec)
			}
			records = append(records, line)
		}
	}
	return "[" + strings.Join(records, ", ") + "]"
}
