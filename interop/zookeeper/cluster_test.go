//go:build interop

// Package zookeeper has the tests of klamm with Apache Kafka on one ZooKeeper: real servers from Kafka's jars, on
// loopback, each in its own folder.
package zookeeper

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/coord"
	"klamm/internal/coord/zkstore"
	"klamm/internal/testkit/testcluster"
)

func TestMain(m *testing.M) {
	testcluster.Budget(9)
	testcluster.Main(m)
}

// sessionTimeout is short, so that the cluster soon notices killed brokers.
const sessionTimeout = 4 * time.Second

// kind is the software of a broker: klamm, or a release of Kafka.
type kind = testcluster.Program

const (
	klamm         = testcluster.Klamm
	kafka         = testcluster.Kafka3
	kafka341 kind = "3.4.1"
	kafka282 kind = "2.8.2"
	kafka241 kind = "2.4.1"
)

// cluster is a ZooKeeper with its brokers.
type cluster struct {
	*testing.T
	dir     string
	zk      string // addresses
	connect string // the value of the brokers' zookeeper.connect
	zks     []*testcluster.ZooKeeper
	// kafkaJVM has JVM options for Kafka's brokers.
	kafkaJVM []string
	// properties are for all brokers, in addition to those of configure.
	properties      string
	session         time.Duration
	lag             time.Duration
	offsetsReplicas int
	committed       int64 // by audit
	store           *zkstore.Store
	brokers         []*broker
	client          *kgo.Client
	admin           *kadm.Client
	began           time.Time
}

// setup describes a cluster. Brokers get ids from 0.
type setup struct {
	properties      string        // more of them, for all brokers
	session         time.Duration // sessionTimeout if 0
	lag             time.Duration // replica.lag.time.max.ms, 10 s if 0
	offsetsReplicas int           // of __consumer_offsets, 1 if 0; with more, committed offsets are checked during a load
	zooKeepers      int           // servers of the ensemble, 1 if 0
	zooKeeper       kind          // the release of Kafka whose jars contain it; that of 3.9.1 if empty
	zooKeeperConfig string        // more lines of its zoo.cfg
	zooKeeperJVM    []string      // options of its JVM
	connect         string        // zookeeper.connect of the brokers, if it differs from the ensemble's addresses
	kafkaJVM        []string      // options of the JVMs of Kafka's brokers
	brokers         []kind
}

// broker is a broker of a cluster.
type broker struct {
	*testcluster.Broker
	c  *cluster
	id int32
}

func (c *cluster) newBroker(id int32, k kind) *broker {
	b := &broker{Broker: testcluster.NewBroker(c.T), c: c, id: id}
	b.Program, b.JVM, b.Dir = k, c.kafkaJVM, filepath.Join(c.dir, fmt.Sprint("b", id))
	b.configure()
	return b
}

// kafkasTopics is for tests that compare a whole cluster with Kafka's, which has no audit topic.
const kafkasTopics = "audit.topic.enable=false\n"

// newCluster starts a ZooKeeper and prepares brokers of the given kinds, with ids from 0.
func newCluster(t *testing.T, kinds ...kind) *cluster {
	t.Helper()
	return newClusterOf(t, setup{brokers: kinds})
}

func newClusterOf(t *testing.T, s setup) *cluster {
	t.Helper()
	c := &cluster{T: t, dir: t.TempDir(), properties: s.properties, session: cmp.Or(s.session, sessionTimeout), lag: cmp.Or(s.lag, 10*time.Second),
		offsetsReplicas: max(1, s.offsetsReplicas), kafkaJVM: s.kafkaJVM, began: time.Now()}
	c.startEnsemble(s)
	c.connect = cmp.Or(s.connect, c.zk)
	var err error
	if c.store, err = zkstore.Open(t.Context(), zkstore.Options{Connect: c.zk, SessionTimeout: sessionTimeout, ConnectionTimeout: time.Minute}); err != nil {
		t.Fatalf("zookeeper did not start: %v", err)
	}
	t.Cleanup(func() { _ = c.store.Close() })
	var seeds []string
	for i, k := range s.brokers {
		b := c.newBroker(int32(i), k)
		c.brokers, seeds = append(c.brokers, b), append(seeds, b.Addr)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.RetryTimeout(30*time.Second), kgo.MetadataMinAge(100*time.Millisecond), kgo.MetadataMaxAge(2*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	c.client, c.admin = client, kadm.NewClient(client)
	return c
}

// step logs the progress of the test.
func (c *cluster) step(format string, args ...any) {
	c.Helper()
	c.Logf("%6.1f s  %s", time.Since(c.began).Seconds(), fmt.Sprintf(format, args...))
}

func (c *cluster) write(name, text string) string {
	c.Helper()
	file := filepath.Join(c.dir, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		c.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		c.Fatal(err)
	}
	return file
}

// configure resets the settings, which suit both kinds of broker. state has the keys with the place of the
// cluster's state; the default is the test's ZooKeeper.
//
// The cleaner's buffer is small. On a busy machine, the default of 128 MiB stops a starting Kafka for so long that its
// session expires. And a change of the cleaner's settings allocates a second one, which exceeds the heap.
func (b *broker) configure(state ...string) {
	b.c.Helper()
	if len(state) == 0 {
		state = b.c.onZooKeeper("")
	}
	text := fmt.Sprintf(`broker.id=%d
listeners=PLAINTEXT://%s
log.dirs=%s
web.listen=
offsets.topic.replication.factor=%d
offsets.topic.num.partitions=3
group.initial.rebalance.delay.ms=0
controlled.shutdown.retry.backoff.ms=500
log.cleaner.dedupe.buffer.size=8388608
replica.lag.time.max.ms=%d
%s
%s
`, b.id, b.Addr, filepath.Join(b.Dir, "data"), b.c.offsetsReplicas, b.c.lag.Milliseconds(), strings.Join(state, "\n"), b.c.properties)
	b.Settings = []string{text}
}

// onZooKeeper returns the keys for brokers with their state in the test's ZooKeeper, under a chroot.
func (c *cluster) onZooKeeper(chroot string) []string {
	return []string{"zookeeper.connect=" + c.connect + chroot, fmt.Sprint("zookeeper.session.timeout.ms=", c.session.Milliseconds())}
}

// awaitServing waits until the broker is registered and accepts connections.
func (b *broker) awaitServing() {
	b.c.Helper()
	b.Await("it serves", func() (bool, string) {
		if _, err := b.c.store.Get(b.c.Context(), coord.BrokerPath(clusterID(b.id))); err != nil {
			return false, err.Error()
		}
		conn, err := net.Dial("tcp", b.Addr)
		if err != nil {
			return false, err.Error()
		}
		return conn.Close() == nil, ""
	})
}

func (c *cluster) start(ids ...int32) {
	c.Helper()
	for _, id := range ids {
		c.brokers[id].Launch()
	}
	for _, id := range ids {
		c.brokers[id].awaitServing()
	}
	c.awaitMembers()
}

// awaitMembers waits until every running broker knows all others.
func (c *cluster) awaitMembers() {
	c.Helper()
	n := 0
	for _, b := range c.brokers {
		if b.Running() {
			n++
		}
	}
	c.awaitAll(fmt.Sprintf("all %d brokers", n), func(ctx context.Context, admin *kadm.Client) (bool, string) {
		known, err := admin.ListBrokers(ctx)
		return err == nil && len(known) == n, fmt.Sprint(known, err)
	})
}

// awaitAll waits until a condition holds on every running broker.
func (c *cluster) awaitAll(what string, knows func(context.Context, *kadm.Client) (bool, string)) {
	c.Helper()
	for _, b := range c.brokers {
		if !b.Running() {
			continue
		}
		testcluster.Await(c, fmt.Sprintf("broker %d knows %s", b.id, what), func() (bool, string) {
			client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr))
			if err != nil {
				c.Fatal(err)
			}
			defer client.Close()
			ctx, cancel := context.WithTimeout(c.Context(), 5*time.Second)
			defer cancel()
			return knows(ctx, kadm.NewClient(client))
		})
	}
}

func (c *cluster) stop(id int32) { c.Helper(); c.brokers[id].Stop() }
func (c *cluster) kill(id int32) { c.Helper(); c.brokers[id].Kill() }

// swap stops a broker and starts the other kind in its folder.
func (c *cluster) swap(id int32, to kind) {
	c.Helper()
	c.stop(id)
	c.brokers[id].Program = to
	c.start(id)
}

// controller returns the id in /controller, or -1.
func (c *cluster) controller() int32 {
	n, err := c.store.Get(c.Context(), coord.ControllerPath)
	if err != nil {
		return -1
	}
	d, err := coord.DecodeController(n.Data)
	if err != nil {
		c.Fatal(err)
	}
	return int32(d.BrokerID)
}

// moveController makes one of the brokers the controller, as operators do: it removes /controller until the broker wins
// the election.
func (c *cluster) moveController(ids ...int32) int32 {
	c.Helper()
	var now, before int32
	since := time.Now()
	testcluster.Await(c, fmt.Sprintf("one of %v is controller", ids), func() (bool, string) {
		now = c.controller()
		for _, id := range ids {
			if now == id {
				return true, ""
			}
		}
		// Kafka's brokers miss a removal right after the creation, and then hold no election until the next one.
		next, after := coord.Delete(coord.ControllerPath, coord.AnyVersion), 200*time.Millisecond
		if now < 0 {
			next = coord.Create(coord.ControllerPath, []byte(`{"version":1,"brokerid":999,"timestamp":"0"}`))
			after = 5 * time.Second
		}
		if now != before {
			before, since = now, time.Now()
		}
		var err error
		if time.Since(since) > after {
			_, err = c.store.Multi(c.Context(), next)
			since = time.Now()
		}
		return false, fmt.Sprintf("controller is %d, %v", now, err)
	})
	return now
}

func (c *cluster) createTopic(name string, partitions int32, configs map[string]*string) {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), 60*time.Second)
	defer cancel()
	r, err := c.admin.CreateTopic(ctx, partitions, int16(min(3, len(c.brokers))), configs, name)
	if err != nil || r.Err != nil {
		c.Fatalf("create %s: %v, %v", name, err, r.Err)
	}
}

// deleteTopic first waits until all brokers know the topic. Kafka returns an error if the controller's own broker does
// not know it yet.
func (c *cluster) deleteTopic(name string) {
	c.Helper()
	c.awaitAll("topic "+name, func(ctx context.Context, admin *kadm.Client) (bool, string) {
		topics, err := admin.ListTopics(ctx, name)
		return err == nil && topics.Has(name), fmt.Sprint(topics, err)
	})
	ctx, cancel := context.WithTimeout(c.Context(), 60*time.Second)
	defer cancel()
	r, err := c.admin.DeleteTopic(ctx, name)
	if err != nil || r.Err != nil {
		c.Fatalf("delete %s: %v, %v", name, err, r.Err)
	}
}

// awaitGone waits until ZooKeeper has no nodes of a topic, and no running broker has a folder of it.
func (c *cluster) awaitGone(topic string) {
	c.Helper()
	paths := []string{coord.TopicPath(topic), coord.DeleteTopicPath(topic), coord.ConfigEntityPath(coord.TopicConfigs, topic)}
	testcluster.Await(c, topic+" is gone", func() (bool, string) {
		for _, p := range paths {
			if _, err := c.store.Get(c.Context(), p); !errors.Is(err, coord.ErrNoNode) {
				return false, p
			}
		}
		for _, b := range c.brokers {
			left, _ := filepath.Glob(filepath.Join(b.Dir, "*", topic+"-*"))
			for _, dir := range left {
				if !strings.HasSuffix(dir, "-delete") {
					return false, dir
				}
			}
		}
		return true, ""
	})
}

// awaitISR waits until every partition of a topic has a leader, and all its replicas are in sync.
func (c *cluster) awaitISR(topic string) {
	c.Helper()
	testcluster.Await(c, "all replicas of "+topic+" in sync", func() (bool, string) {
		names, err := c.store.Children(c.Context(), coord.PartitionsPath(topic))
		if err != nil || len(names) == 0 {
			return false, fmt.Sprint(names, err)
		}
		for _, name := range names {
			n, err := c.store.Get(c.Context(), coord.PartitionsPath(topic)+"/"+name+"/state")
			if err != nil {
				return false, err.Error()
			}
			state, err := coord.DecodePartitionState(n.Data, n.Stat.Version)
			if err != nil {
				c.Fatal(err)
			}
			if len(state.ISR) != min(3, len(c.brokers)) || state.Leader < 0 {
				return false, name + ": " + string(n.Data)
			}
		}
		return true, ""
	})
}

// readLines reads a file with one JSON value on each line.
func readLines[T any](t *testing.T, file string) []T {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var out []T
	for d := json.NewDecoder(f); d.More(); {
		var v T
		if err := d.Decode(&v); err != nil {
			t.Fatal(err)
		}
		out = append(out, v)
	}
	return out
}
