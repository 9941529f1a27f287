//go:build interop

package containers

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"golang.org/x/sync/errgroup"

	"klamm/internal/base/wait"
	"klamm/internal/testkit/testcluster"
)

const partitions = 8

// createSecrets creates the secrets of everything, and returns the settings of a client that trusts the brokers.
func (k *kubernetes) createSecrets() *tls.Config {
	hosts := []string{"*.klamm-brokers.default.svc.cluster.local"}
	for i := range nodes {
		hosts = append(hosts, nodeAddress(fmt.Sprint("node-", i)))
	}
	ca := testcluster.NewCA(k.t)
	cert := ca.Issue("klamm", hosts...)
	for name, data := range map[string]map[string][]byte{
		"clients": {"tls.crt": []byte(cert.CertPEM), "tls.key": []byte(cert.KeyPEM)},
		"users":   {"app": []byte(`a "secret"`), "guest": []byte("guest\n")},
	} {
		must(k.t, k.call("POST", inDefault+"secrets", map[string]any{"metadata": map[string]string{"name": name}, "data": data}, nil))
	}
	return ca.Client()
}

// dialer connects to the name of a pod, or to a node port by the service that has it. The settings are nil without TLS.
func (l *kubelet) dialer(trust *tls.Config) kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		host, port, _ := net.SplitHostPort(addr)
		name, target := host, "client"
		if net.ParseIP(host) != nil {
			var services struct {
				Items []struct {
					Spec struct {
						Selector map[string]string
						Ports    []struct {
							NodePort   int
							TargetPort string
						}
					}
				}
			}
			if err := l.call("GET", inDefault+"services?labelSelector=app.kubernetes.io/name%3Dklamm", nil, &services); err != nil {
				return nil, err
			}
			for _, s := range services.Items {
				if p := s.Spec.Ports[0]; strconv.Itoa(p.NodePort) == port {
					name, target = s.Spec.Selector["statefulset.kubernetes.io/pod-name"], p.TargetPort
				}
			}
		}
		r, _ := l.find(name)
		if r == nil {
			return nil, &net.OpError{Op: "dial", Err: fmt.Errorf("no pod has %s", addr)}
		}
		d := &net.Dialer{Timeout: 5 * time.Second}
		if trust == nil {
			return d.DialContext(ctx, network, r.port(target))
		}
		return (&tls.Dialer{NetDialer: d, Config: &tls.Config{RootCAs: trust.RootCAs, ServerName: host}}).DialContext(ctx, network, r.port(target))
	})
}

// awaitPods waits until the StatefulSet has so many pods, and all are ready and of its last revision.
func (l *kubelet) awaitPods(n int) {
	l.t.Helper()
	testcluster.AwaitNil(l.t, "the pods are ready", func() error {
		var set struct {
			Metadata struct{ Generation int }
			Status   struct{ ObservedGeneration, Replicas, ReadyReplicas, UpdatedReplicas int }
		}
		err := l.call("GET", "/apis/apps/v1/namespaces/default/statefulsets/klamm", nil, &set)
		if s := set.Status; err != nil || s.ObservedGeneration != set.Metadata.Generation || s.Replicas != n || s.ReadyReplicas != n || s.UpdatedReplicas != n {
			if l.t.Failed() {
				l.t.FailNow()
			}
			return fmt.Errorf("%+v, %v", set, err)
		}
		return nil
	})
}

// klamm runs a command as kubectl exec does, and returns its output.
func (l *kubelet) klamm(args ...string) string {
	l.t.Helper()
	_, c := l.find("klamm-0")
	out, err := c.exec(l.t.Context(), append([]string{"klamm"}, args...)...)
	if err != nil {
		l.t.Fatalf("klamm %s: %v\n%s", args, err, out)
	}
	return out
}

// uids returns the identities of the first three pods.
func (l *kubelet) uids() (uids []string) {
	for i := range 3 {
		if r, _ := l.find(fmt.Sprint("klamm-", i)); r != nil {
			uids = append(uids, r.Metadata.UID)
		}
	}
	return uids
}

func newClient(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.MetadataMinAge(200*time.Millisecond), kgo.UnknownTopicRetries(-1))...)
	must(t, err)
	t.Cleanup(client.Close)
	return client
}

// signInToConsole checks that the console takes a password only by HTTPS, with the certificate of the clients.
func (l *kubelet) signInToConsole(trust *tls.Config, user, password string) {
	r, _ := l.find("klamm-0")
	named := &tls.Config{RootCAs: trust.RootCAs, ServerName: "klamm-0.klamm-brokers.default.svc.cluster.local"}
	browser := &http.Client{
		Transport:     &http.Transport{TLSClientConfig: named, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	for scheme, want := range map[string]int{"http": http.StatusForbidden, "https": http.StatusSeeOther} {
		resp, err := browser.PostForm(scheme+"://"+r.port("web")+"/login", url.Values{"user": {user}, "password": {password}})
		must(l.t, err)
		must(l.t, resp.Body.Close())
		if resp.StatusCode != want {
			l.t.Errorf("a login by %s has status %d, want %d", scheme, resp.StatusCode, want)
		}
	}
}

func TestTheChartRunsOneOpenBroker(t *testing.T) {
	k := startKubernetes(t)
	k.startControllers()
	l := k.startKubelet()
	k.mustHelm("{replicas: 1, members: 1}", "install", "klamm")
	l.awaitPods(1)
	l.klamm("topic", "create", "orders")
	k.mustHelm("{replicas: 1, members: 1, config: {num.partitions: 2}}", "upgrade", "klamm")
	l.awaitPods(1)
	client := newClient(t, l.dialer(nil), kgo.SeedBrokers("klamm-0.klamm-brokers.default.svc.cluster.local:9092"))
	must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("hello")}).FirstErr())
	_, c := l.find("klamm-0")
	c.wantInConsole(t, "/topics/orders", "hello")
	c.wantInConsole(t, "/metrics", `topic="orders"`)
}

// A producer outside Kubernetes writes all the time. At the end, each record is read once and in order from inside.
func TestTheChartSurvivesRestartsALostVolumeAndScaling(t *testing.T) {
	k := startKubernetes(t)
	k.startControllers()
	l := k.startKubelet()
	trust := k.createSecrets()
	dial, login := l.dialer(trust), kgo.SASL(scram.Auth{User: "app", Pass: `a "secret"`}.AsSha512Mechanism())
	k.mustHelm(everything, "install", "klamm", "--wait")
	l.awaitPods(3)
	l.klamm("topic", "create", "orders", "-p", strconv.Itoa(partitions))
	l.signInToConsole(trust, "app", `a "secret"`)

	outside := kgo.SeedBrokers("192.0.2.10:30040", "192.0.2.11:30041")
	producer := newClient(t, dial, login, outside, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	guest := newClient(t, dial, outside, kgo.SASL(scram.Auth{User: "guest", Pass: "guest"}.AsSha256Mechanism()))
	testcluster.AwaitNil(t, "a user without rights is refused", func() error {
		if err := guest.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); !errors.Is(err, kerr.TopicAuthorizationFailed) {
			return fmt.Errorf("the result is %v", err)
		}
		return nil
	})
	var written atomic.Int64
	writing, stop := context.WithCancel(t.Context())
	defer stop()
	var load errgroup.Group
	load.Go(func() error {
		for ; wait.Sleep(writing, 10*time.Millisecond); written.Add(1) {
			n := written.Load()
			if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: int32(n % partitions), Value: fmt.Append(nil, n)}).FirstErr(); err != nil {
				return err
			}
		}
		return nil
	})
	// whole waits until the cluster takes records, and has the copies on these brokers.
	whole := func(step string, brokers int) {
		t.Helper()
		l.awaitPods(brokers)
		l.klamm("cluster", "health", "--wait", "--timeout", patience.String())
		before := written.Load()
		testcluster.AwaitNil(t, "the cluster is whole after "+step, func() error {
			m, err := kadm.NewClient(producer).Metadata(t.Context(), "orders")
			used := map[int32]bool{}
			for _, p := range m.Topics["orders"].Partitions {
				for _, id := range p.ISR {
					used[id] = true
				}
				if len(p.ISR) != 3 || len(p.Replicas) != 3 {
					return fmt.Errorf("%+v", p)
				}
			}
			if err != nil || len(used) != brokers || len(m.Brokers) != brokers || written.Load() < before+2*partitions {
				return fmt.Errorf("copies on %v of %v, %d new records, %v", used, m.Brokers, written.Load()-before, err)
			}
			for _, b := range m.Brokers {
				if b.Rack == nil || *b.Rack != fmt.Sprint("zone-", b.NodeID%nodes) {
					t.Fatalf("the rack of %+v is not the zone of its node", b)
				}
			}
			return nil
		})
		t.Logf("%s: %d records", step, written.Load())
	}
	whole("the installation", 3)

	before := l.uids()
	changed := everything + "config: {log.retention.hours: 72}\n"
	k.mustHelm(changed, "upgrade", "klamm")
	whole("a rolling restart", 3)
	if slices.ContainsFunc(l.uids(), func(uid string) bool { return slices.Contains(before, uid) }) {
		t.Error("a pod was not replaced")
	}

	before = l.uids()
	evict := func(pod string) error {
		return k.call("POST", inDefault+"pods/"+pod+"/eviction", `{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "`+pod+`"}}`, nil)
	}
	must(t, k.call("DELETE", inDefault+"persistentvolumeclaims/data-klamm-1", nil, nil))
	testcluster.AwaitNil(t, "the budget allows one eviction", func() error { return evict("klamm-1") })
	if err := evict("klamm-2"); !hasStatus(err, http.StatusTooManyRequests) {
		t.Fatalf("a second eviction: %v", err)
	}
	testcluster.AwaitNil(t, "the pod runs on a new volume", func() error {
		if r, c := l.find("klamm-1"); r == nil || r.Metadata.UID == before[1] || !strings.Contains(c.logs(), "klamm is ready") {
			return errors.New("not yet")
		} else if !strings.Contains(c.logs(), "logs=0") {
			t.Fatal("the broker has found logs")
		}
		return nil
	})
	whole("a lost volume", 3)

	before = l.uids()
	for _, n := range []int{5, 3, 4} { // the last upgrade brings back a broker that was removed
		k.mustHelm(fmt.Sprint(changed, "replicas: ", n), "upgrade", "klamm", "--wait", "--wait-for-jobs")
		whole(fmt.Sprint("scaling to ", n), n)
	}
	if !slices.Equal(before, l.uids()) {
		t.Error("scaling has restarted a pod")
	}
	t.Log(l.klamm("doctor"))

	stop()
	must(t, load.Wait())
	reader := newClient(t, dial, login, kgo.SeedBrokers("klamm-1.klamm-brokers.default.svc.cluster.local:9092"), kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("orders"))
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for read := int64(0); read < written.Load(); {
		fetches := reader.PollFetches(ctx)
		must(t, fetches.Err())
		for _, r := range fetches.Records() {
			if read++; string(r.Value) != fmt.Sprint(r.Offset*partitions+int64(r.Partition)) {
				t.Fatalf("partition %d has %s at offset %d", r.Partition, r.Value, r.Offset)
			}
		}
	}
}
