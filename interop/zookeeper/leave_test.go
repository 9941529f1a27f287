//go:build interop

package zookeeper

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/coord"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// TestTheGuideForLeavingZooKeeper takes the steps of docs/guide/zookeeper.md and their way back, under load. In
// between, Kafka's brokers start on the ZooKeeper that was left. Each release has its own ZooKeeper, from 3.5 on.
func TestTheGuideForLeavingZooKeeper(t *testing.T) {
	for _, p := range []peer{{release: kafka241, protocol: "2.4"}, {release: kafka282, protocol: "2.8"}, {release: kafka, protocol: "3.9"}} {
		t.Run(p.String(), func(t *testing.T) {
			c := newClusterOf(t, setup{properties: "inter.broker.protocol.version=" + p.protocol + "\nbroker.session.timeout.ms=18000", session: 10 * time.Second,
				offsetsReplicas: 2, zooKeeper: p.release, brokers: []kind{p.release, klamm}})
			c.leaveAndReturn(p.release)
		})
	}
}

// wantSays runs one of klamm's commands against broker 1, and checks its exit code and its output.
func (c *cluster) wantSays(exit int, want string, args ...string) {
	c.Helper()
	out, code := c.klamm("", append(args, "-b", c.brokers[1].Addr)...)
	if c.Logf("klamm %s\n%s", strings.Join(args, " "), out); code != exit || !strings.Contains(out, want) {
		c.Fatalf("exit code %d, want %d and %q", code, exit, want)
	}
}

func (c *cluster) leaveAndReturn(release kind) {
	c.start(0, 1)
	c.createTopic("load", 4, nil)
	c.awaitISR("load")
	l := c.startLoad("load")
	c.progress(l)
	move := []string{"engine", "move", "--to", "etcd", "--members", "1@" + testport.Address(c.T), "--yes"}
	c.wantSays(1, "", move...)
	c.swap(0, klamm)
	c.awaitISR("load")
	c.wantSays(0, fmt.Sprint("has version ", coord.KlammVersion), "cluster", "version")
	c.step("all brokers run klamm")

	if out, exit := c.klamm("", "cluster", "backup", c.dir+"/state.backup", "--config", c.brokers[0].Config()); exit != 0 {
		c.Fatalf("the backup has failed: %s", out)
	}
	c.wantSays(0, "Nothing has changed", append(move, "--dry-run")...)
	c.wantSays(0, "remove zookeeper.connect", move...)
	c.wantSays(0, "the brokers' etcd", "engine", "status")
	c.progress(l)
	if out, _ := c.klamm("", "doctor", "--zookeeper", c.zk); !strings.Contains(out, "store-left") {
		c.Errorf("the doctor says of the ZooKeeper that was left:\n%s", out)
	}
	c.step("the state is in etcd")

	c.stop(0)
	c.wantKafkaLockedOut(c.brokers[0], release)
	c.brokers[0].Program = klamm
	c.brokers[0].Launch()
	testcluster.Await(c, "both replicas are in sync", func() (bool, string) {
		topics, err := c.admin.ListTopics(c.Context(), "load")
		partitions := topics["load"].Partitions
		return err == nil && len(partitions) == 4 && !slices.ContainsFunc(partitions.Sorted(), func(p kadm.PartitionDetail) bool { return len(p.ISR) < 2 }), fmt.Sprint(partitions, err)
	})
	c.step("Kafka cannot use the ZooKeeper that was left")

	testcluster.Await(c, "the state is back, once the session of the idle broker has ended", func() (bool, string) {
		out, exit := c.klamm("", "engine", "move", "--to", "zookeeper", "--yes", "-b", c.brokers[1].Addr)
		return exit == 0, out
	})
	c.swap(0, release)
	c.awaitISR("load")
	c.moveController(0)
	c.createTopic("after", 2, nil)
	c.awaitISR("after")
	c.progress(l)
	c.finish(l)
	c.step("Kafka is back, and is the controller")
}

// wantKafkaLockedOut starts Kafka on log dirs with data, and on empty ones.
func (c *cluster) wantKafkaLockedOut(withData *broker, release kind) {
	c.Helper()
	withData.Program = release
	withData.Launch()
	empty := c.newBroker(2, release)
	empty.Start()
	defer empty.Kill()
	withData.AwaitExit()
	if !withData.Log.Contains("is-not-here") {
		c.Error("the broker with data has not ended because of the cluster id")
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(empty.Addr))
	if err != nil {
		c.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.Context(), 5*time.Second)
	defer cancel()
	if m, _ := kadm.NewClient(client).Metadata(ctx); len(m.Topics) > 0 || len(m.Brokers) > 0 {
		c.Errorf("the empty broker tells clients of %+v", m)
	}
	if holder := c.get(coord.ControllerPath); !strings.Contains(holder, "2147483647") {
		c.Errorf("the controller is %s", holder)
	}
}
