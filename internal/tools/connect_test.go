package tools_test

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/connect"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
)

// fakeConnect writes what workers write. TestKafkaConnectIsVisible in interop has real ones.
type fakeConnect struct {
	t *testing.T
	c *ops.Client
}

func (f fakeConnect) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// topic creates a compacted topic with pairs of keys and values.
func (f fakeConnect) topic(name string, partitions int32, pairs ...string) {
	f.t.Helper()
	_, err := f.c.Conn.Admin.CreateTopic(f.t.Context(), partitions, 1, map[string]*string{"cleanup.policy": new("compact")}, name)
	f.check(err)
	f.write(name, pairs...)
}

func (f fakeConnect) write(topic string, pairs ...string) {
	f.t.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		rec := &kgo.Record{Topic: topic, Key: []byte(pair[0]), Value: []byte(pair[1])}
		f.check(f.c.Conn.Kafka.ProduceSync(f.t.Context(), rec).FirstErr())
	}
}

func connectStatus(state, worker, trace string) string {
	value, _ := json.Marshal(map[string]any{"state": state, "trace": trace, "worker_id": worker, "generation": 2})
	return string(value)
}

// join makes a group with one worker, and returns the function with which that leaves.
func (f fakeConnect) join(group, url string) (leave func()) {
	f.t.Helper()
	ctx, metadata := f.t.Context(), binary.BigEndian.AppendUint16([]byte{0, 2}, uint16(len(url)))
	join := &kmsg.JoinGroupRequest{Group: group, ProtocolType: "connect", SessionTimeoutMillis: 300_000,
		RebalanceTimeoutMillis: 1000,
		Protocols:              []kmsg.JoinGroupRequestProtocol{{Name: "sessioned", Metadata: append(metadata, url...)}}}
	joined, err := join.RequestWith(ctx, f.c.Conn.Kafka)
	if err == nil && errors.Is(kerr.ErrorForCode(joined.ErrorCode), kerr.MemberIDRequired) {
		join.MemberID = joined.MemberID
		joined, err = join.RequestWith(ctx, f.c.Conn.Kafka)
	}
	f.check(err)
	synced, err := (&kmsg.SyncGroupRequest{Group: group, Generation: joined.Generation, MemberID: joined.MemberID,
		ProtocolType: joined.ProtocolType, Protocol: joined.Protocol}).RequestWith(ctx, f.c.Conn.Kafka)
	f.check(err)
	f.check(kerr.ErrorForCode(synced.ErrorCode))
	return func() {
		_, err := (&kmsg.LeaveGroupRequest{Group: group,
			Members: []kmsg.LeaveGroupRequestMember{{MemberID: joined.MemberID}}}).RequestWith(ctx, f.c.Conn.Kafka)
		f.check(err)
	}
}

func (f fakeConnect) groups() []klammapi.Group {
	f.t.Helper()
	groups, err := f.c.Groups(f.t.Context(), "")
	f.check(err)
	return groups
}

// findings returns what the doctor finds about Connect.
func (f fakeConnect) findings() []finding.Finding {
	state := finding.State{Partitions: &klammapi.PartitionCounts{}, Connect: connect.Examine(f.t.Context(), f.c, f.groups())}
	return slices.DeleteFunc(state.FindingsWithInfo(), func(f finding.Finding) bool { return !strings.HasPrefix(f.Code, "connect") })
}

func startForConnect(t *testing.T) (*testbroker.Broker, fakeConnect) {
	b := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"web.listen": "127.0.0.1:0",
		"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1", "offsets.topic.replication.factor": "1"}))
	return b, fakeConnect{t, b.Ops(t)}
}

func TestAFailedTaskIsShownWithItsCauseAndItsRestart(t *testing.T) {
	t.Parallel()
	b, f := startForConnect(t)
	b.AwaitOutput(t, "connect list", "No status topic of Kafka Connect")
	b.AwaitPage(t, "/connect", "No status topic of Kafka Connect")

	const trace = "a.ConnectException: Exiting\n\tat a.B.c\nCaused by: a.SQLException: <b>no</b> \x1b[2Jtable\n" +
		"  restart   rm -r /\n"
	b.FillTopic(t, "orders", []string{"a", "b", "c"})
	f.topic("connect-status", 5, "status-connector-to-db", connectStatus("RUNNING", "w1:8083", ""),
		"status-task-to-db-0", connectStatus("RUNNING", "w2:8083", ""),
		"status-task-to-db-1", connectStatus("FAILED", "w1:8083", trace), "status-topic-orders:connector-to-db", "{}")
	leave := f.join("connect-cluster", "https://w1:8083/")
	offsets := kadm.Offsets{}
	offsets.AddOffset("orders", 0, 1, -1)
	f.check(f.c.Conn.Admin.CommitAllOffsets(t.Context(), "connect-to-db", offsets))

	const restart = "curl -X POST 'https://w1:8083/connectors/to-db/restart?includeTasks=true&onlyFailed=true'"
	list, _ := b.Command(t, "", "connect list", 0)
	described, _ := b.Command(t, "", "connect describe to-db", 0)
	for output, texts := range map[string][]string{
		list: {"to-db running 1 without a worker, 1 failed 2 ", "Workers: w1:8083. Workers that are gone: w2:8083.",
			"Task 1 of connector to-db has failed. a.SQLException"},
		described: {"connect-to-db, lag 2", "| at a.B.c", "| restart rm -r /", "restart " + restart},
	} {
		for _, text := range texts {
			if !strings.Contains(testbroker.SingleSpaced(output), text) || strings.Contains(output, "\x1b") {
				t.Errorf("%q is missing, or the trace acts in a terminal:\n%s", text, output)
			}
		}
	}
	if _, stderr := b.Command(t, "", "connect describe to-bd", 3); !strings.Contains(stderr, "Did you mean to-db?") {
		t.Errorf("a mistyped name gives %q", stderr)
	}
	if found := f.findings(); len(found) != 1 || found[0].Code != "connector-failed" || found[0].Next != restart {
		t.Errorf("the doctor finds %+v", found)
	}
	b.AwaitOutput(t, "group describe connect-cluster", "1 member, workers of Kafka Connect.* connect list")

	b.AwaitPage(t, "/groups/connect-cluster", `href="/connect">Show the connectors`)
	b.AwaitPage(t, "/connect?topic=connect-status", "1 without a worker, 1 failed", "w2:8083")
	for _, path := range []string{"/", "/connect?name=to-db&topic=connect-status"} {
		b.AwaitPage(t, path, "Task 1 of connector to-db has failed.", "&lt;b&gt;no&lt;/b&gt;", "curl -X POST &#39;https://w1")
	}

	f.write("connect-status", "status-task-to-db-1", connectStatus("RUNNING", "w1:8083", ""))
	if found := f.findings(); len(found) > 0 {
		t.Errorf("after the restart, the doctor finds %+v", found)
	}
	leave()
	if found := f.findings(); len(found) != 1 || found[0].Code != "connect-without-workers" {
		t.Errorf("without workers, the doctor finds %+v", found)
	}
}

// openedTopics is a Fetcher that notes its topics.
type openedTopics struct {
	c     *ops.Client
	mu    sync.Mutex
	names []string
}

func (o *openedTopics) Fetch(ctx context.Context, s records.Span, yield func(*kgo.Record) bool) error {
	o.mu.Lock()
	o.names = append(o.names, s.Topic.Topic)
	o.mu.Unlock()
	return records.Consume(ctx, o.c, records.Read{Topic: s.Topic.Topic, Partition: -1}, yield)
}

func TestASearchForStatusTopicsOpensNoConfigTopic(t *testing.T) {
	t.Parallel()
	b, f := startForConnect(t)
	for name, partitions := range map[string]int32{"a-settings": 1, "a-status-configs": 1, "grown-configs": 2, "a-status": 1} {
		f.topic(name, partitions, "connector-db", `{"properties":{"password":"secret"}}`)
	}
	f.topic("order-status", 3, "17", "paid")
	f.topic("team-status", 5, "status-connector-one", connectStatus("RUNNING", "w1:8083", ""))
	f.topic("unusual", 5, "status-connector-two", connectStatus("PAUSED", "w2:8083", ""))
	f.topic("users", 5, "17", "anna")
	f.topic("x-status", 1, "status-connector-three", connectStatus("FAILED", "w3:8083", ""))
	b.FillTopic(t, "plain", []string{"a"})
	search := func(wantOpened, wantFound string) klammapi.Connect {
		t.Helper()
		opened := &openedTopics{c: f.c}
		all, err := connect.Reader{Client: f.c, Fetcher: opened}.Read(t.Context(), f.groups(), "")
		f.check(err)
		var found []string
		for _, c := range all.Clusters {
			found = append(found, c.StatusTopic+":"+c.Group)
		}
		if strings.Join(opened.names, " ") != wantOpened || strings.Join(found, " ") != wantFound {
			t.Errorf("it opens %q and finds %q, want %q and %q", opened.names, found, wantOpened, wantFound)
		}
		return all
	}
	if all := connect.Examine(t.Context(), f.c, f.groups()); all.Clusters != nil {
		t.Errorf("the doctor searches without a sign of Connect: %+v", all)
	}
	f.join("one", "http://w1:8083/")
	search("order-status team-status", "team-status:one")
	f.join("two", "http://w2:8083/")
	search("order-status team-status unusual", "team-status:one unusual:two")
	f.join("three", "http://w3:8083/")
	all := search("order-status team-status unusual users", "team-status:one unusual:two")
	if text := strings.Join(all.Unknown, " "); !strings.Contains(text, "group three") || !strings.Contains(text, "x-status") {
		t.Errorf("the gap is described as %q", text)
	}

	b.AwaitOutput(t, "connect list --status-topic x-status", "connect describe three --status-topic x-status")
	for topic, why := range map[string]string{"a-status-configs": "which has passwords", "a-settings": "its keys"} {
		stdout, stderr := b.Command(t, "", "connect list -o json --status-topic "+topic, 2)
		if !strings.Contains(stderr, why) || strings.Contains(stdout+stderr, "secret") {
			t.Errorf("%s gives %s%s", topic, stdout, stderr)
		}
	}
}

func TestAMissingACLIsNotShownAsNoConnectors(t *testing.T) {
	t.Parallel()
	s := signIn(t)
	f := fakeConnect{t, s.admin}
	f.topic("connect-status", 5, "status-connector-to-db", connectStatus("FAILED", "w1:8083", "a.Exception: why"))
	allow := func(operation, topic string) {
		s.check(s.admin.AddRules(t.Context(), []klammapi.Rule{{Principal: "User:anna", Operation: operation, Kind: "topic", Name: topic}}))
	}
	const grant = "klamm acl allow User:anna read topic connect-status"
	s.Shows(s.Get("/connect"), "The connectors are not known.", grant)
	allow("describe", "connect-status")
	s.Shows(s.Get("/"), "Problems with connectors are not known.", grant)
	allow("read", "connect-status")
	s.Shows(s.Get("/connect"), "a.Exception: why", "unknown: no group that you see names it")
}

func TestTheConsoleMasksTheTracesOfConnectors(t *testing.T) {
	t.Parallel()
	b := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"web.listen": "127.0.0.1:0",
		"web.mask": "connect-status:trace"}))
	fakeConnect{t, b.Ops(t)}.topic("connect-status", 5, "status-connector-a", connectStatus("FAILED", "w:1", "visa4111"))
	if _, page := b.AwaitPage(t, "/connect?name=a", "Connector a has failed."); strings.Contains(page, "visa4111") {
		t.Errorf("the page has the trace: %s", testbroker.MainPart(page))
	}
}
