package tools_test

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"klamm/internal/protocol/record"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

func TestAHangingTransactionIsFoundAndAborted(t *testing.T) {
	t.Parallel()
	r, tools := testbroker.StartForTransactions(t)
	before := time.Now().Add(-time.Hour)
	lost := record.NewBuilder(record.BuilderOptions{Idempotent: true, Transactional: true, ProducerID: 4021, ProducerEpoch: 3})
	lost.Append(before.UnixMilli(), nil, []byte("lost"))
	batch, err := lost.Build()
	if err != nil {
		t.Fatal(err)
	}
	id := "lost"
	req := kmsg.NewPtrProduceRequest()
	req.TransactionID, req.Acks, req.TimeoutMillis = &id, -1, 10_000
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
	reader := r.Client(t, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	// Later versions name topics by id.
	resp, err := r.Client(t, kgo.MaxVersions(kversion.V3_0_0())).Request(t.Context(), req)
	if err != nil {
		t.Fatal(err)
	}
	if err := kerr.ErrorForCode(resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode); err != nil {
		t.Fatal(err)
	}
	live := r.BeginTransaction(t, "live", "live", before) // as old, but its coordinator will end it

	found, err := tools.HangingTransactions(t.Context(), "", 15*time.Minute)
	if err != nil || len(found) != 1 || found[0].Producer != 4021 || found[0].Offset != 0 || found[0].HoldsBack != 2 {
		t.Fatalf("found %+v, %v, want the transaction of producer 4021", found, err)
	}
	if err := tools.AbortHanging(t.Context(), found); err != nil {
		t.Fatal(err)
	}
	if found, err = tools.HangingTransactions(t.Context(), "t", 15*time.Minute); err != nil || len(found) != 0 {
		t.Errorf("after the abort: %+v, %v", found, err)
	}
	if err := live.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
		t.Errorf("the other transaction does not commit: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if records := reader.PollFetches(ctx).Records(); len(records) != 1 || string(records[0].Value) != "live" {
		t.Errorf("readers of committed records get %v, want only the committed one", records)
	}
	entries := testbroker.AwaitAudited(t, tools, "User:ANONYMOUS: abort the transaction of producer 4021 in 1 partition of topic t")
	if strings.Contains(strings.Join(entries, " "), "commit the") {
		t.Errorf("the audit has the markers of a coordinator: %q", entries)
	}
}

func TestOnlyTheTransactionThatWasLookedAtIsAborted(t *testing.T) {
	t.Parallel()
	r, tools := testbroker.StartForTransactions(t)
	first := r.BeginTransaction(t, "billing", "a", time.Now())
	seen, err := tools.Transaction(t.Context(), "billing")
	if err != nil {
		t.Fatal(err)
	}
	if err := tools.AbortTransaction(t.Context(), seen); err != nil {
		t.Fatal(err)
	}
	if err := first.EndTransaction(t.Context(), kgo.TryCommit); err == nil {
		t.Error("the aborted transaction commits")
	}
	entries := testbroker.AwaitAudited(t, tools, "User:ANONYMOUS: abort transaction billing")
	if n := strings.Count(strings.Join(entries, " "), "abort"); n != 1 {
		t.Errorf("the audit has %d aborts: %q", n, entries)
	}
	next := r.BeginTransaction(t, "billing", "b", time.Now())
	if err := tools.AbortTransaction(t.Context(), seen); err == nil || !strings.Contains(err.Error(), "has ended in the meantime") {
		t.Errorf("an abort of the ended transaction: %v", err)
	}
	if err := next.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
		t.Errorf("the next transaction does not commit: %v", err)
	}
	if err := tools.AbortTransaction(t.Context(), seen); err == nil {
		t.Error("a committed transaction is reported as aborted")
	}
}

// withAccessRules starts a broker with transactions whose clients log in. Only the user broker has permissions.
func withAccessRules(t *testing.T) *testbroker.Broker {
	t.Helper()
	return testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{
		"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol": "SASL_PLAINTEXT",
		"sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": testbroker.PlainUsers, "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:broker",
		"transaction.state.log.num.partitions": "1", "transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1"}))
}

func asUser(user, password string) kgo.Opt {
	return kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism())
}

// Brokers deny single topics of DescribeProducers, and answer the others.
func TestTheSearchForHangingTransactionsNamesTheDeniedTopic(t *testing.T) {
	t.Parallel()
	r := withAccessRules(t)
	adm := kadm.NewClient(r.Client(t, asUser("broker", "b")))
	permitted := []string{"a", "b", "c", "d", "e", "f", "g", "h"}
	if made, err := adm.CreateTopics(t.Context(), 1, 1, nil, append(permitted, "secret")...); err != nil || made.Error() != nil {
		t.Fatal(err, made)
	}
	for operation, topics := range map[kadm.ACLOperation][]string{kadm.OpRead: permitted, kadm.OpDescribe: {"secret"}} {
		rules := kadm.NewACLs().Allow("User:alice").AllowHosts("*").ResourcePatternType(kadm.ACLPatternLiteral).Topics(topics...).Operations(operation)
		if made, err := adm.CreateACLs(t.Context(), rules); err != nil || made[0].Err != nil {
			t.Fatal(err, made)
		}
	}
	tools, err := ops.Open(t.Context(), []string{r.Addr}, asUser("alice", "secret"))
	if err != nil {
		t.Fatal(err)
	}
	defer tools.Close()
	for range 10 { // the topics of a request are in random order
		_, err := tools.HangingTransactions(t.Context(), "", time.Minute)
		if err == nil || !strings.Contains(err.Error(), "checked: secret-0.") || !strings.Contains(err.Error(), "read on topic secret") {
			t.Fatal(err)
		}
	}
}

// Brokers do not list transactions that the client may not describe. These must not be taken for hanging ones.
func TestTransactionsThatTheClientMayNotSeeDoNotHang(t *testing.T) {
	t.Parallel()
	r := withAccessRules(t)
	adm := kadm.NewClient(r.Client(t, asUser("broker", "b")))
	if made, err := adm.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil || made.Err != nil {
		t.Fatal(err, made.Err)
	}
	r.BeginTransaction(t, "other-1", "v", time.Now().Add(-time.Hour), asUser("broker", "b"))
	allow := func() *kadm.ACLBuilder {
		return kadm.NewACLs().Allow("User:alice").AllowHosts("*").ResourcePatternType(kadm.ACLPatternLiteral)
	}
	deny := func() *kadm.ACLBuilder { return kadm.NewACLs().Deny("User:alice").DenyHosts("*") }
	for _, step := range []struct {
		fact   string
		rules  *kadm.ACLBuilder
		reason string // of the refusal; "" for none
	}{
		{"only reads t", allow().Topics("t").Operations(kadm.OpRead), "topic __transaction_state"},
		{"describes the topic", allow().Topics("__transaction_state").Operations(kadm.OpDescribe), "ACLs"},
		{"reads the rules", allow().Clusters().Operations(kadm.OpDescribe), "every transactional id"},
		{"describes all transactions", allow().TransactionalIDs("*").Operations(kadm.OpDescribe), ""},
		{"except some", deny().ResourcePatternType(kadm.ACLPatternPrefixed).TransactionalIDs("other-").Operations(kadm.OpDescribe), "every transactional id"},
	} {
		if made, err := adm.CreateACLs(t.Context(), step.rules); err != nil || made[0].Err != nil {
			t.Fatal(err, made)
		}
		tools, err := ops.Open(t.Context(), []string{r.Addr}, asUser("alice", "secret"))
		if err != nil {
			t.Fatal(err)
		}
		found, err := tools.HangingTransactions(t.Context(), "t", 15*time.Minute)
		tools.Close()
		if len(found) > 0 || (err != nil) != (step.reason != "") || err != nil && !strings.Contains(err.Error(), step.reason) {
			t.Errorf("a client that %s: %+v, %v", step.fact, found, err)
		}
	}
}

// beforeRequest is a connection that calls a function before it sends a request with some key. An error of the
// function fails the connection.
type beforeRequest struct {
	net.Conn
	key  kmsg.Key
	call func() error
}

func (c beforeRequest) Write(b []byte) (int, error) {
	if len(b) >= 6 && binary.BigEndian.Uint16(b[4:]) == uint16(c.key) {
		if err := c.call(); err != nil {
			return 0, err
		}
	}
	return c.Conn.Write(b)
}

func TestATopicThatIsDeletedDuringTheSearchHasNoHangingTransactions(t *testing.T) {
	t.Parallel()
	r, other := testbroker.StartForTransactions(t)
	if _, err := other.CreateTopic(t.Context(), ops.NewTopic{Name: "last", Partitions: 1, Copies: 1}, false); err != nil {
		t.Fatal(err)
	}
	for _, topic := range []string{"t", "last"} {
		var requests atomic.Int32
		deleteTopic := func() error {
			if requests.Add(1) != 2 { // the first request lists the topics, and the second looks for their leaders
				return nil
			}
			if _, err := other.DeleteTopics(t.Context(), []string{topic}); err != nil {
				t.Error(err)
			}
			return nil
		}
		c, err := ops.Open(t.Context(), []string{r.Addr}, kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := (&net.Dialer{}).DialContext(ctx, network, addr)
			return beforeRequest{conn, kmsg.Metadata, deleteTopic}, err
		}))
		if err != nil {
			t.Fatal(err)
		}
		found, err := c.HangingTransactions(t.Context(), "", time.Minute)
		c.Close()
		if len(found) > 0 || err != nil || requests.Load() < 2 {
			t.Errorf("%s: %+v, %v, after %d requests for metadata", topic, found, err, requests.Load())
		}
	}
}

// If a coordinator does not list its transactions, its open transactions must not be taken for hanging ones.
func TestTransactionsOfACoordinatorThatDoesNotAnswerDoNotHang(t *testing.T) {
	t.Parallel()
	cluster, stop := testbroker.Dev(t, t.TempDir(), 2, nil)
	defer stop()
	r := &testbroker.Broker{Addr: cluster.Bootstrap[0]}
	tools, err := ops.Open(t.Context(), cluster.Bootstrap)
	if err != nil {
		t.Fatal(err)
	}
	defer tools.Close()
	if _, err := tools.CreateTopic(t.Context(), ops.NewTopic{Name: "t", Partitions: 2, Copies: 1}, false); err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{"a", "b", "c", "d"} {
		p := r.BeginTransaction(t, id, "v", time.Now().Add(-time.Hour), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		if err := p.ProduceSync(t.Context(), &kgo.Record{Partition: 1, Timestamp: time.Now().Add(-time.Hour)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	for _, gone := range cluster.Bootstrap {
		dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := (&net.Dialer{}).DialContext(ctx, network, addr)
			if err == nil && addr == gone { // other requests must succeed, or the search ends before it needs the list
				conn = beforeRequest{conn, kmsg.ListTransactions, func() error { return errors.New("this broker does not answer") }}
			}
			return conn, err
		}
		c, err := ops.Open(t.Context(), cluster.Bootstrap, kgo.Dialer(dial))
		if err != nil {
			t.Fatal(err)
		}
		found, err := c.HangingTransactions(t.Context(), "t", 15*time.Minute)
		c.Close()
		if len(found) > 0 || err == nil || !strings.Contains(err.Error(), "cannot tell which transactions hang") {
			t.Errorf("without %s: %+v, %v", gone, found, err)
		}
	}
}
