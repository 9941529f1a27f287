//go:build interop

package interop

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// trio is three brokers, each a process with a member of one etcd cluster.
type trio struct {
	processes
	members []string // addresses of their etcd members
	// zooKeeper is the address of the server with their state; "" if they use etcd members.
	zooKeeper string
	isMixed   bool          // Kafka's brokers take part at some time
	loadEvery time.Duration // of startLoad; 0 for the constant
	// timeouts has options for all clients, if the timeouts in options are too short.
	timeouts []kgo.Opt
	// repair is called while the test waits for replicas. It may be nil.
	repair func()
}

// trioPartitions is the number of partitions in a trio's topics.
const trioPartitions = 4

// trioSession is the shortest session timeout for which the promise of docs/guide/concepts.md is valid. A broker
// subtracts a second for delays of etcd.
const (
	trioSession = 3 * time.Second
	trioLease   = trioSession - time.Second // requested from etcd
)

// startTrio starts three brokers.
func startTrio(t *testing.T, properties ...string) *trio {
	t.Helper()
	c := newTrio(t, properties...)
	c.start(0, 1, 2)
	return c
}

// newTrio prepares three brokers without starting them.
func newTrio(t *testing.T, properties ...string) *trio {
	t.Helper()
	return newTrioOn(t, "", properties...)
}

// newTrioOn prepares three brokers that use a ZooKeeper.
func newTrioOn(t *testing.T, zooKeeper string, properties ...string) *trio {
	t.Helper()
	c := &trio{processes: processes{t: t, session: trioSession}, zooKeeper: zooKeeper}
	c.members = []string{testport.Address(t), testport.Address(t), testport.Address(t)}
	for i := range 3 {
		addr := testport.Address(t)
		b := newBroker(t, c.properties(i, addr, properties...)...)
		b.Addr = addr
		c.brokers = append(c.brokers, b)
	}
	return c
}

// startTrioIn starts three brokers, each on its own host.
func startTrioIn(t *testing.T, n network, properties ...string) *trio {
	t.Helper()
	c := &trio{processes: processes{t: t, session: trioSession}}
	for i := range 3 {
		c.members = append(c.members, fmt.Sprint(n[i].IP, ":2380"))
	}
	for i := range 3 {
		b := newBroker(t, c.properties(i, fmt.Sprint(n[i].IP, ":9092"), properties...)...)
		b.Enter = n[i].Enter()
		b.Set(fmt.Sprint("web.listen=", n[i].IP, ":8080"))
		c.brokers = append(c.brokers, b)
	}
	c.start(0, 1, 2)
	return c
}

func (c *trio) properties(i int, listen string, more ...string) []string {
	var members []string
	for j, addr := range c.members {
		members = append(members, fmt.Sprintf("%d@%s", j+1, addr))
	}
	state := []string{"etcd.cluster=" + strings.Join(members, ","), fmt.Sprint("broker.session.timeout.ms=", c.session.Milliseconds())}
	if c.zooKeeper != "" {
		state = []string{"zookeeper.connect=" + c.zooKeeper, fmt.Sprint("zookeeper.session.timeout.ms=", c.session.Milliseconds())}
	}
	return append(append(state,
		fmt.Sprint("broker.id=", i+1), "listeners=PLAINTEXT://"+listen,
		"default.replication.factor=3", "min.insync.replicas=2", "offsets.topic.replication.factor=3", "group.initial.rebalance.delay.ms=0",
	), more...)
}

func (c *trio) addresses() []string {
	var out []string
	for _, b := range c.brokers {
		out = append(out, b.Addr)
	}
	return out
}

// Timeouts of the test's clients. A broker that is frozen or cut off keeps its connections, and the client only notices
// this by its own timeouts. These must be shorter than the measured times.
const (
	clientOverhead = 250 * time.Millisecond
	clientProduce  = 750 * time.Millisecond
	clientBackoff  = 50 * time.Millisecond
)

// client returns a client that knows all brokers.
func (c *trio) client(opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	return client(c.t, c.brokers[0], c.options(opts...)...)
}

func (c *trio) options(more ...kgo.Opt) []kgo.Opt {
	return append(append([]kgo.Opt{
		kgo.SeedBrokers(c.addresses()...), kgo.MetadataMinAge(clientBackoff), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.RetryBackoffFn(func(int) time.Duration { return clientBackoff }), kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.DialTimeout(clientOverhead), kgo.RequestTimeoutOverhead(clientOverhead), kgo.ProduceRequestTimeout(clientProduce),
		kgo.AlwaysRetryEOF(), // a broker can end right after it has accepted a connection; franz-go would take that for missing SASL
	}, c.timeouts...), more...)
}

func (c *trio) createTopic(name string) {
	c.t.Helper()
	c.brokers[0].topics("--create", "--topic", name, "--partitions", fmt.Sprint(trioPartitions), "--replication-factor", "3").ok(c.t)
	c.awaitInSync(name)
}

// awaitInSync waits until every broker reports all brokers, and every replica of the topics in its ISR.
func (c *trio) awaitInSync(topics ...string) {
	c.t.Helper()
	for _, b := range c.brokers {
		// No ping: a broker refuses Metadata until it has noticed that its disk no longer hangs.
		cl, err := kadm.NewOptClient(kgo.SeedBrokers(b.Addr), kgo.MetadataMinAge(20*time.Millisecond), kgo.AlwaysRetryEOF())
		if err != nil {
			c.t.Fatal(err)
		}
		c.t.Cleanup(cl.Close)
		testcluster.Await(c.t, "all replicas are in sync", func() (bool, string) {
			if c.repair != nil {
				c.repair()
			}
			ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Second)
			defer cancel()
			m, err := cl.Metadata(ctx, topics...)
			if err != nil {
				return false, err.Error()
			}
			for _, topic := range topics {
				if ok, state := c.whole(m, topic); !ok {
					return false, topic + ": " + state
				}
			}
			return true, ""
		})
		cl.Close()
	}
}

// whole reports whether all brokers and replicas are there.
func (c *trio) whole(m kadm.Metadata, topic string) (bool, string) {
	if len(m.Brokers) < len(c.brokers) || m.Controller < 0 {
		return false, fmt.Sprintf("%d brokers, controller %d", len(m.Brokers), m.Controller)
	}
	ps := m.Topics[topic].Partitions
	for _, p := range ps {
		if len(p.ISR) < 3 || p.Leader < 0 {
			return false, fmt.Sprintf("partition %d: leader %d, ISR %v", p.Partition, p.Leader, p.ISR)
		}
	}
	return len(ps) == trioPartitions, fmt.Sprint(len(ps), " partitions")
}

// leader returns the index of the broker that leads a partition, and controller that of the controller.
func (c *trio) leader(topic string, partition int32) int {
	c.t.Helper()
	return int(c.metadata(topic).Topics[topic].Partitions[partition].Leader) - 1
}

func (c *trio) controller() int {
	c.t.Helper()
	return int(c.metadata().Controller) - 1
}

func (c *trio) metadata(topics ...string) kadm.Metadata {
	c.t.Helper()
	cl := kadm.NewClient(c.client())
	defer cl.Close()
	m, err := cl.Metadata(c.t.Context(), topics...)
	if err != nil {
		c.t.Fatal(err)
	}
	return m
}

// noticed returns when the other brokers noticed that one is gone. This is in the log of the controller, or of its
// successor if it was the controller itself. It is zero if there is no such line since the given time.
func (c *trio) noticed(victim int, since time.Time) time.Time {
	var first time.Time
	for i, b := range c.brokers {
		if i == victim {
			continue
		}
		for _, words := range [][]string{{`msg="broker is gone"`, fmt.Sprint("broker=", victim+1)}, {`msg="elected as controller"`}} {
			if at := b.Log.Said(since, words...); !at.IsZero() && (first.IsZero() || at.Before(first)) {
				first = at
			}
		}
	}
	return first
}
