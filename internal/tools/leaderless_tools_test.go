package tools_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/coord/memstore"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/cli"
	"klamm/internal/tools/console/timeline"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
)

// leaderless is a cluster whose topic t has one record in each of its two partitions. Broker 2 has the only replica of
// partition 1, and is stopped.
type leaderless struct {
	*testbroker.Broker
	restart func()
	write   func(partition int32, value string, at time.Time)
}

func startLeaderless(t *testing.T) leaderless {
	engine := memstore.New()
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), map[string]string{"controlled.shutdown.enable": "false"}), engine.Client())
	dir := t.TempDir()
	startSecond := func() *testbroker.Broker {
		return testbroker.StartOn(t, testbroker.Config(t, dir, map[string]string{"broker.id": "2", "controlled.shutdown.enable": "false"}), engine.Client())
	}
	second := startSecond()
	awaitTool(t, r, "topics --create --topic t --replica-assignment 1,2", "", "Created")
	c := leaderless{Broker: r, restart: func() {
		startSecond()
		awaitTool(t, r, "get-offsets --topic t", "", "t:1:1")
	}}
	c.write = func(partition int32, value string, at time.Time) {
		cl := r.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: partition, Value: []byte(value), Timestamp: at}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	for p := range int32(2) {
		c.write(p, "old", time.Now().Add(-time.Hour))
	}
	if err := second.Stop(); err != nil {
		t.Fatal(err)
	}
	awaitTool(t, r, "topics --describe --topic t", "", "Leader: none")
	return c
}

func (c leaderless) open(t *testing.T) *ops.Client {
	client, err := ops.Open(t.Context(), []string{c.Addr})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func TestKafkasToolsReportAPartitionWithoutALeader(t *testing.T) {
	t.Parallel()
	c := startLeaderless(t)
	toolPrints(t, c.Broker, "get-offsets --topic t", "", "t:0:1\nSkip getting offsets for topic-partition t-1")
	toolPrints(t, c.Broker, "transactions find-hanging --topic t", "", "Failed to describe the producers")
	toolPrints(t, c.Broker, "log-dirs --describe --broker-list 1,2", "", "do not exist from --broker-list: 2.")
	toolPrints(t, c.Broker, "reassign-partitions --generate --topics-to-move-json-file FILE --broker-list 1,2", `{"topics":[{"topic":"t"}]}`, `"partition":1,"replicas":[1]`)
	toolPrints(t, c.Broker, "delete-records --offset-json-file FILE", `{"partitions":[{"topic":"t","partition":0,"offset":1},{"topic":"t","partition":1,"offset":1}]}`,
		"t-0\tlow_watermark: 1\npartition: t-1\terror")
}

func TestATruncationNeedsTheLeadersOfAllPartitions(t *testing.T) {
	t.Parallel()
	c := startLeaderless(t)
	for _, options := range []string{"--yes", "--yes --before 1m", "--dry-run"} {
		var out strings.Builder
		env := cli.Env{Stdout: &out, Stderr: &out, Now: time.Now, Getenv: func(string) string { return "" }, ConfigDir: t.TempDir()}
		if code := cli.Main(t.Context(), strings.Fields("topic truncate t -b "+c.Addr+" "+options), env, ""); code != 1 || !strings.Contains(out.String(), "nothing was deleted") {
			t.Errorf("%s: exit code %d: %s", options, code, &out)
		}
	}
	toolPrints(t, c.Broker, "get-offsets --topic t --time earliest --partitions 0", "", "t:0:0")
	// A leader can also stop after the confirmation.
	if _, err := c.open(t).TruncateTopic(t.Context(), "t", map[int32]int64{0: 1, 1: 1}); !ops.Partial.Is(err) {
		t.Errorf("the error does not say that records were deleted: %v", err)
	}
}

func TestFollowingATopicSkipsTheOldRecordsOfAPartitionThatReturns(t *testing.T) {
	t.Parallel()
	c := startLeaderless(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var readers sync.WaitGroup
	defer readers.Wait()
	defer cancel()
	client := c.open(t)
	for _, name := range []string{"command line", "console"} {
		for _, r := range []records.Read{{New: true}, {Last: 1}, {Since: time.Now().Add(-time.Minute)}} {
			r.Topic, r.Partition, r.Offset, r.Follow = "t", -1, -1, true
			if name == "console" {
				by := consoleFetcher(client)
				r.Fetcher, r.Meter = by, by.Meter
			}
			var reading atomic.Bool
			readers.Go(func() {
				var last string
				err := records.Consume(ctx, client, r, func(rec *kgo.Record) bool {
					reading.Store(true)
					last = string(rec.Value)
					return rec.Partition == 0
				})
				if err != nil || last != "new" {
					t.Errorf("%s with %+v: the last record is %q, %v", name, r, last, err)
				}
			})
			if !testcluster.Poll(t, func() bool { c.write(0, "probe", time.Now()); return reading.Load() }) {
				t.Fatalf("%s with %+v: partition 0 is not read", name, r)
			}
		}
	}
	c.restart()
	c.write(1, "new", time.Now())
	readers.Wait()
}

func TestATimelinePlacesTheRecordsOfAPartitionThatReturns(t *testing.T) {
	t.Parallel()
	c := startLeaderless(t)
	timelines, now := timeline.NewCounter(c.open(t)), time.Now()
	oldest := func() int64 {
		topic, err := c.open(t).Topic(t.Context(), "t")
		if err != nil {
			t.Fatal(err)
		}
		line, err := timelines.Count(t.Context(), topic, now)
		if err != nil {
			t.Fatal(err)
		}
		return line.Records[0] + line.Records[1]
	}
	if n := oldest(); n != 1 {
		t.Errorf("%d records are an hour old, want 1", n)
	}
	c.restart()
	if !testcluster.Poll(t, func() bool { return oldest() == 2 }) {
		t.Errorf("%d records are an hour old, want 2", oldest())
	}
}
