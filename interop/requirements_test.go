//go:build interop

package interop

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A flush or roll during a deletion's rename must not fail the log dir.
func TestRollsRacingDeletionsDoNotFailTheLogDir(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "log.segment.delete.delay.ms=100", "log.trash.retention.ms=0", "auto.create.topics.enable=false", "log.flush.interval.messages=10")
	p := dialProtocol(t, b.Addr)
	p.do(createRequest(7, newTopic("other", 1)))
	cl := client(t, b, kgo.DefaultProduceTopic("hot"), kgo.RecordRetries(0), kgo.ProducerLinger(0), kgo.DisableIdempotentWrite())
	other := client(t, b, kgo.DefaultProduceTopic("other"))
	value := strings.Repeat("x", 8000)
	for round := range 50 {
		if got := p.do(createRequest(7, newTopic("hot", 2, "segment.bytes", "65536"))).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode; got != 0 {
			t.Fatalf("round %d: create answered with error %d", round, got)
		}
		if err := other.ProduceSync(t.Context(), kgo.StringRecord(fmt.Sprint(round))).FirstErr(); err != nil {
			t.Fatalf("round %d: the other topic failed: %v", round, err)
		}
		var producing sync.WaitGroup
		for range 100 {
			producing.Add(1)
			cl.Produce(t.Context(), kgo.StringRecord(value), func(*kgo.Record, error) { producing.Done() })
		}
		if got := p.do(deleteRequest(6, "hot")).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode; got != 0 {
			t.Fatalf("round %d: delete answered with error %d", round, got)
		}
		producing.Wait()
	}
	dirs := p.do(at(kmsg.NewPtrDescribeLogDirsRequest(), 4)).(*kmsg.DescribeLogDirsResponse)
	if len(dirs.Dirs) != 1 || dirs.Dirs[0].ErrorCode != 0 {
		t.Errorf("log dirs: %+v", dirs.Dirs)
	}
	if got := strings.Count(command(t, "kcat", "-b", b.Addr, "-C", "-t", "other", "-e", "-q", "-o", "beginning").ok(t), "\n"); got != 50 {
		t.Errorf("the other topic holds %d of 50 records", got)
	}
}

// Topics are only auto-created if the client requests it and it is allowed. The client is logged and counted.
func TestAutoCreationIsLoggedWithItsClientAndOnlyOnRequest(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "num.partitions=3")
	p := dialProtocol(t, b.Addr)
	quiet := metadataRequest(12, "phoenix")
	if got := p.do(quiet).(*kmsg.MetadataResponse).Topics[0].ErrorCode; got != 3 {
		t.Errorf("without the flag the answer is error %d, want 3", got)
	}
	asked := metadataRequest(12, "phoenix")
	asked.AllowAutoTopicCreation = true
	p.do(asked)
	testcluster.Await(t, "the topic is there", func() (bool, string) {
		m := p.do(metadataRequest(12, "phoenix")).(*kmsg.MetadataResponse).Topics[0]
		return m.ErrorCode == 0 && len(m.Partitions) == 3, fmt.Sprint(m.ErrorCode)
	})
	if !b.Log.Contains("phoenix") || !b.Log.Contains("client=interop") {
		t.Errorf("the log does not name the topic and its client:\n%s", b.Log.Tail(10))
	}
	off := startBroker(t, "auto.create.topics.enable=false")
	p = dialProtocol(t, off.Addr)
	for _, version := range []int16{0, 3, 12} {
		req := metadataRequest(version, "phoenix")
		req.AllowAutoTopicCreation = true
		if got := p.do(req).(*kmsg.MetadataResponse).Topics[0].ErrorCode; got != 3 {
			t.Errorf("v%d with auto-creation off: error %d, want 3", version, got)
		}
	}
}

// DescribeConfigs returns the configs of CreateTopics as soon as the call has returned.
func TestConfigsAreThereWhenCreateReturns(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	p := dialProtocol(t, b.Addr)
	for i := range 50 {
		name := fmt.Sprint("compacted-", i)
		p.do(createRequest(5, newTopic(name, 1, "cleanup.policy", "compact")))
		req := at(kmsg.NewPtrDescribeConfigsRequest(), 4)
		r := kmsg.NewDescribeConfigsRequestResource()
		r.ResourceType, r.ResourceName, r.ConfigNames = kmsg.ConfigResourceTypeTopic, name, []string{"cleanup.policy"}
		req.Resources = append(req.Resources, r)
		got := p.do(req).(*kmsg.DescribeConfigsResponse).Resources[0]
		if got.ErrorCode != 0 || len(got.Configs) != 1 || *got.Configs[0].Value != "compact" || got.Configs[0].Source != kmsg.ConfigSourceDynamicTopicConfig {
			t.Fatalf("round %d: %+v", i, got)
		}
	}
}

// refused runs klamm in the broker's folder with other properties, and returns its output when it exits.
func (b *broker) refused(t *testing.T, properties ...string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte(strings.Join(append(append([]string{}, b.Settings...), properties...), "\n")), 0o644); err != nil {
		t.Fatal(err)
	}
	r := command(t, testcluster.Binary(), "serve", file)
	if r.exit == 0 {
		t.Errorf("exit code 0; stdout: %s", r.stdout)
	}
	return r.stderr
}

func wantAll(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, p := range parts {
		if !strings.Contains(text, p) {
			t.Errorf("lacks %q:\n%s", p, text)
		}
	}
}

// A refused start names both values and the file.
func TestStartIsRefusedOnForeignData(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.topics("--create", "--topic", "x").ok(t)
	t.Run("while the first one runs on the same dirs", func(t *testing.T) {
		said := b.refused(t, "listeners=PLAINTEXT://127.0.0.1:0")
		if !strings.Contains(said, "in use") && !strings.Contains(said, "lock") {
			t.Errorf("does not say that the data is in use:\n%s", said)
		}
	})
	t.Run("on a port in use", func(t *testing.T) {
		other := t.TempDir()
		wantAll(t, b.refused(t, "listeners=PLAINTEXT://"+b.Addr, "log.dirs="+other, "etcd.data.dir="+filepath.Join(other, "etcd")), "address already in use", b.Addr)
	})
	b.Stop()
	t.Run("with another broker id", func(t *testing.T) {
		wantAll(t, b.refused(t, "broker.id=2"), "meta.properties", "broker.id=1", "broker.id=2")
	})
	t.Run("with the coordination data of another cluster", func(t *testing.T) {
		said := b.refused(t, "etcd.data.dir="+filepath.Join(t.TempDir(), "etcd"))
		wantAll(t, said, "meta.properties", "cluster.id=", "does not contain cluster ")
	})
	t.Run("with a bad configuration, all faults at once", func(t *testing.T) {
		wantAll(t, b.refused(t, "num.partitions=none", "log.retention.hours=x", "listeners=PLAINTEXT://127.0.0.1:99999"),
			"num.partitions", "none", "log.retention.hours", "listeners", "99999")
	})
	t.Run("on a read-only log dir", func(t *testing.T) {
		said := b.refused(t, "log.dirs=/proc/klamm-cannot-write-here", "broker.id=1")
		wantAll(t, said, "/proc/klamm-cannot-write-here")
	})
	b.Start()
	if out := b.topics("--list", "--exclude-internal").ok(t); out != "x\n" {
		t.Errorf("after all refusals the broker lists %q", out)
	}
}

// Repeated and concurrent deletions of a topic return success or UNKNOWN_TOPIC_OR_PARTITION. After a success, the
// topic is gone.
func TestDeletionsAreIdempotent(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "auto.create.topics.enable=false")
	for round := range 20 {
		p := dialProtocol(t, b.Addr)
		p.do(createRequest(7, newTopic("twice", 3)))
		var wg sync.WaitGroup
		codes := make([]int16, 8)
		for i := range codes {
			wg.Add(1)
			go func() {
				defer wg.Done()
				q := dialProtocol(t, b.Addr)
				resp, err := q.try(deleteRequest(6, "twice"))
				if err != nil {
					t.Error(err)
					return
				}
				codes[i] = resp.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode
				if m, err := q.try(metadataRequest(12, "twice")); err != nil || codes[i] == 0 && m.(*kmsg.MetadataResponse).Topics[0].ErrorCode != 3 {
					t.Errorf("round %d: success, but the topic is still in the metadata (%v)", round, err)
				}
			}()
		}
		wg.Wait()
		succeeded := 0
		for _, c := range codes {
			if c != 0 && c != 3 {
				t.Errorf("round %d: error %d", round, c)
			}
			if c == 0 {
				succeeded++
			}
		}
		if succeeded == 0 {
			t.Errorf("round %d: nobody succeeded: %v", round, codes)
		}
		if got := p.do(createRequest(7, newTopic("twice", 1))).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode; got != 0 {
			t.Fatalf("round %d: the name is not free after its deletion: error %d", round, got)
		}
		p.do(deleteRequest(6, "twice"))
	}
}

// Answers have the name and the id as requested. Fetches of a deleted topic end at once, without waiting for their
// long poll.
func TestDeletionByNameAndIdAndConsumersOfTheDeletedTopic(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "auto.create.topics.enable=false")
	p := dialProtocol(t, b.Addr)
	created := p.do(createRequest(7, newTopic("byname", 1), newTopic("byid", 1))).(*kmsg.CreateTopicsResponse)
	ids := map[string][16]byte{}
	for _, c := range created.Topics {
		ids[c.Topic] = c.TopicID
	}
	fetch := at(kmsg.NewPtrFetchRequest(), 13)
	fetch.MaxWaitMillis, fetch.MinBytes, fetch.MaxBytes = 30_000, 1, 1<<20
	ft := kmsg.NewFetchRequestTopic()
	ft.TopicID = ids["byid"]
	fp := kmsg.NewFetchRequestTopicPartition()
	fp.PartitionMaxBytes, fp.CurrentLeaderEpoch = 1<<20, -1
	ft.Partitions = append(ft.Partitions, fp)
	fetch.Topics = append(fetch.Topics, ft)
	polled := make(chan int16, 1)
	started := time.Now()
	go func() {
		resp, err := dialProtocol(t, b.Addr).try(fetch)
		if err != nil {
			polled <- -100
			return
		}
		f := resp.(*kmsg.FetchResponse)
		code := f.ErrorCode
		for _, t := range f.Topics {
			code = max(code, t.Partitions[0].ErrorCode)
		}
		polled <- code
	}()
	req := at(kmsg.NewPtrDeleteTopicsRequest(), 6)
	req.TimeoutMillis = 20_000
	byID := kmsg.NewDeleteTopicsRequestTopic()
	byID.TopicID = ids["byid"]
	byName := kmsg.NewDeleteTopicsRequestTopic()
	byName.Topic = kmsg.StringPtr("byname")
	unknown := kmsg.NewDeleteTopicsRequestTopic()
	unknown.TopicID = [16]byte{1, 2, 3}
	req.Topics = []kmsg.DeleteTopicsRequestTopic{byID, byName, unknown}
	for _, got := range p.do(req).(*kmsg.DeleteTopicsResponse).Topics {
		switch {
		case got.TopicID == unknown.TopicID:
			if got.ErrorCode != 100 || got.Topic != nil {
				t.Errorf("unknown id: error %d, name %v", got.ErrorCode, got.Topic)
			}
		case got.Topic == nil || got.ErrorCode != 0:
			t.Errorf("answer %+v", got)
		case got.TopicID != ids[*got.Topic] && *got.Topic == "byid":
			t.Errorf("%s has id %x, want %x", *got.Topic, got.TopicID, ids[*got.Topic])
		}
	}
	select {
	case code := <-polled:
		if code != 100 && code != 3 && code != 6 && code != 103 {
			t.Errorf("the waiting fetch ended with error %d", code)
		}
		testcluster.Promise(t, "the waiting fetch", time.Since(started), 10*time.Second)
	case <-time.After(25 * time.Second):
		t.Error("the fetch still waits 25 s after the deletion")
	}
}

// ApiVersions works in every version, and for a newer one as in KIP-511. Every advertised version is served.
func TestEveryAdvertisedVersionAnswers(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	p := dialProtocol(t, b.Addr)
	versions := p.do(at(kmsg.NewPtrApiVersionsRequest(), 0)).(*kmsg.ApiVersionsResponse)
	if versions.ErrorCode != 0 || len(versions.ApiKeys) < 20 {
		t.Fatalf("ApiVersions v0: error %d, %d keys", versions.ErrorCode, len(versions.ApiKeys))
	}
	newer := at(kmsg.NewPtrApiVersionsRequest(), 6)
	newer.ClientSoftwareName, newer.ClientSoftwareVersion = "interop", "1"
	p.correlation++
	if _, err := p.conn.Write(p.formatter.AppendRequest(nil, newer, p.correlation)); err != nil {
		t.Fatal(err)
	}
	body, err := p.answer()
	if err != nil {
		t.Fatal(err)
	}
	old := at(kmsg.NewPtrApiVersionsResponse(), 0)
	if err := old.ReadFrom(body); err != nil || old.ErrorCode != 35 || len(old.ApiKeys) == 0 {
		t.Fatalf("a too new ApiVersions: %v, error %d, %d keys", err, old.ErrorCode, len(old.ApiKeys))
	}
	for _, k := range versions.ApiKeys {
		for v := k.MinVersion; v <= k.MaxVersion; v++ {
			t.Run(fmt.Sprintf("%s v%d", kmsg.NameForKey(k.ApiKey), v), func(t *testing.T) {
				req := kmsg.RequestForKey(k.ApiKey)
				req.SetVersion(v)
				switch r := req.(type) {
				case *kmsg.ApiVersionsRequest:
					r.ClientSoftwareName, r.ClientSoftwareVersion = "interop", "1"
				case *kmsg.ProduceRequest:
					r.Acks = -1
				}
				if _, err := dialProtocol(t, b.Addr).try(req); err != nil {
					t.Error(err)
				}
			})
		}
	}
}

// An empty list in Metadata v0 returns all topics. From v1 on, null returns all topics, and an empty list none.
// Invalid names do not affect the others.
func TestMetadataListsAndErrors(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "auto.create.topics.enable=false")
	p := dialProtocol(t, b.Addr)
	p.do(createRequest(7, newTopic("a", 2), newTopic("b", 1)))
	names := func(m kmsg.Response) string {
		var out []string
		for _, t := range m.(*kmsg.MetadataResponse).Topics {
			out = append(out, fmt.Sprintf("%s:%d", *t.Topic, t.ErrorCode))
		}
		slices.Sort(out)
		return strings.Join(out, " ")
	}
	null := at(kmsg.NewPtrMetadataRequest(), 12)
	null.Topics = nil
	for what, c := range map[string]struct {
		req  kmsg.Request
		want string
	}{
		"v0, empty":      {metadataRequest(0), "a:0 b:0"},
		"v1, empty":      {metadataRequest(1), ""},
		"v12, null":      {null, "a:0 b:0"},
		"v12, one bad":   {metadataRequest(12, "a", "no such", "b", "nope"), "a:0 b:0 no such:17 nope:3"},
		"v4, one absent": {metadataRequest(4, "nope", "a"), "a:0 nope:3"},
	} {
		if got := names(p.do(c.req)); got != c.want {
			t.Errorf("%s: %q, want %q", what, got, c.want)
		}
	}
}

// Each listener returns its own advertised address. Wildcard addresses are not advertised, and [::1] works
// everywhere.
func TestListenersAdvertiseTheirOwnAddresses(t *testing.T) {
	t.Parallel()
	one, two := testport.Address(t), net.JoinHostPort("::1", fmt.Sprint(testport.Number(t)))
	b := startBroker(t, "listeners=PLAINTEXT://"+one+",SIX://"+two,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SIX:PLAINTEXT", "advertised.listeners=PLAINTEXT://"+one+",SIX://"+two)
	for _, addr := range []string{one, two} {
		m := dialProtocol(t, addr).do(metadataRequest(12)).(*kmsg.MetadataResponse)
		got := net.JoinHostPort(m.Brokers[0].Host, fmt.Sprint(m.Brokers[0].Port))
		if len(m.Brokers) != 1 || got != addr {
			t.Errorf("by %s the broker is at %s", addr, got)
		}
	}
	b.klamm("topics", "--bootstrap-server", two, "--create", "--topic", "six").ok(t)
	b.Stop()
	wantAll(t, b.refused(t, "advertised.listeners=PLAINTEXT://0.0.0.0:9092,SIX://"+two), "0.0.0.0", "advertised.listeners")

	local := startBroker(t, "listeners=PLAINTEXT://localhost:0")
	_, port, _ := net.SplitHostPort(local.Addr)
	for _, host := range []string{"127.0.0.1", "::1"} {
		dialProtocol(t, net.JoinHostPort(host, port)).do(metadataRequest(12))
	}
}

// When CreateTopics has returned, produce, fetch and ListOffsets work without a retry.
func TestANewTopicWorksAtOnce(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	batch := recordBatch(t)
	p := dialProtocol(t, b.Addr)
	for i := range 30 {
		name := fmt.Sprint("fresh-", i)
		if got := p.do(createRequest(7, newTopic(name, 4))).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode; got != 0 {
			t.Fatalf("create: error %d", got)
		}
		if got := p.fetchOne(name); got.ErrorCode != 0 || len(got.RecordBatches) != 0 || got.HighWatermark != 0 {
			t.Fatalf("%s: fetch of nothing: error %d, %d bytes, high watermark %d", name, got.ErrorCode, len(got.RecordBatches), got.HighWatermark)
		}
		if got := produceRaw(t, b, name, append([]byte(nil), batch...)); got != 0 {
			t.Fatalf("%s: produce answered with error %d", name, got)
		}
		if got := p.fetchOne(name); got.ErrorCode != 0 || len(got.RecordBatches) != len(batch) || got.HighWatermark != 1 {
			t.Fatalf("%s: fetch: error %d, %d bytes of %d, high watermark %d", name, got.ErrorCode, len(got.RecordBatches), len(batch), got.HighWatermark)
		}
		list := at(kmsg.NewPtrListOffsetsRequest(), 7)
		lt := kmsg.NewListOffsetsRequestTopic()
		lt.Topic = name
		lp := kmsg.NewListOffsetsRequestTopicPartition()
		lp.Timestamp, lp.CurrentLeaderEpoch = -1, -1
		lt.Partitions = append(lt.Partitions, lp)
		list.ReplicaID, list.Topics = -1, append(list.Topics, lt)
		if got := p.do(list).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]; got.ErrorCode != 0 || got.Offset != 1 {
			t.Fatalf("%s: ListOffsets: error %d, offset %d", name, got.ErrorCode, got.Offset)
		}
	}
}

// fetchOne reads partition 0 of a topic from its start, without waiting.
func (p *protocol) fetchOne(topic string) kmsg.FetchResponseTopicPartition {
	p.t.Helper()
	req := at(kmsg.NewPtrFetchRequest(), 11)
	req.MaxBytes = 1 << 20
	rt, rp := kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
	rt.Topic, rp.PartitionMaxBytes = topic, 1<<20
	rt.Partitions = append(rt.Partitions, rp)
	req.Topics = append(req.Topics, rt)
	return p.do(req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
}

// Producing to a missing topic creates it, with the default behaviour of sarama and kafka-go, on three brokers.
func TestProducingMakesATopicThatWorksAtOnce(t *testing.T) {
	t.Parallel()
	clients := buildGoClient(t, ".")
	r := command(t, testcluster.Binary(), "dev", "--port", "0", "--", "sh", "-c", clients+` "$BOOTSTRAP"`)
	if out := r.ok(t); !strings.HasSuffix(out, "all equal\n") {
		t.Errorf("stdout: %s\nstderr: %s", out, r.stderr)
	}
}

// An idempotent librdkafka producer was idle until the broker has forgotten it. It continues with its next
// sequence.
func TestAnIdleIdempotentProducerContinues(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "producer.id.expiration.ms=2000", "producer.id.expiration.check.interval.ms=50", "log.initial.task.delay.ms=50")
	b.topics("--create", "--topic", "idle").ok(t)
	adm := kadm.NewClient(client(t, b))
	producers := func(want string, is func([]kadm.DescribedProducer) bool) []kadm.DescribedProducer {
		t.Helper()
		var got []kadm.DescribedProducer
		testcluster.Await(t, want, func() (bool, string) {
			all, err := adm.DescribeProducers(t.Context(), kadm.TopicsSet{"idle": {0: {}}})
			if err == nil {
				got = all["idle"].Partitions[0].ActiveProducers.Sorted()
			}
			return err == nil && is(got), fmt.Sprint(got, err)
		})
		return got
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	producer := exec.CommandContext(ctx, testcluster.Installed(t, "INTEROP_PYTHON"), filepath.Join("testdata", "idle_confluent.py"), b.Addr, "idle")
	var complaints bytes.Buffer
	producer.Stderr = &complaints
	lines, err := producer.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	answers, err := producer.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := producer.Start(); err != nil {
		t.Fatal(err)
	}
	said := bufio.NewReader(answers)
	id := int64(-1)
	for i := range int32(3) {
		if _, err := fmt.Fprintln(lines, "line", i); err != nil {
			t.Fatal(err)
		}
		if answer, err := said.ReadString('\n'); err != nil || answer != fmt.Sprintln(i) {
			t.Fatalf("record %d was answered with %q, %v", i, answer, err)
		}
		got := producers("the producer is known", func(p []kadm.DescribedProducer) bool { return len(p) == 1 })[0]
		if got.LastSequence != i || i > 0 && got.ProducerID != id {
			t.Errorf("record %d came from producer %d with sequence %d; the one before was %d", i, got.ProducerID, got.LastSequence, id)
		}
		id = got.ProducerID
		producers("the producer is forgotten", func(p []kadm.DescribedProducer) bool { return len(p) == 0 })
	}
	_ = lines.Close()
	if err := producer.Wait(); err != nil || complaints.Len() > 0 {
		t.Errorf("the producer ended with %v and complained:\n%s", err, complaints.String())
	}
}

// The results of CreateTopics that are visible to users.
func TestCreateVerdicts(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "num.partitions=3", "default.replication.factor=1")
	p := dialProtocol(t, b.Addr)
	two := newTopic("two", 1)
	two.ReplicationFactor = 2
	defaults := newTopic("defaults", -1)
	defaults.ReplicationFactor = -1
	for what, c := range map[string]struct {
		topic kmsg.CreateTopicsRequestTopic
		code  int16
	}{
		"RF 2 on one broker": {two, 38},
		"unknown config key": {newTopic("unknown", 1, "no.such.key", "1"), 40},
		"bad config value":   {newTopic("bad", 1, "retention.ms", "soon"), 40},
		"no partition":       {newTopic("none", 0), 37},
		"a bad name":         {newTopic("a b", 1), 17},
		"broker's defaults":  {defaults, 0},
	} {
		got := p.do(createRequest(7, c.topic)).(*kmsg.CreateTopicsResponse).Topics[0]
		if got.ErrorCode != c.code {
			t.Errorf("%s: error %d, want %d", what, got.ErrorCode, c.code)
		}
		if c.code == 0 && (got.NumPartitions != 3 || got.ReplicationFactor != 1 || len(got.Configs) < 20) {
			t.Errorf("%s: %d partitions, RF %d, %d configs", what, got.NumPartitions, got.ReplicationFactor, len(got.Configs))
		}
		if c.code != 0 && (got.ErrorMessage == nil || *got.ErrorMessage == "") {
			t.Errorf("%s: no message", what)
		}
	}
}

// A killed broker serves again immediately after its start, without waiting until its old session expires.
func TestABrokerKilledAndStartedAtOnceServesAgain(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "broker.session.timeout.ms=600000")
	b.topics("--create", "--topic", "t").ok(t)
	for range 3 {
		b.Kill()
		started := time.Now()
		b.Start()
		commandInput(t, "x\n", "kcat", "-b", b.Addr, "-P", "-t", "t").ok(t)
		testcluster.Promise(t, "the restart", time.Since(started), 10*time.Second)
	}
}

// On a tiny file system, the broker refuses further appends, and continues when it has grown. No acknowledged record is
// lost.
func TestAFullDiskTakesRecordsAgainWhenItHasGrown(t *testing.T) {
	t.Parallel()
	disk := testcluster.NewTmpfs(t, t.TempDir(), 6<<20)
	b := startBroker(t, "log.dirs="+filepath.Join(disk.Path, "small"))
	b.topics("--create", "--topic", "big").ok(t)
	cl := client(t, b, kgo.DefaultProduceTopic("big"), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MetadataMinAge(100*time.Millisecond))
	const records = 1000
	results := kgo.AbortingFirstErrPromise(cl)
	for range records {
		cl.Produce(t.Context(), kgo.StringRecord(strings.Repeat("z", 10_000)), results.Promise())
	}
	b.AwaitOutput("rejected a batch.*is full")
	command(t, "mount", "-o", "remount,size=32m", disk.Path).ok(t)
	if err := results.Err(); err != nil {
		t.Fatal(err)
	}
	got := strings.Count(command(t, "kcat", "-b", b.Addr, "-C", "-t", "big", "-e", "-q", "-o", "beginning").ok(t), "\n")
	if got != records {
		t.Errorf("%d of %d records are there after the disk grew", got, records)
	}
}
