//go:build interop

package interop

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
)

// rackReaders are consumers that run until the test ends, in the rack of the second broker.
func rackReaders(c *trio, topic, rack string) map[string]*lines {
	c.t.Helper()
	java := func(variable, class, isolation string) []string {
		return append(append([]string{"java"}, testcluster.JavaOptions(testcluster.Installed(c.t, variable))...), "-Xmx256M", class, "--bootstrap-server", strings.Join(c.addresses(), ","),
			"--topic", topic, "--partition", "0", "--offset", "earliest", "--isolation-level", isolation, "--consumer-property", "client.rack="+rack, "--consumer-property", "metadata.max.age.ms=300000")
	}
	readers := map[string]*lines{}
	for name, args := range map[string][]string{
		"Java 3.9.1, committed": java("KAFKA_JARS_3_9_1", "org.apache.kafka.tools.consumer.ConsoleConsumer", "read_committed"),
		"Java 2.4.1":            java("KAFKA_JARS_2_4_1", "kafka.tools.ConsoleConsumer", "read_uncommitted"),
		"librdkafka":            {testcluster.Installed(c.t, "INTEROP_PYTHON"), "testdata/racks_confluent.py", strings.Join(c.addresses(), ","), topic, rack},
	} {
		cmd := exec.CommandContext(c.t.Context(), args[0], args[1:]...)
		cmd.Env = testcluster.Env()
		out, err := cmd.StdoutPipe()
		if err != nil {
			c.t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			c.t.Fatal(err)
		}
		got := &lines{}
		readers[name] = got
		done := make(chan struct{})
		go func() { defer close(done); got.read(out, nil); _ = cmd.Wait() }()
		c.t.Cleanup(func() { _ = cmd.Process.Kill(); <-done })
	}
	got := &lines{}
	readers["franz-go"] = got
	cl := c.client(kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.Rack(rack), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	go func() {
		for {
			fetches := cl.PollFetches(c.t.Context())
			if fetches.IsClientClosed() || c.t.Context().Err() != nil {
				return
			}
			fetches.EachRecord(func(r *kgo.Record) { got.add(string(r.Value)) })
		}
	}()
	return readers
}

// bytesOut returns the number of bytes of a topic that a broker has sent to consumers.
func bytesOut(b *broker, topic string) float64 {
	b.t.Helper()
	_, metrics := b.Get("/metrics")
	for line := range strings.Lines(metrics) {
		if strings.HasPrefix(line, "kafka_server_brokertopicmetrics_bytesout") && strings.Contains(line, `topic="`+topic+`"`) {
			n, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
			if err != nil {
				b.t.Fatal(err)
			}
			return n
		}
	}
	return 0
}

// Consumers of four clients read from the replica in their rack, and from the leader when that replica is gone.
func TestConsumersReadFromTheReplicaInTheirRack(t *testing.T) {
	t.Parallel()
	c := newTrio(t, "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector")
	for i, b := range c.brokers {
		b.Set(fmt.Sprint("broker.rack=rack-", i+1))
	}
	c.start(0, 1, 2)
	const topic = "near"
	c.brokers[0].topics("--create", "--topic", topic, "--replica-assignment", strings.Repeat(",1:2:3", trioPartitions)[1:]).ok(t)
	c.awaitInSync(topic)
	readers := rackReaders(c, topic, "rack-2")
	producer := c.client(kgo.DefaultProduceTopic(topic))
	sent := 0
	noise := rand.New(rand.NewPCG(1, 2))
	produce := func(n int) {
		t.Helper()
		var records []*kgo.Record
		for range n {
			var random strings.Builder // so that it cannot be compressed
			for range 1000 {
				random.WriteByte(byte('a' + noise.IntN(26)))
			}
			records = append(records, &kgo.Record{Value: fmt.Appendf(nil, "%d %s", sent, random.String())})
			sent++
		}
		if err := producer.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	everybodyReads := func() {
		t.Helper()
		testcluster.Await(t, "everybody has read everything", func() (bool, string) {
			whole, state := true, ""
			for name, got := range readers {
				n := got.count()
				whole = whole && n >= sent
				state += fmt.Sprintf("%s: %d of %d; ", name, n, sent)
			}
			return whole, state
		})
	}
	produce(1)
	everybodyReads()
	leader, near := bytesOut(c.brokers[0], topic), bytesOut(c.brokers[1], topic)
	produce(200)
	everybodyReads()
	leader, near = bytesOut(c.brokers[0], topic)-leader, bytesOut(c.brokers[1], topic)-near
	if all := float64(len(readers) * 200 * 500); near < all || leader > 0 {
		t.Errorf("the replica in the rack sent %.0f bytes and the leader %.0f, want at least %.0f and none", near, leader, all)
	}
	c.brokers[1].Kill()
	produce(100)
	everybodyReads()
	for name, got := range readers {
		for i := range sent {
			if line := got.at(i); !strings.HasPrefix(line, fmt.Sprint(i, " ")) {
				t.Errorf("%s: record %d is %.20q", name, i, line)
				break
			}
		}
	}
}
