//go:build interop

package production

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"klamm/internal/testkit/testcluster"
)

func TestATopicIsDeletedAndRestoredDuringARollingRestart(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	writers := c.allWriters()
	orders, invoices := c.newFeed("shop.orders", writers), c.newFeed("shop.invoices", writers)
	invoices.write(200)
	invoices.flush()
	invoices.consumeAs("shop.billing")
	committed := c.committed("shop.billing")

	stop, live := orders.keepWriting(2, 100*time.Millisecond), orders.read()
	for i, meanwhile := range []func(){
		func() {
			c.run("topic delete shop.invoices -y")
			c.await("trash list", "shop.invoices")
		},
		func() { c.run("trash restore shop.invoices -y") },
		func() {
			// A librdkafka producer that has seen the deletion refuses records until it refreshes its metadata.
			invoices.writers = c.allWriters()
			invoices.write(50)
		},
	} {
		live.awaitProgress()
		c.restart(c.Machines[i], func() {
			meanwhile()
			live.awaitProgress()
		})
	}
	live.awaitProgress()
	stop()
	orders.flush()
	live.catchUp()
	live.close()
	for _, w := range writers {
		if len(live.codecs[w.name]) != len(codecs) {
			t.Errorf("%s has only used the codecs %v", w.name, live.codecs[w.name])
		}
	}

	orders.verify()
	invoices.flush()
	invoices.verify()
	testcluster.Await(t, "the group has its offsets "+committed, func() (bool, string) {
		now := c.committed("shop.billing")
		return now == committed, now
	})
	c.await("doctor", "Nothing found")
}

// committed returns the offsets of a group.
func (c *cluster) committed(group string) string {
	c.Helper()
	client := c.client(app)
	defer client.Close()
	offsets, err := kadm.NewClient(client).FetchOffsets(c.Context(), group)
	c.must(err)
	var list []string
	for _, o := range offsets.Sorted() {
		list = append(list, fmt.Sprintf("%s-%d@%d", o.Topic, o.Partition, o.At))
	}
	return strings.Join(list, " ")
}

// The name server never learns the new address, and leaders never give up on a follower. So writes only continue if
// nothing waits for the restarted broker.
func TestARestartedBrokerThatNobodyReachesDoesNotHoldUpWrites(t *testing.T) {
	t.Parallel()
	// The promise for a crash that nobody notices before the session ends.
	const limit = 6*time.Second + time.Second
	for how, end := range map[string]func(*testcluster.Machine){
		"SIGTERM": func(m *testcluster.Machine) { m.Stop() },
		"SIGKILL": func(m *testcluster.Machine) { m.Kill() },
		"lost host": func(m *testcluster.Machine) { // no connection is closed or refused
			m.Host.Unplug()
			m.Kill()
			m.Host.ChangeIP()
			m.Host.Plug()
		},
	} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, "replica.lag.time.max.ms=3600000", "leader.imbalance.check.interval.seconds=1")
			c.TTL = time.Hour
			orders := c.newFeed("shop.orders", []*writer{c.franzWriter()})
			c.createTopic(probeTopic)
			stop := orders.keepWriting(1, 50*time.Millisecond)
			for distance, role := range []string{"the controller", "another broker"} {
				index := (int(c.metadata(c.Machines[0]).Controller) - 1 + distance) % 3
				pause := c.restartOutOfReach(index, end)
				testcluster.Promise(t, "the pause at a restart of "+role, pause, limit)
				c.FlushNames()
				c.Machines[index].AwaitInSync()
			}
			stop()
			orders.flush()
			orders.verify()
		})
	}
}

// A member with an old address in the name server can win an election of etcd. Here it is given the leadership.
func TestBrokersKeepTheirSessionsIfAnUnreachableMemberLeadsEtcd(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.TTL = time.Hour
	c.createTopic(probeTopic)
	m, others := c.Machines[0], c.Machines[1:]
	status, err := c.etcd(m).Status(c.Context(), m.HostName+":2380")
	c.must(err)
	clients := []*clientv3.Client{c.etcd(others[0]), c.etcd(others[1])}
	c.restartOutOfReach(0, func(m *testcluster.Machine) { m.Stop() })

	began := time.Now()
	testcluster.AwaitNil(c, "the unreachable member leads", func() (err error) {
		// etcd polls for the new leader, and waits for ever if it has missed a short leadership.
		ctx, cancel := context.WithTimeout(c.Context(), 5*time.Second)
		defer cancel()
		for _, etcd := range clients {
			if _, err = etcd.MoveLeader(ctx, status.Header.MemberId); err == nil { // only the leader accepts it
				break
			}
		}
		return err
	})
	m.AwaitOutput("this etcd member gave up the leadership")
	c.probe(others[0])
	for _, other := range others {
		if !other.Log.Said(began, `msg="session`, "ended:").IsZero() {
			t.Errorf("%s has lost its session", other.HostName)
		}
	}
}

// restartOutOfReach returns the longest time without acknowledgements, from the end of a broker until the controller
// has noticed that it cannot reach the next process.
func (c *cluster) restartOutOfReach(index int, end func(*testcluster.Machine)) (longest time.Duration) {
	m, others := c.Machines[index], slices.Delete(slices.Clone(c.Machines), index, index+1)
	etcd := c.etcd(others[0])
	registration := func() []*mvccpb.KeyValue { return c.readStore(etcd, fmt.Sprint("3:/brokers/ids/", index+1)).Kvs }
	before := registration()[0].CreateRevision
	c.probe(others[0])
	began := time.Now()
	last := began
	end(m)
	m.Relaunch()
	m.Await("the controller cannot reach it", func() (bool, string) {
		now := registration()
		noticed := slices.ContainsFunc(others, func(other *testcluster.Machine) bool {
			return !other.Log.Said(began, "the controller cannot reach it:", fmt.Sprint("broker=", index+1)).IsZero()
		})
		c.probe(others[0])
		longest, last = max(longest, time.Since(last)), time.Now()
		return noticed && len(now) > 0 && now[0].CreateRevision > before, m.Log.Tail(3)
	})
	return longest
}

const probeTopic = "shop.probe"

// probe waits until each partition acknowledges a record. Each attempt has a new client, because one that has requests
// for a silent address would measure its own timeouts.
func (c *cluster) probe(seed *testcluster.Machine) {
	c.Helper()
	timeout := 400 * time.Millisecond
	testcluster.AwaitNil(c, "all partitions acknowledge a record", func() error {
		timeout += timeout / 10 // for a busy machine
		client := c.client(app, kgo.SeedBrokers(seed.Addr), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0))
		defer client.Close()
		results := make(chan error, partitions)
		for partition := range int32(partitions) {
			r := &kgo.Record{Topic: probeTopic, Partition: partition}
			client.Produce(c.Context(), r, func(_ *kgo.Record, err error) { results <- err })
		}
		late := time.After(timeout)
		for range partitions {
			select {
			case err := <-results:
				c.must(err)
			case <-late:
				return fmt.Errorf("no acknowledgement within %v", timeout)
			}
		}
		return nil
	})
}
