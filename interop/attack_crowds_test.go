//go:build interop

package interop

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/record"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// crowd is an attack with many connections at the same time.
type crowd struct {
	name        string
	connections int
	anonymous   bool // the connections do not log in
	// finishes waits for the last answers, so that delayed requests do not run beside the next crowd.
	finishes bool
	// frames returns the requests of a connection in its nth round.
	frames func(connection, round int) [][]byte
	// act is one round of a crowd without frames.
	act func(ctx context.Context, connection int)

	sent atomic.Int64 // requests
}

// zeros is a batch of a few kilobytes. Decompressed, it has a record of 64 MiB.
var zeros = sync.OnceValue(func() []byte {
	b := record.NewBuilder(record.BuilderOptions{Compression: record.Compression{Codec: record.Gzip}})
	b.Append(time.Now().UnixMilli(), nil, make([]byte, 64<<20))
	raw, err := b.Build()
	if err != nil {
		panic(err)
	}
	return raw
})

func produceFrame(topic string, partition int32, records []byte) []byte {
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.Acks, req.TimeoutMillis = 9, 1, 5000
	rt, rp := kmsg.NewProduceRequestTopic(), kmsg.NewProduceRequestTopicPartition()
	rt.Topic, rp.Partition, rp.Records = topic, partition, records
	rt.Partitions = append(rt.Partitions, rp)
	req.Topics = append(req.Topics, rt)
	return encoded(req)
}

func fetchRequest(version int16, topic string, partitions int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxWaitMillis, req.MinBytes, req.MaxBytes = version, 10, 1, 1<<30
	rt := kmsg.NewFetchRequestTopic()
	rt.Topic = topic
	for p := range partitions {
		rp := kmsg.NewFetchRequestTopicPartition()
		rp.Partition, rp.PartitionMaxBytes = p, 1<<30
		rt.Partitions = append(rt.Partitions, rp)
	}
	req.Topics = append(req.Topics, rt)
	return req
}

func crowds() []*crowd {
	var expensive [][]byte
	for _, key := range []int16{3, 9, 10, 15, 2, 61, 65, 75, 32} { // reads with many entries
		for _, r := range hostileRequests(key, kmsg.RequestForKey(key).MaxVersion(), distinct, 300<<10) {
			if key != 3 || r.field == "Topics" {
				r.SetVersion(min(r.MaxVersion(), map[int16]int16{3: 12, 9: 9, 10: 6, 15: 5, 2: 9, 32: 4}[key]))
				expensive = append(expensive, encoded(r.Request))
			}
		}
	}
	join := func(connection, round int) []byte {
		req := kmsg.NewPtrJoinGroupRequest()
		req.Version, req.Group, req.ProtocolType, req.SessionTimeoutMillis = 3, fmt.Sprintf("mallory-%d-%d", connection, round), "consumer", 6000
		p := kmsg.NewJoinGroupRequestProtocol()
		p.Name, p.Metadata = "range", make([]byte, 2000)
		req.Protocols = append(req.Protocols, p)
		return encoded(req)
	}
	small := encoded(func() kmsg.Request {
		r := kmsg.NewPtrFindCoordinatorRequest()
		r.Version, r.CoordinatorKey = 2, "mallory"
		return r
	}())
	versions := encoded(kmsg.NewPtrApiVersionsRequest())
	repeat := func(frame []byte, n int) [][]byte {
		out := make([][]byte, n)
		for i := range out {
			out[i] = frame
		}
		return out
	}
	return []*crowd{
		{name: "expensive requests", connections: 24, frames: func(c, n int) [][]byte { return [][]byte{expensive[(c+n)%len(expensive)]} }},
		{name: "batches that decompress to much", connections: 12, frames: func(c, _ int) [][]byte { return [][]byte{produceFrame("mallory", int32(c), zeros())} }},
		{name: "an old consumer's fetches of them", connections: 12, frames: func(int, int) [][]byte { return [][]byte{encoded(fetchRequest(2, "mallory", 12))} }},
		{name: "small requests", connections: 50, frames: func(int, int) [][]byte { return repeat(small, 50) }},
		{name: "small requests before the login", connections: 50, anonymous: true, frames: func(int, int) [][]byte { return repeat(versions, 50) }},
		{name: "invalid requests after the login", connections: 50, frames: func(int, int) [][]byte { return [][]byte{[]byte("GET ")} }},
		{name: "new groups", connections: 20, frames: func(c, n int) [][]byte { return [][]byte{join(c, n)} }},
		{name: "producer ids", connections: 20, frames: func(int, int) [][]byte {
			r := kmsg.NewPtrInitProducerIDRequest()
			r.Version = 1
			return repeat(encoded(r), 20)
		}},
		{name: "transactional ids", connections: 10, frames: func(c, n int) [][]byte {
			r := kmsg.NewPtrInitProducerIDRequest()
			id := fmt.Sprintf("mallory-%d-%d", c, n)
			r.Version, r.TransactionalID, r.TransactionTimeoutMillis = 1, &id, 1000
			return [][]byte{encoded(r)}
		}},
		{name: "delegation tokens", connections: 10, frames: func(int, int) [][]byte {
			r := kmsg.NewPtrCreateDelegationTokenRequest()
			r.Version = 1
			return [][]byte{encoded(r)}
		}},
	}
}

// always returns the frames of a crowd that repeats one request.
func always(req kmsg.Request) func(int, int) [][]byte {
	frames := [][]byte{encoded(req)}
	return func(int, int) [][]byte { return frames }
}

// changingCrowds send small requests that change the broker or its store, or only pretend to.
func changingCrowds() []*crowd {
	session := fetchRequest(12, "mallory", 100)
	session.SessionEpoch, session.MaxBytes, session.MaxWaitMillis = 0, 0, 0
	return []*crowd{
		{name: "new fetch sessions", connections: 20, frames: always(session)},
		{name: "changes of settings", connections: 10, frames: always(&kmsg.AlterConfigsRequest{
			Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "mallory"}}})},
		{name: "validations of large topics", connections: 10, frames: always(&kmsg.CreateTopicsRequest{Version: 5, ValidateOnly: true,
			Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "mallory-large", NumPartitions: 100_000, ReplicationFactor: 1}}})},
	}
}

// run keeps the crowd busy until ctx ends and returns the number of answered requests. It replaces connections that the
// broker closes.
func (c *crowd) run(ctx context.Context, x *target) (answers int64) {
	var mu sync.Mutex
	var all sync.WaitGroup
	for i := range c.connections {
		all.Go(func() {
			for c.act != nil && ctx.Err() == nil {
				c.sent.Add(1)
				c.act(ctx, i)
				mu.Lock()
				answers++
				mu.Unlock()
			}
			for round := 0; ctx.Err() == nil; {
				user := "mallory"
				if c.anonymous {
					user = ""
				}
				a, err := x.attack(user, "m")
				if err != nil {
					select {
					case <-time.After(100 * time.Millisecond):
					case <-ctx.Done():
					}
					continue
				}
				stop := context.AfterFunc(ctx, func() { _ = a.Close() })
				if c.finishes {
					stop()
				}
				for sent := int64(0); ctx.Err() == nil; round++ {
					var err error
					for _, f := range c.frames(i, round) {
						if _, err = a.Write(f); err != nil {
							break
						}
						sent++
						c.sent.Add(1)
					}
					if err != nil || !a.awaitAnswers(sent) {
						break
					}
				}
				stop()
				_ = a.Close()
				<-a.ended
				mu.Lock()
				answers += a.answers.Load()
				mu.Unlock()
			}
		})
	}
	all.Wait()
	return answers
}

func (a *attacker) awaitAnswers(n int64) bool {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for a.answers.Load() < n {
		select {
		case <-a.ended:
			return false
		case <-tick.C:
		}
	}
	return true
}

// during returns the latencies of the other client while the crowd is busy.
func (x *target) during(c *crowd, phase time.Duration) (latencies []time.Duration, answers int64) {
	x.t.Helper()
	ctx, stop := context.WithCancel(x.t.Context())
	done := make(chan int64, 1)
	before := c.sent.Load()
	go func() { done <- c.run(ctx, x) }()
	testcluster.Await(x.t, c.name+" have begun", func() (bool, string) {
		n := c.sent.Load() - before
		return n >= int64(c.connections), fmt.Sprint(n)
	})
	latencies = x.tester.latencies(phase)
	stop()
	return latencies, <-done
}

// quantile returns the latency that a part of the records does not exceed.
func quantile(latencies []time.Duration, part float64) time.Duration {
	slices.Sort(latencies)
	return latencies[int(part*float64(len(latencies)-1))]
}

// Many connections of one client send the most expensive requests at the same time. Another client is still served. The
// broker stays below its memory limit and frees the memory afterwards.
func TestACrowdDoesNotCostTheOthers(t *testing.T) {
	// Transactional ids keep their memory until they expire, which takes a week by default.
	x := startTarget(t, "transactional.id.expiration.ms=10000", "transaction.remove.expired.transaction.cleanup.interval.ms=5000")
	goroutines, files := x.metric("go_goroutines"), x.metric("process_open_fds")
	x.withstand(append(crowds(), changingCrowds()...))
	x.settled(goroutines, files)
}

// withstand lets each crowd attack the broker, which must live, stay within its memory and serve the other client.
func (x *target) withstand(crowds []*crowd) {
	phase := 500 * time.Millisecond
	if isLongAttack() {
		phase = 20 * time.Second
	}
	only := os.Getenv("KLAMM_ATTACK_CROWD")
	for _, c := range crowds {
		if !strings.Contains(c.name, only) {
			continue
		}
		x.t.Run(c.name, func(t *testing.T) {
			x.peakMiB()
			latencies, answers := x.during(c, phase)
			x.alive()
			peak := x.peakMiB()
			t.Logf("%d requests took %d MiB; of %d records of the other client, half took at most %v and all %v",
				answers, peak, len(latencies), quantile(latencies, 0.5), quantile(latencies, 1))
			if peak > attackMemory>>20 {
				t.Errorf("the broker took %d MiB", peak)
			}
			if quantile(latencies, 1) >= stalled {
				t.Error("the other client is not served")
			}
		})
	}
}

// On every port, the broker closes connections that send nothing or only a byte now and then. The other client
// continues.
func TestSlowSendersDoNotKeepTheirConnections(t *testing.T) {
	etcd := testport.Address(t)
	x := startTarget(t, securedMember(t, etcd)...)
	goroutines, files := x.metric("go_goroutines"), x.metric("process_open_fds")
	web := strings.TrimPrefix(x.Web, "http://")
	const each = 200
	var open atomic.Int64
	var all sync.WaitGroup
	const form = "POST /login HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: 9000\r\n\r\n"
	const handshake = "\x16\x03\x01\x10\x00" // announces 4 KiB of TLS
	for port, bytes := range map[string]string{etcd: handshake, x.Addr: "\x00\x00\x10\x00\x00\x12\x00\x03", web: "GET /metrics HTTP/1.1\r\nHost: localhost\r\n"} {
		for n := range each {
			c, err := net.DialTimeout("tcp", port, 5*time.Second)
			if err != nil {
				t.Fatal(err)
			}
			if port == web && n%2 == 0 { // only the body is slow
				_, _ = c.Write([]byte(form))
			}
			open.Add(1)
			all.Go(func() {
				defer open.Add(-1)
				defer c.Close()
				for i := 0; ; i++ {
					if _, err := c.Write([]byte{bytes[i%len(bytes)]}); err != nil {
						return
					}
					_ = c.SetReadDeadline(time.Now().Add(500 * time.Millisecond))
					if _, err := c.Read(make([]byte, 1)); err != nil && !os.IsTimeout(err) {
						return
					}
				}
			})
		}
	}
	if rate := x.tester.rate(func() { time.Sleep(time.Second) }); rate < 1 {
		t.Errorf("the other client got through %.1f records/s", rate)
	}
	testcluster.Await(t, "all slow connections are closed", func() (bool, string) { n := open.Load(); return n == 0, fmt.Sprint(n, " are open") })
	all.Wait()
	x.alive()
	x.settled(goroutines, files)
}

// securedMember returns the settings for an etcd member with certificates at an address.
func securedMember(t *testing.T, addr string) []string {
	t.Helper()
	dir, member := t.TempDir(), "etcd.cluster=1@"+addr
	file := filepath.Join(dir, "server.properties")
	if err := os.WriteFile(file, []byte("broker.id=1\n"+member), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(testcluster.Binary(), "cluster", "certificates", filepath.Join(dir, "certificates"), "--config", file).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return append(regexp.MustCompile(`etcd\.tls\.(ca|cert|key)=\S+`).FindAllString(string(out), 3), member)
}
