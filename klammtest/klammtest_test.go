package klammtest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/twmb/franz-go/pkg/sr"

	"klamm/internal/testkit/testport"
)

func connect(t *testing.T, c *Cluster, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	if config := c.TLSConfig(); config != nil {
		options = append(options, kgo.DialTLSConfig(config))
	}
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.Addrs()...), kgo.MetadataMinAge(10*time.Millisecond))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(t *testing.T, try func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	must(t, until(ctx, try))
}

// wantRecords reads the records "0", "1" and so on from the only partition of topic t.
func wantRecords(t *testing.T, c *Cluster, n int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	client := connect(t, c, kgo.ConsumeTopics("t"))
	for read := 0; read < n; {
		for _, r := range client.PollFetches(ctx).Records() {
			if string(r.Value) != fmt.Sprint(read) {
				t.Fatalf("record %d is %q", read, r.Value)
			}
			read++
		}
		must(t, ctx.Err())
	}
}

func TestRecordsSurviveStopsAndKillsOfEveryBroker(t *testing.T) {
	t.Parallel()
	c := Start(t, Brokers(3), Topic("t", 1, "min.insync.replicas=2"))
	addrs := fmt.Sprint(c.Addrs())
	client := connect(t, c, kgo.DefaultProduceTopic("t"))
	for i, end := range []func(int) error{c.Kill, c.Stop, c.Kill} {
		must(t, end(i+1))
		if conn, err := net.Dial("tcp", c.Addrs()[i]); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Fatalf("a broker that is down: %v, %v", conn, err)
		}
		must(t, client.ProduceSync(t.Context(), kgo.StringRecord(fmt.Sprint(i))).FirstErr())
		must(t, c.Restart(i+1))
	}
	wantRecords(t, c, 3)
	if now := fmt.Sprint(c.Addrs()); now != addrs {
		t.Errorf("the addresses were %s, and are %s", addrs, now)
	}
}

func TestTheOnlyBrokerReturnsWithItsRecords(t *testing.T) {
	t.Parallel()
	c := Start(t, Topic("t", 1))
	client := connect(t, c, kgo.DefaultProduceTopic("t"))
	running := func(int) error { return nil }
	for i, end := range []func(int) error{c.Kill, c.Stop, running} {
		must(t, client.ProduceSync(t.Context(), kgo.StringRecord(fmt.Sprint(i))).FirstErr())
		must(t, errors.Join(end(1), end(1), c.Restart(1)))
	}
	wantRecords(t, c, 3)
}

func TestTopicsHaveTheirPartitionsReplicasAndSettings(t *testing.T) {
	t.Parallel()
	c := Start(t, Brokers(2), Topic("a", 5), Topic("b", 1, "cleanup.policy=compact,delete"), Setting("message.max.bytes", "5000"))
	admin := kadm.NewClient(connect(t, c))
	topics, err := admin.ListTopics(t.Context())
	must(t, err)
	if a := topics["a"].Partitions; len(topics) != 2 || len(a) != 5 || a.NumReplicas() != 2 {
		t.Errorf("topics %+v", topics)
	}
	described, err := admin.DescribeTopicConfigs(t.Context(), "b")
	must(t, err)
	got := map[string]string{}
	for _, setting := range described[0].Configs {
		got[setting.Key] = setting.MaybeValue()
	}
	if got["cleanup.policy"] != "compact,delete" || got["max.message.bytes"] != "5000" {
		t.Errorf("settings %v", got)
	}
}

func TestUsersLogInWithEveryMechanismAndObeyAccessRules(t *testing.T) {
	t.Parallel()
	const name, password = "first user@example.org", `a "quoted" \ pass;word`
	c := Start(t, Brokers(2), TLS(), User(name, password), User("admin", "x"), Topic("t", 1),
		Setting("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"), Setting("super.users", "User:admin"))
	right := scram.Auth{User: name, Pass: password}
	for _, m := range []sasl.Mechanism{plain.Auth{User: name, Pass: password}.AsMechanism(), right.AsSha256Mechanism(), right.AsSha512Mechanism()} {
		err := connect(t, c, kgo.SASL(m)).ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr()
		if !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Errorf("%s without a rule: %v", m.Name(), err)
		}
	}
	admin := connect(t, c, kgo.SASL(plain.Auth{User: "admin", Pass: "x"}.AsMechanism()))
	must(t, admin.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
	if err := connect(t, c, kgo.SASL(plain.Auth{User: name, Pass: "x"}.AsMechanism())).Ping(t.Context()); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("a wrong password: %v", err)
	}
	if text, err := os.ReadFile(c.CAFile()); !strings.Contains(string(text), "BEGIN CERTIFICATE") {
		t.Errorf("the authority's file: %q, %v", text, err)
	}
}

func TestGroupsAndTransactionsCanBeginWhileABrokerIsDown(t *testing.T) {
	t.Parallel()
	c := Start(t, Brokers(3))
	must(t, c.Kill(2))
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	must(t, c.brokers[0].await(ctx, func(m *kmsg.MetadataResponse) error {
		for _, topic := range m.Topics {
			for _, p := range topic.Partitions {
				if p.Leader < 0 || p.Leader == 2 || len(p.Replicas) != 3 {
					return fmt.Errorf("%s has the partition %+v", *topic.Topic, p)
				}
			}
		}
		if len(m.Topics) != 3 {
			return fmt.Errorf("%d internal topics, want one for each of the three coordinators", len(m.Topics))
		}
		return nil
	}))
}

func TestTheRegistryHasTheUsersAndOutlivesABroker(t *testing.T) {
	t.Parallel()
	c := Start(t, Brokers(3), Registry(), TLS(), User("app", "secret"))
	if err := c.Stop(1); err != nil {
		t.Fatal(err)
	}
	for password, isRight := range map[string]bool{"secret": true, "wrong": false} {
		registry, err := sr.NewClient(sr.URLs(c.RegistryURLs()...), sr.DialTLSConfig(c.TLSConfig()), sr.BasicAuth("app", password))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := registry.CreateSchema(t.Context(), "orders-value", sr.Schema{Schema: `"int"`}); (err == nil) != isRight {
			t.Errorf("with the password %s: %v", password, err)
		}
	}
}

func TestMistakesAreNamed(t *testing.T) {
	t.Parallel()
	for want, options := range map[string][]Option{
		"at least one broker":    {Brokers(0)},
		"num.partitions":         {Brokers(2), Setting("num.partitions", "many")},
		"mean num.partitions?":   {Setting("num.partition", "3")},
		"name: retention.mss":    {Topic("t", 1, "retention.mss=1")},
		"add the option User":    {Setting("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer")},
		"chooses listeners":      {Setting("listeners", "PLAINTEXT://:9092")},
		"cannot have 0":          {Topic("t", 0)},
		"the form key=value":     {Topic("t", 1, "compact")},
		"create topic two words": {Topic("two words", 1)},
	} {
		if _, err := New(options...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
	c := Start(t)
	if err := c.Kill(0); err == nil || !strings.Contains(err.Error(), "the ids are 1 to 1") {
		t.Errorf("broker 0: %v", err)
	}
	must(t, c.Close())
	if err := c.Restart(1); err == nil || !strings.Contains(err.Error(), "closed") {
		t.Errorf("a restart after Close: %v", err)
	}
}

func TestCloseReportsABrokerThatHasEndedByItself(t *testing.T) {
	t.Parallel()
	c, err := New()
	must(t, err)
	p := c.brokers[0].process
	must(t, p.Cmd.Process.Signal(syscall.SIGKILL))
	<-p.ended
	if err := c.Close(); err == nil || !strings.Contains(err.Error(), "broker 1 has ended") {
		t.Errorf("Close returned %v", err)
	}
}

// It is not parallel, so that it only sees its own clusters.
func TestAClusterLeavesNothingBehind(t *testing.T) {
	tmp, err := os.MkdirTemp("", "t") // short enough for a socket
	must(t, err)
	defer os.RemoveAll(tmp)
	t.Setenv("TMPDIR", tmp)
	state := func() string {
		files, _ := os.ReadDir("/dev/fd")
		left, _ := os.ReadDir(tmp)
		return fmt.Sprintf("%d goroutines, %d open files, %d directories, memory limit %d", runtime.NumGoroutine(), len(files), len(left), debug.SetMemoryLimit(-1))
	}
	before := state()
	c, err := New(Topic("t", 1), User("u", "p"), TLS())
	must(t, err)
	last := c.store.Cmd.Process.Pid
	must(t, errors.Join(c.Kill(1), c.Restart(1), c.Close()))
	if _, err := New(Setting("num.partitions", "many")); err == nil {
		t.Error("a cluster with a wrong setting has started")
	}
	if err := syscall.Kill(last, 0); !errors.Is(err, syscall.ESRCH) {
		t.Errorf("the process of etcd is still there: %v", err)
	}
	eventually(t, func() error {
		if after := state(); after != before {
			return fmt.Errorf("before: %s; after: %s", before, after)
		}
		return nil
	})
}

func TestAClusterEndsWithATestBinaryThatIsKilled(t *testing.T) {
	const inner = "KLAMM_TEST_IS_KILLED"
	if os.Getenv(inner) != "" {
		c := Start(t)
		fmt.Println(c.Addrs()[0], c.dir)
		_, _ = os.Stdin.Read(make([]byte, 1)) // until the outer test kills this one, or ends
		return
	}
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), inner+"=1")
	_, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, errors.Join(err, cmd.Start()))
	line, err := bufio.NewReader(out).ReadString('\n')
	must(t, errors.Join(err, cmd.Process.Kill()))
	_ = cmd.Wait() // killed
	addr, dir, _ := strings.Cut(strings.TrimSpace(line), " ")
	if !strings.HasPrefix(addr, testport.Host) {
		t.Fatalf("the inner test printed %q", line)
	}
	eventually(t, func() error {
		if conn, err := net.Dial("tcp", addr); err == nil {
			return errors.Join(errors.New("the broker still listens"), conn.Close())
		}
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s is still there: %v", dir, err)
		}
		return nil
	})
}

func BenchmarkStart(b *testing.B) {
	for _, n := range []int{1, 3} {
		b.Run(fmt.Sprint(n, " brokers"), func(b *testing.B) {
			for b.Loop() {
				c, err := New(Brokers(n))
				if err != nil {
					b.Fatal(err)
				}
				b.StopTimer()
				if err := c.Close(); err != nil {
					b.Fatal(err)
				}
				b.StartTimer()
			}
		})
	}
}
