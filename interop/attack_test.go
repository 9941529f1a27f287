//go:build interop

package interop

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

// The attacks come from one client with a login, and with permissions for its own topic and group. Meanwhile another
// client produces and consumes. The broker may use attackMemory (docs/reference/limits.md).
const (
	attackMemory = 768 << 20
	attackerHost = "127.0.0.66" // another address, so that limits by address distinguish the clients
)

// target is a broker under attack.
type target struct {
	*broker
	t      *testing.T
	tester *ordinaryClient
}

func startTarget(t *testing.T, properties ...string) *target {
	t.Helper()
	t.Setenv("GOMEMLIMIT", strconv.Itoa(attackMemory))
	b := startBroker(t, append([]string{
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"inter.broker.listener.name=PLAINTEXT",
		`listener.name.plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="broker" password="b" ` +
			`user_broker="b" user_mallory="m" user_alice="a";`,
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:broker;User:alice",
		"offsets.topic.replication.factor=1", "offsets.topic.num.partitions=2", "group.initial.rebalance.delay.ms=0",
		"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "transaction.state.log.num.partitions=2",
		"share.coordinator.state.topic.num.partitions=2",
		"delegation.token.secret.key=s", "auto.create.topics.enable=false", "klamm.login.timeout.ms=3000",
	}, properties...)...)
	x := &target{broker: b, t: t}
	adm := kadm.NewClient(x.client("alice", "a"))
	for topic, partitions := range map[string]int32{"ordinary": 1, "mallory": 100} {
		if made, err := adm.CreateTopic(t.Context(), partitions, 1, nil, topic); err != nil || made.Err != nil {
			t.Fatal(err, made.Err)
		}
	}
	mallory := func() *kadm.ACLBuilder { return kadm.NewACLs().Allow("User:mallory").AllowHosts("*") }
	for _, rules := range []*kadm.ACLBuilder{
		mallory().Topics("mallory").Groups("mallory").TransactionalIDs("mallory").ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpAll),
		mallory().Clusters().Operations(kadm.OpDescribe, kadm.OpDescribeConfigs, kadm.OpIdempotentWrite),
	} {
		made, err := adm.CreateACLs(t.Context(), rules)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range made {
			if r.Err != nil {
				t.Fatal(r.Err)
			}
		}
	}
	x.tester = x.startOrdinaryClient()
	return x
}

func (x *target) client(user, password string, opts ...kgo.Opt) *kgo.Client {
	x.t.Helper()
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(x.Addr), kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()))...)
	if err != nil {
		x.t.Fatal(err)
	}
	x.t.Cleanup(cl.Close)
	return cl
}

// ordinaryClient writes a record, reads it, and repeats this. It is a separate process, so that it does not share a
// scheduler with the attackers.
type ordinaryClient struct {
	served atomic.Int64 // records that were written and read
	stop   func()

	mu    sync.Mutex
	times []time.Duration // of the records since the last call of latencies
}

func (o *ordinaryClient) note(took time.Duration) {
	o.mu.Lock()
	o.times = append(o.times, took)
	o.mu.Unlock()
	o.served.Add(1)
}

// stalled is the time after which a record counts as not served.
const stalled = 30 * time.Second

// latencies returns the times of the records that the client completes in the given time, and of at least one.
func (o *ordinaryClient) latencies(d time.Duration) []time.Duration {
	o.mu.Lock()
	o.times = nil
	o.mu.Unlock()
	first, end := o.served.Load(), time.Now().Add(d)
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for now := range tick.C {
		if now.After(end) && o.served.Load() > first {
			break
		} else if now.After(end.Add(stalled)) {
			return []time.Duration{stalled}
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.times)
}

func (x *target) startOrdinaryClient() *ordinaryClient {
	x.t.Helper()
	cmd := exec.CommandContext(x.t.Context(), os.Args[0], "-test.run=^TestOrdinaryClient$")
	cmd.Env = append(os.Environ(), "KLAMM_INTEROP_BINARY="+testcluster.Binary(), "KLAMM_ATTACK_TARGET="+x.Addr)
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		x.t.Fatal(err)
	}
	o, done := &ordinaryClient{}, make(chan struct{})
	go func() {
		defer close(done)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if text, isFault := strings.CutPrefix(lines.Text(), "fault: "); isFault {
				x.t.Errorf("the ordinary client: %s", text)
			} else if nanos, err := strconv.ParseInt(strings.TrimPrefix(lines.Text(), "served in ns "), 10, 64); err == nil {
				o.note(time.Duration(nanos))
			}
		}
	}()
	o.stop = sync.OnceFunc(func() { _ = cmd.Process.Kill(); <-done; _ = cmd.Wait() })
	x.t.Cleanup(o.stop)
	testcluster.Await(x.t, "the ordinary client is served", func() (bool, string) { return o.served.Load() > 10, "" })
	return o
}

// TestOrdinaryClient is the process of an ordinaryClient.
func TestOrdinaryClient(t *testing.T) {
	addr := os.Getenv("KLAMM_ATTACK_TARGET")
	if addr == "" {
		t.Skip("started by the tests of attacks")
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.SASL(plain.Auth{User: "alice", Pass: "a"}.AsMechanism()),
		kgo.DefaultProduceTopic("ordinary"), kgo.ConsumeTopics("ordinary"), kgo.ProducerLinger(0), kgo.FetchMaxWait(time.Second))
	if err != nil {
		t.Fatal(err)
	}
	for n := 0; ; n++ {
		want, began := strconv.Itoa(n), time.Now()
		if err := cl.ProduceSync(t.Context(), kgo.StringRecord(want)).FirstErr(); err != nil {
			fmt.Println("fault: cannot write:", err)
			return
		}
		for got := ""; got != want; {
			fetched := cl.PollFetches(t.Context())
			if err := fetched.Err(); err != nil {
				fmt.Println("fault: cannot read:", err)
				return
			}
			fetched.EachRecord(func(r *kgo.Record) { got = string(r.Value) })
		}
		fmt.Println("served in ns", time.Since(began).Nanoseconds())
	}
}

// rate returns the records per second of the ordinary client while f ran.
func (o *ordinaryClient) rate(f func()) float64 {
	before, began := o.served.Load(), time.Now()
	f()
	return float64(o.served.Load()-before) / time.Since(began).Seconds()
}

// attacker is a connection that sends the given bytes and ignores the answers.
type attacker struct {
	net.Conn
	answers atomic.Int64
	bytes   atomic.Int64
	ended   chan struct{}
}

// logIn opens a connection from the attacker's address. It logs in unless user is empty.
func (x *target) logIn(user, password string) (net.Conn, error) {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(attackerHost)}, Timeout: 5 * time.Second}
	c, err := d.Dial("tcp", x.Addr)
	if err != nil {
		return nil, err
	}
	if user != "" {
		shake, login := kmsg.NewPtrSASLHandshakeRequest(), kmsg.NewPtrSASLAuthenticateRequest()
		shake.Version, shake.Mechanism = 1, "PLAIN"
		login.Version, login.SASLAuthBytes = 1, []byte("\x00"+user+"\x00"+password)
		for _, req := range []kmsg.Request{shake, login} {
			if _, err := c.Write(encoded(req)); err != nil {
				return nil, err
			}
			if _, err := readAnswer(c); err != nil {
				return nil, fmt.Errorf("log in: %w", err)
			}
		}
	}
	return c, nil
}

// attack is like logIn, and counts the answers.
func (x *target) attack(user, password string) (*attacker, error) {
	c, err := x.logIn(user, password)
	if err != nil {
		return nil, err
	}
	a := &attacker{Conn: c, ended: make(chan struct{})}
	go func() {
		defer close(a.ended)
		for {
			n, err := readAnswer(c)
			if err != nil {
				return
			}
			a.answers.Add(1)
			a.bytes.Add(n)
		}
	}()
	return a, nil
}

func readAnswer(r io.Reader) (int64, error) {
	var size [4]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return 0, err
	}
	return io.CopyN(io.Discard, r, int64(binary.BigEndian.Uint32(size[:])))
}

func encoded(req kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("mallory")).AppendRequest(nil, req, 7)
}

// ask sends requests on a new connection and waits until they are answered, the connection is closed, or the
// timeout is over.
func (x *target) ask(timeout time.Duration, frames ...[]byte) (answers, size int64, closed bool) {
	a, err := x.attack("mallory", "m")
	if err != nil {
		x.t.Errorf("the attacker cannot log in: %v", err)
		return 0, 0, true
	}
	defer a.Close()
	over := time.After(timeout)
	go func() {
		for _, f := range frames {
			if _, err := a.Write(f); err != nil {
				return
			}
		}
	}()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for a.answers.Load() < int64(len(frames)) {
		select {
		case <-a.ended:
			return a.answers.Load(), a.bytes.Load(), true
		case <-over:
			return a.answers.Load(), a.bytes.Load(), false
		case <-tick.C:
		}
	}
	return a.answers.Load(), a.bytes.Load(), false
}

// peakMiB returns the peak memory of the process since the last call.
func (x *target) peakMiB() int {
	pid := x.Pid()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err == nil {
		err = os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0) // resets the mark
	}
	m := regexp.MustCompile(`VmHWM:\s+(\d+) kB`).FindSubmatch(status)
	if err != nil || m == nil {
		x.t.Fatalf("the broker is gone: %v\n%s", err, x.Log.Tail(60))
	}
	kib, _ := strconv.Atoi(string(m[1]))
	return kib / 1024
}

func (x *target) metric(name string) float64 {
	_, text := x.Get("/metrics")
	m := regexp.MustCompile(`(?m)^` + name + ` (\S+)$`).FindStringSubmatch(text)
	if m == nil {
		x.t.Fatalf("no metric %s", name)
	}
	v, err := strconv.ParseFloat(m[1], 64)
	if err != nil {
		x.t.Fatal(err)
	}
	return v
}

// settled waits until the broker has freed the resources of the attack.
func (x *target) settled(goroutines, files float64) {
	x.t.Helper()
	testcluster.Await(x.t, "what the attack took is given back", func() (bool, string) {
		memory, g, f := x.metric("klamm_client_memory_bytes"), x.metric("go_goroutines"), x.metric("process_open_fds")
		return memory < 4<<20 && g <= goroutines+30 && f <= files+30, fmt.Sprintf("%.0f bytes, %.0f goroutines (%.0f before), %.0f files (%.0f before)", memory, g, goroutines, f, files)
	})
}

func (x *target) alive() {
	x.t.Helper()
	if !x.Running() {
		x.t.Fatalf("the broker is gone:\n%s", x.Log.Tail(60))
	}
	if x.Log.Contains("panic") {
		x.t.Errorf("something panicked:\n%s", x.Log.Tail(60))
	}
}

// Every request that clients may send uses no more memory than the limit, with arrays of many equal, many different,
// empty and nested entries. The other client continues.
func TestNoRequestTakesABrokerDown(t *testing.T) {
	x := startTarget(t)
	size, isLong := 60<<10, isLongAttack()
	if isLong {
		size = 6 << 20
	}
	goroutines, files := x.metric("go_goroutines"), x.metric("process_open_fds")
	type cost struct {
		name   string
		peak   int
		took   time.Duration
		answer int64
		rate   float64
	}
	var costs []cost
	x.peakMiB()
	only := os.Getenv("KLAMM_ATTACK_KEY")
	for key, versions := range x.servedKeys() {
		if only != "" && only != strconv.Itoa(int(key)) {
			continue
		}
		fillings, versions := []filling{equal, distinct, empty, nested}, slices.Compact(versions[:])
		if !isLong {
			fillings, versions = fillings[1:2], versions[len(versions)-1:]
		}
		for _, how := range fillings {
			for _, version := range versions {
				for _, req := range hostileRequests(key, version, how, size) {
					frame := encoded(req.Request)
					name := fmt.Sprintf("%s v%d %s of %s, %d KiB", kmsg.NameForKey(key), version, how, req.field, len(frame)>>10)
					began := time.Now()
					var answers, bytes int64
					var closed bool
					rate := x.tester.rate(func() { answers, bytes, closed = x.ask(20*time.Second, frame, frame) })
					took := time.Since(began)
					if answers < 2 && !closed {
						t.Errorf("%s (%d bytes) was not answered within %v", name, len(frame), took)
					}
					x.alive()
					costs = append(costs, cost{name, x.peakMiB(), took, bytes, rate})
				}
			}
		}
	}
	if len(costs) == 0 {
		t.Skip("no array in this request")
	}
	slices.SortFunc(costs, func(a, b cost) int { return cmp.Compare(b.peak, a.peak) })
	for _, c := range costs[:min(8, len(costs))] {
		t.Logf("%4d MiB  %8s  %9d bytes  %s", c.peak, c.took.Round(time.Millisecond), c.answer, c.name)
	}
	if costs[0].peak > attackMemory>>20 {
		t.Errorf("%s took the broker to %d MiB", costs[0].name, costs[0].peak)
	}
	slices.SortFunc(costs, func(a, b cost) int { return cmp.Compare(b.took, a.took) })
	for _, c := range costs[:min(8, len(costs))] {
		t.Logf("%8s  %4.0f records/s of others  %s", c.took.Round(time.Millisecond), c.rate, c.name)
	}
	x.settled(goroutines, files)
}

// servedKeys returns the keys of the broker's requests, with the lowest and highest version that kmsg has.
func (x *target) servedKeys() map[int16][2]int16 {
	resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(x.t.Context(), x.client("alice", "a"))
	if err != nil {
		x.t.Fatal(err)
	}
	out := map[int16][2]int16{}
	for _, k := range resp.ApiKeys {
		if req := kmsg.RequestForKey(k.ApiKey); req != nil && k.ApiKey != 17 && k.ApiKey != 36 {
			out[k.ApiKey] = [2]int16{k.MinVersion, min(k.MaxVersion, req.MaxVersion())}
		}
	}
	return out
}
