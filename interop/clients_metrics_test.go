//go:build interop

package interop

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// subscribe turns client metrics on, and changes the subscription with Kafka's tool.
func (o clientsOperator) subscribe(t *testing.T, options string) {
	t.Helper()
	o.run(t, "klamm client metrics on; klamm kafka-client-metrics.sh --alter --name klamm --bootstrap-server "+o.brokers+" "+options)
}

// awaitClient waits until the application with a client id is as wanted.
func (o clientsOperator) awaitClient(t *testing.T, id, what string, holds func(klammapi.Client) bool) {
	t.Helper()
	testcluster.Await(t, id+" "+what, func() (bool, string) {
		all, err := o.clients(t.Context(), "describe", id)
		return slices.ContainsFunc(all, holds), fmt.Sprintf("%+v, %v", all, err)
	})
}

func reports(name string, low, high float64) func(klammapi.Client) bool {
	return func(c klammapi.Client) bool {
		v, ok := c.Reported[name]
		return ok && low <= v && v <= high
	}
}

func TestClientsReportTheirMetricsAndKeepWorking(t *testing.T) {
	libraries, ca := startClientLibraries(t), testcluster.NewCA(t)
	_, operator, addresses := startGuarded(t, ca, "SECURED:SASL_SSL")
	operator.run(t, "klamm topic create shop")
	operator.createUser(t, "shop", allowAll)
	operator.subscribe(t, "--interval 2000")
	var apps []*instance
	for _, l := range libraries {
		for role, pause := range map[string]time.Duration{"producer": 200 * time.Millisecond, "eager": 0, "sleepy": 3 * time.Second} {
			id := l.name + "-" + role
			o := orderFor("shop", addresses["SECURED"], ca).with(clientSettings{"client.id": id})
			if o.PauseMs = pause.Milliseconds(); role != "producer" {
				o.Settings["group.id"], o.Topic = id, feedTopic
			}
			apps = append(apps, l.start(t, o))
		}
	}
	allWork := func() {
		t.Helper()
		for range 3 { // the sleepy consumers make that last several intervals
			var wanted []int64
			for _, app := range apps {
				wanted = append(wanted, app.worked.Load()+1)
			}
			for i, app := range apps {
				app.awaitWork(wanted[i] - app.worked.Load())
			}
		}
	}
	allWork()
	// Java reports little more than one half for a consumer that only waits.
	for l, idle := range map[string]float64{javaClient: 0.35, librdkafka: 0.7} {
		operator.awaitClient(t, l+"-sleepy", "is seldom idle", reports(klammapi.PollIdleRatio, 0, 0.2))
		operator.awaitClient(t, l+"-eager", "is mostly idle", reports(klammapi.PollIdleRatio, idle, 1))
		operator.awaitClient(t, l+"-producer", "has a latency", reports("producer.request.latency.max", 0.001, 60_000))
	}
	// librdkafka only counts the connections after its first subscription.
	for l, least := range map[string]float64{javaClient: 1, librdkafka: 0, franzGo: 1} {
		operator.awaitClient(t, l+"-producer", "has connected", reports(klammapi.ProducerConnections, least, 100))
	}
	t.Log(operator.run(t, "klamm client describe shop"))

	for _, options := range []string{"--metrics '*'", "--metrics no.such.metric", "--match client_id=nobody"} {
		operator.subscribe(t, options)
		allWork()
	}
	operator.run(t, "klamm client metrics off")
	allWork()
	for _, app := range apps {
		if errors := app.errors.tail(3); errors != "" {
			t.Errorf("%s has ended: %s", app.name, errors)
		}
	}
}

func TestAJavaProducerThatWasCutOffReportsItsLostRecords(t *testing.T) {
	jars, classes := testcluster.Installed(t, "KAFKA_JARS_4_4_0")+"/*", t.TempDir()
	command(t, "javac", "-proc:none", "-cp", jars, "-d", classes, testdataPath(t, "Batches.java")).ok(t)
	b, inner := newBroker(t, "broker.id=1"), testport.Address(t)
	link := startRelay(t, inner)
	b.Set("listeners=PLAINTEXT://"+b.Addr+",RELAYED://"+inner, "advertised.listeners=PLAINTEXT://"+b.Addr+",RELAYED://"+link.addr,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,RELAYED:PLAINTEXT")
	b.Start()
	operator := clientsOperator{b.Addr}
	operator.run(t, "klamm topic create orders")
	operator.subscribe(t, "--interval 3000")
	producer := &batchScene{t: t, topic: "orders", proxies: []*produceProxy{{addr: link.addr}},
		batchClient: batchClient{command: []string{"java", "-Xmx200M", "-XX:TieredStopAtLevel=1", "-cp", classes + ":" + jars, "Batches"}}}
	producer.start(3 * time.Second)
	producer.send("instance-id")
	producer.await("instance ")
	if out := producer.output.tail(10); !regexp.MustCompile(`instance [\w-]{22}\b`).MatchString(out) {
		t.Fatalf("clientInstanceId() has not returned an id: %s", out)
	}

	// If a push fails, Java waits five minutes before the next. So the cut comes soon after one.
	producer.send("first")
	producer.await("wrote first")
	seen := link.pushes.Load()
	testcluster.Await(t, "the producer pushes", func() (bool, string) { return link.pushes.Load() > seen, producer.output.tail(10) })
	producer.send("second")
	producer.await("wrote second")
	link.cut()
	producer.send("a", "b", "c")
	for _, value := range []string{"a", "b", "c"} {
		producer.await("failed " + value + " org.apache.kafka.common.errors.TimeoutException")
	}
	link.heal()

	operator.awaitClient(t, "producer-*", "failed to deliver three records", reports(klammapi.RecordsGivenUp, 3, 3))
	described := operator.run(t, "klamm client describe producer")
	if !strings.Contains(described, "It reports that it failed to deliver 3 records") {
		t.Errorf("the problem is missing:\n%s", described)
	}
	t.Log(described)
}

// relay passes connections to a broker, except while it is cut.
type relay struct {
	addr   string
	pushes atomic.Int64 // of metrics

	mu   sync.Mutex // guards the fields below
	link context.Context
	end  context.CancelFunc
}

func startRelay(t *testing.T, target string) *relay {
	l := orFatal(net.Listen("tcp", "127.0.0.1:0"))(t)
	r := &relay{addr: l.Addr().String()}
	r.heal()
	t.Cleanup(func() {
		l.Close()
		r.cut()
	})
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go r.serve(client, target)
		}
	}()
	return r
}

func (r *relay) serve(client net.Conn, target string) {
	defer client.Close()
	r.mu.Lock()
	link := r.link
	r.mu.Unlock()
	server, err := new(net.Dialer).DialContext(link, "tcp", target)
	if err != nil {
		return
	}
	defer context.AfterFunc(link, func() { client.Close() })()
	go copyFrames(client, server, func([]byte) {})
	copyFrames(server, client, func(frame []byte) {
		if kmsg.Key(binary.BigEndian.Uint16(frame)) == kmsg.PushTelemetry {
			r.pushes.Add(1)
		}
	})
}

func (r *relay) cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.end()
}

func (r *relay) heal() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.link, r.end = context.WithCancel(context.Background())
}
