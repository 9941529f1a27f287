//go:build interop

package production

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
)

const mib = 1 << 20

// fewPartitions keeps the internal topics small.
var fewPartitions = []string{"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3"}

// flood writes records that cannot be compressed to the partitions in turn, until it has written some bytes or a disk
// refuses them. It returns the acknowledged bytes, and closes the client.
func flood(t *testing.T, client *kgo.Client, topic string, bytes int, isFull func() bool) (written int) {
	t.Helper()
	defer client.Close()
	value := make([]byte, mib/2)
	_, _ = rand.Read(value)
	for i := int32(0); written < bytes; i++ {
		result := make(chan error, 1)
		client.Produce(t.Context(), &kgo.Record{Topic: topic, Partition: i % partitions, Key: []byte("key"), Value: value},
			func(_ *kgo.Record, err error) { result <- err })
		refused := false
		testcluster.Await(t, "a record is acknowledged, or the disks are full", func() (bool, string) {
			select {
			case err := <-result:
				if err != nil {
					t.Fatalf("after %d bytes: %v", written, err)
				}
				return true, ""
			case <-time.After(200 * time.Millisecond):
				refused = isFull != nil && isFull()
				return refused, fmt.Sprint(written, " bytes are written")
			}
		})
		if refused {
			break
		}
		written += len(value)
	}
	return written
}

func isFull(b *testcluster.Broker) bool {
	_, notes := b.Get("/readyz")
	return strings.Contains(notes, "is full")
}

func awaitFull(b *testcluster.Broker, want bool) {
	b.Await(fmt.Sprint("its disk is full: ", want), func() (bool, string) { return isFull(b) == want, "it is not so" })
}

// fillAll produces to a topic until two disks are full, and then fills all of them to the floor with another file.
func (c *cluster) fillAll(topic string) {
	c.Helper()
	flood(c.T, c.client(app), topic, testcluster.VolumeBytes, func() bool {
		withRoom := slices.DeleteFunc(slices.Clone(c.Machines), func(m *testcluster.Machine) bool { return isFull(m.Broker) })
		return len(withRoom) < 2
	})
	for _, m := range c.Machines {
		m.Volume.Fill(31 * mib)
		awaitFull(m.Broker, true)
	}
}

// awaitFinding waits until the doctor fails, and prints some texts.
func (c *cluster) awaitFinding(texts ...string) {
	c.Helper()
	testcluster.Await(c, fmt.Sprint("the doctor reports ", texts), func() (bool, string) {
		out, err := c.try("doctor --pause 100ms")
		words := strings.Join(strings.Fields(out), " ")
		return err != nil && !slices.ContainsFunc(texts, func(s string) bool { return !strings.Contains(words, s) }), out
	})
}

// awaitPartitions waits until a condition holds for all partitions of a topic, as one broker sees them.
func (c *cluster) awaitPartitions(of *testcluster.Machine, topic, what string, holds func(kadm.PartitionDetail) bool) {
	c.Helper()
	testcluster.Await(c, topic+": "+what, func() (bool, string) {
		all := c.metadata(of).Topics[topic].Partitions.Sorted()
		return len(all) > 0 && !slices.ContainsFunc(all, func(p kadm.PartitionDetail) bool { return !holds(p) }), fmt.Sprint(all)
	})
}

func hasWholeISR(p kadm.PartitionDetail) bool { return len(p.ISR) == len(p.Replicas) }

// reassign gives all partitions of a topic the same replicas, as any client may.
func (c *cluster) reassign(topic string, replicas ...int32) {
	c.Helper()
	var req kadm.AlterPartitionAssignmentsReq
	for p := range int32(partitions) {
		req.Assign(topic, p, replicas)
	}
	client := c.client(testcluster.Admin)
	defer client.Close()
	results, err := kadm.NewClient(client).AlterPartitionAssignments(c.Context(), req)
	c.must(err)
	c.must(results.Error())
}

func TestEveryRemedyWorksWhenAllDisksAreFull(t *testing.T) {
	t.Parallel()
	c := startCluster(t, fewPartitions...)
	orders := c.newFeed("shop.orders", c.allWriters())
	orders.write(5)
	orders.flush()
	c.createTopic("shop.clicks")
	for _, m := range c.Machines {
		m.Volume.Fill(120 * mib)
	}
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	defer cancel()
	txn := c.client(app, kgo.TransactionalID("shop.till"), kgo.TransactionTimeout(10*time.Minute))
	defer txn.Close()
	c.must(txn.BeginTransaction())
	c.must(txn.ProduceSync(ctx, &kgo.Record{Topic: "shop.clicks"}).FirstErr())

	c.fillAll("shop.clicks")
	orders.consumeAs("shop.billing")
	c.must(txn.EndTransaction(ctx, kgo.TryCommit))
	c.await("txn list", "CompleteCommit")
	c.run("controller move -y")
	c.awaitFinding("disk-full [broker 1]", "disk-full [broker 3]", "The largest: shop.clicks")
	c.signIn(c.Machines[0]).Await("/", "is full")

	for _, remedy := range []struct {
		command, undo string
		lastByte      bool
	}{
		{"topic truncate shop.clicks --purge --yes", "", false},
		{"topic set shop.clicks retention.ms=1 --purge --yes", "topic set shop.clicks retention.ms=7d --yes", false},
		{"topic delete shop.clicks --purge --yes", "topic create shop.clicks -p 3", true},
	} {
		t.Log(remedy.command)
		c.fillAll("shop.clicks")
		orders.write(2) // the clients retry until there is room
		if remedy.lastByte {
			for _, m := range c.Machines {
				m.Volume.Fill(0)
			}
		}
		c.run(remedy.command)
		orders.flush()
		for _, m := range c.Machines {
			awaitFull(m.Broker, false)
		}
		if remedy.undo != "" {
			c.run(remedy.undo)
		}
	}

	c.fillAll("shop.clicks")
	c.reassign("shop.clicks", 2)
	orders.write(2)
	orders.flush()
	orders.verify()
}

func TestALeaderOnAFullDiskHandsOver(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "replica.lag.time.max.ms=3600000") // so that no timeout removes the follower
	orders := c.newFeed("shop.orders", []*writer{c.franzWriter()})
	c.createTopic("shop.idle")
	stop, reader := orders.keepWriting(1, 100*time.Millisecond), orders.read()
	defer reader.close()
	reader.awaitProgress()

	full, other := c.Machines[0], c.Machines[1]
	full.Volume.Fill(0)
	c.awaitPartitions(other, "shop.orders", "the others continue", func(p kadm.PartitionDetail) bool {
		return p.Leader > 1 && len(p.ISR) == 2 && !slices.Contains(p.ISR, 1)
	})
	reader.awaitProgress()
	c.awaitPartitions(other, "shop.idle", "it keeps its replicas", hasWholeISR)

	full.Kill()
	full.Volume.Fill(0)
	full.Relaunch()
	c.must(full.Ready())
	full.Volume.Unfill()
	c.awaitPartitions(other, "shop.orders", "the replica returns", hasWholeISR)
	stop()
	orders.flush()
	c.reassign("shop.orders", 1)
	c.await("reassign status", "No reassignment is running")
	orders.verify()
}

func TestAReassignmentWaitsForSpace(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	orders := c.newFeed("shop.orders", []*writer{c.franzWriter()}, "min.insync.replicas=3")
	c.createTopic("shop.clicks")
	c.reassign("shop.clicks", 1)
	c.await("reassign status", "No reassignment is running")
	flood(t, c.client(app), "shop.clicks", 60*mib, nil)

	target := c.Machines[2]
	target.Volume.Fill(80 * mib)
	c.reassign("shop.clicks", 3)
	c.await("reassign status", "disk space on broker 3")
	c.awaitFinding("reassignment-waits-for-space [broker 3]", "shop.clicks-")
	c.signIn(target).Await("/moves", "waits for disk space")
	orders.write(3)
	orders.flush()
	if target.Log.Contains("a disk is full") {
		t.Error("the reassignment has filled the disk")
	}
	target.Volume.Unfill()
	c.await("reassign status", "No reassignment is running")
}

func TestABrokerWhoseDiskHangsFailsOverAndReturns(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"leads", "follows"} {
		t.Run("its etcd member "+role, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, append(fewPartitions, "replica.lag.time.max.ms=3600000")...)
			c.hangController(role == "leads")
		})
	}
}

// hangController freezes the disk of the controller under load, with the default timeout.
func (c *cluster) hangController(leadsEtcd bool) {
	id := c.metadata(c.Machines[0]).Controller
	hung, other := c.Machines[id-1], c.Machines[id%3]
	if leadsEtcd {
		c.moveEtcdLeader(hung)
	} else {
		c.moveEtcdLeader(other)
	}
	writers := c.allWriters()
	orders, single := c.newFeed("shop.orders", writers), c.newFeed("shop.single", writers)
	c.reassign("shop.single", id)
	c.await("reassign status", "No reassignment is running")
	single.write(3)
	single.flush()
	stop, reader := orders.keepWriting(1, 500*time.Millisecond), orders.read()
	defer reader.close()
	reader.awaitProgress()

	hung.Volume.Freeze()
	began := time.Now()
	reader.awaitProgress()
	testcluster.Promise(c, "writes continue", time.Since(began), 30*time.Second)
	c.Logf("writes continue after %v", time.Since(began))
	if c.metadata(other).Controller == id {
		c.Error("the broker is still the controller")
	}
	if status, reason := hung.Get("/readyz"); status == http.StatusOK || !strings.Contains(reason, "volume/log hangs") {
		c.Errorf("/readyz: %d %s", status, reason)
	}
	c.awaitFinding(fmt.Sprintf("disk-hangs [broker %d]", id), "volume/log hangs: no write completes")
	awaitMetric(hung, fmt.Sprintf(`klamm_volume_hung{dir="%s/log"} 1`, hung.Volume.Path))
	c.signIn(other).Await("/", "no write completes")
	later := c.newFeed("shop.later", writers)
	later.write(1)
	later.consumeAs("shop.billing")
	c.awaitPartitions(other, "shop.single", "the last replica leads", func(p kadm.PartitionDetail) bool { return p.Leader == id })

	hung.Volume.Thaw()
	c.awaitPartitions(other, "shop.orders", "the replica returns", hasWholeISR)
	stop()
	single.write(1)
	orders.flush()
	c.reassign("shop.orders", id)
	c.await("reassign status", "No reassignment is running")
	orders.verify()
	single.verify()
}

func (c *cluster) moveEtcdLeader(to *testcluster.Machine) {
	c.Helper()
	target := c.etcd(to)
	testcluster.Await(c, to.Name+" leads etcd", func() (bool, string) {
		status, err := target.Status(c.Context(), target.Endpoints()[0])
		if err != nil || status.Leader == status.Header.MemberId {
			return err == nil, fmt.Sprint(err)
		}
		for _, m := range c.Machines {
			_, _ = c.etcd(m).MoveLeader(c.Context(), status.Header.MemberId) // only the leader accepts it
		}
		return false, "another member leads"
	})
}
