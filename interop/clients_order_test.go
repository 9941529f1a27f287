//go:build interop

package interop

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// batchClient is an idempotent producer with the arguments BROKER TOPIC TIMEOUT_MS. It sends each line of its input as
// a record, and prints "wrote LINE" or "failed LINE ERROR".
type batchClient struct {
	name      string
	command   []string
	pipelines bool // it does not wait for the response to its first batch
	roams     bool // it even sends to a new leader meanwhile, and waits for that at the line "await-leader ID"
}

func batchClients(t *testing.T) []batchClient {
	jars, dir := testcluster.Installed(t, "KAFKA_JARS_4_4_0")+"/*", t.TempDir()
	command(t, "javac", "-proc:none", "-cp", jars, "-d", dir, testdataPath(t, "Batches.java")).ok(t)
	binary := filepath.Join(dir, "go-batches")
	if out, err := exec.Command("go", "build", "-C", "testdata/goclients", "-o", binary, "./batches").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	python := testcluster.Installed(t, "INTEROP_PYTHON")
	return []batchClient{
		{"java", []string{"java", "-Xmx200M", "-XX:TieredStopAtLevel=1", "-cp", dir + ":" + jars, "Batches"}, true, true},
		{"librdkafka", []string{python, "-u", testdataPath(t, "batches_confluent.py")}, true, false},
		{"franz", []string{binary, "franz"}, false, false},
		{"sarama", []string{binary, "sarama"}, false, false},
	}
}

// batchScene is a client with a partition that needs all three brokers. Broker 1 leads at first.
type batchScene struct {
	batchClient
	t       *testing.T
	cluster *trio
	proxies []*produceProxy
	admin   *kadm.Client
	topic   string
	input   io.Writer
	output  lines
}

func TestNoBatchOfAClientOvertakesARefusedOne(t *testing.T) {
	clients := batchClients(t)
	c := newTrio(t, "min.insync.replicas=3", "log.trash.disk.percent=100", "auto.leader.rebalance.enable=false",
		"auto.create.topics.enable=false") // a running producer could take the name before the restore
	var proxies []*produceProxy
	for _, b := range c.brokers {
		addr := testport.Address(t)
		p := startProduceProxy(t, addr)
		proxies = append(proxies, p)
		b.Set("listeners=PLAINTEXT://"+b.Addr+",PROXIED://"+addr, "advertised.listeners=PLAINTEXT://"+b.Addr+",PROXIED://"+p.addr,
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,PROXIED:PLAINTEXT")
	}
	c.start(0, 1, 2)
	for _, client := range clients {
		for name, play := range map[string]func(*batchScene){
			"follower-returns": (*batchScene).followerReturns, "leader-changes": (*batchScene).leaderChanges,
			"gives-up": (*batchScene).givesUp, "restore": (*batchScene).restore,
		} {
			t.Run(client.name+"/"+name, func(t *testing.T) {
				s := &batchScene{batchClient: client, t: t, cluster: c, proxies: proxies, admin: kadm.NewClient(c.client()),
					topic: client.name + "-" + name}
				c.brokers[0].topics("--create", "--topic", s.topic, "--replica-assignment", "1:2:3").ok(t)
				s.awaitISR(3)
				s.must(c.client().ProduceSync(t.Context(), &kgo.Record{Topic: s.topic, Value: []byte("old")}).FirstErr())
				play(s)
			})
		}
	}
}

// The first batch gets NOT_ENOUGH_REPLICAS, and the follower is back before the next one arrives.
func (s *batchScene) followerReturns() {
	leader := s.proxies[0]
	s.start(testcluster.Patience)
	startFollower := s.stopFollower()
	open := leader.responseGate.shut(s.t)
	s.sendUntil(&leader.responsesSeen, true, "0")
	startFollower()
	s.sendUntil(&leader.requestsSeen, s.pipelines, "1")
	s.sendUntil(&leader.requestsSeen, s.pipelines, "2")
	open()
	s.wantLog("0", "1", "2")
}

// The first batch reaches its leader late. That refuses it, and later leads again.
func (s *batchScene) leaderChanges() {
	s.start(testcluster.Patience)
	if s.roams {
		s.connectToSecond()
	}
	open := s.proxies[0].requestGate.shut(s.t)
	s.sendUntil(&s.proxies[0].requestsSeen, true, "0")
	s.elect(2, 1, 3)
	if s.roams {
		s.send("await-leader 2")
	}
	s.sendUntil(&s.proxies[1].responsesSeen, s.roams, "1")
	open()
	s.wantLog("0", "1")
	s.elect(1, 2, 3)
	s.send("2")
	s.wantLog("0", "1", "2")
}

// connectToSecond lets the client write to a topic that broker 2 leads. Java asks for metadata on a connection that it
// has. With only that to broker 1, the request would wait behind the late batch.
func (s *batchScene) connectToSecond() {
	other := s.topic + "-other"
	s.cluster.brokers[0].topics("--create", "--topic", other, "--replica-assignment", "2:1:3").ok(s.t)
	s.send("connect " + other)
	s.await("connected")
}

func (s *batchScene) givesUp() {
	s.start(5 * time.Second)
	startFollower := s.stopFollower()
	s.send("0")
	s.await("failed 0")
	startFollower()
	s.send("1", "2")
	s.wantLog("1", "2")
}

// The restored log cannot check the next sequence number.
func (s *batchScene) restore() {
	s.start(testcluster.Patience)
	s.send("0")
	s.wantLog("0")
	restoreAtOnce(s.t.Context(), s.t, s.admin, s.topic)
	s.awaitISR(3)
	s.send("1", "2", "3")
	s.wantLog("0", "1", "2", "3")
}

func (s *batchScene) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *batchScene) start(timeout time.Duration) {
	args := slices.Concat(s.command[1:], []string{s.proxies[0].addr, s.topic, fmt.Sprint(timeout.Milliseconds())})
	cmd := exec.CommandContext(s.t.Context(), s.command[0], args...)
	input, inErr := cmd.StdinPipe()
	output, outErr := cmd.StdoutPipe()
	s.input, cmd.Stderr = input, cmd.Stdout
	s.must(errors.Join(inErr, outErr, cmd.Start()))
	s.t.Cleanup(func() { _ = cmd.Wait() }) // it is killed
	go s.output.read(output, func(string) {})
}

func (s *batchScene) send(values ...string) {
	_, err := fmt.Fprintln(s.input, strings.Join(values, "\n"))
	s.must(err)
}

// sendUntil sends a batch. If the client is expected to pass it on, it waits until a proxy has counted it.
func (s *batchScene) sendUntil(count *atomic.Int64, isExpected bool, value string) {
	want := count.Load() + 1
	s.send(value)
	testcluster.Await(s.t, "the proxy has seen "+value, func() (bool, string) {
		return !isExpected || count.Load() >= want, s.output.tail(10)
	})
}

func (s *batchScene) await(line string) {
	testcluster.Await(s.t, "the client prints "+line, func() (bool, string) { return s.output.contains(line), s.output.tail(10) })
}

func (s *batchScene) stopFollower() (start func()) {
	s.cluster.brokers[1].Stop()
	s.awaitISR(2)
	return func() {
		s.cluster.start(1)
		s.awaitISR(3)
	}
}

func (s *batchScene) awaitISR(size int) {
	testcluster.Await(s.t, fmt.Sprint("the ISR has the size ", size), func() (bool, string) {
		m, err := s.admin.Metadata(s.t.Context(), s.topic)
		p := m.Topics[s.topic].Partitions[0]
		return len(p.ISR) == size, fmt.Sprint(p, err)
	})
}

// elect makes the first of the replicas the leader.
func (s *batchScene) elect(replicas ...int32) {
	_, err := s.admin.AlterPartitionAssignments(s.t.Context(), kadm.AlterPartitionAssignmentsReq{s.topic: {0: replicas}})
	s.must(err)
	testcluster.Await(s.t, "the leader has changed", func() (bool, string) {
		_, err := s.admin.ElectLeaders(s.t.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{s.topic: {0: {}}})
		p := s.cluster.metadata(s.topic).Topics[s.topic].Partitions[0]
		return p.Leader == replicas[0], fmt.Sprint(p, err)
	})
}

// wantLog requires that the client reports these values as written, and that the log has each once and in order.
func (s *batchScene) wantLog(values ...string) {
	s.t.Helper()
	s.await("wrote " + values[len(values)-1])
	ctx, cancel := context.WithTimeout(s.t.Context(), testcluster.Patience)
	defer cancel()
	consumer := s.cluster.client(kgo.ConsumeTopics(s.topic))
	defer consumer.Close()
	var got []string
	for end := int64(1); int64(len(got)) < end; s.must(ctx.Err()) {
		consumer.PollFetches(ctx).EachPartition(func(p kgo.FetchTopicPartition) {
			end = max(end, p.HighWatermark)
			p.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
		})
	}
	if !slices.Equal(got[1:], values) {
		s.t.Fatalf("the log has %q, want %q; the client says:\n%s", got[1:], values, s.output.tail(10))
	}
	for _, value := range values {
		s.await("wrote " + value)
	}
}
