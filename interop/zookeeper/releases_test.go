//go:build interop

package zookeeper

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/coord"
	core "klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testcluster"
)

// peer is a release of Kafka, its ZooKeeper, and the inter-broker protocol that it uses with klamm.
type peer struct {
	release  kind
	protocol string
}

// peers are the supported releases, and the older protocols of 3.9 for which klamm's requests differ.
var peers = []peer{
	{kafka241, "2.4"}, {kafka282, "2.8"}, {kafka341, "3.4"},
	{kafka, "2.6"}, {kafka, "2.8"}, {kafka, "3.0"}, {kafka, "3.4"}, {kafka, "3.9"},
}

func (p peer) String() string { return string(p.release) + "@" + p.protocol }

// below28 reports whether topics have no ids.
func (p peer) below28() bool { return slices.Contains([]string{"2.4", "2.6"}, p.protocol) }

// TestKafkaOfManyReleasesAndProtocols tests a Kafka broker and a klamm broker that lead, follow and control each other,
// while records are produced with acks=all. Topics are created, extended and deleted with either controller, replicas
// are moved by either, and either broker is killed and stopped. Below 2.7, leaders write their ISR themselves.
func TestKafkaOfManyReleasesAndProtocols(t *testing.T) {
	t.Parallel()
	for _, p := range peers {
		t.Run(p.String(), func(t *testing.T) {
			c := newClusterOf(t, setup{
				properties: "inter.broker.protocol.version=" + p.protocol, lag: 3 * time.Second, offsetsReplicas: 2, zooKeeper: p.release, brokers: []kind{p.release, klamm},
			})
			c.liveTogether(!p.below28())
		})
	}
}

// liveTogether runs this test with broker 0 of Kafka and broker 1 of klamm. topicIDs is set if topics have ids.
func (c *cluster) liveTogether(topicIDs bool) {
	c.Helper()
	c.start(0, 1)
	c.createTopic("load", 4, nil)
	c.awaitISR("load")
	l := c.startLoad("load")
	c.progress(l)
	c.step("both serve")
	for _, controller := range []int32{0, 1} {
		c.moveController(controller)
		c.createTopic("gone", 2, nil)
		c.awaitISR("gone")
		if raw := c.get(coord.TopicPath("gone")); strings.Contains(raw, "topic_id") != topicIDs {
			c.Errorf("topic of controller %d: %s", controller, raw)
		}
		if r, err := c.admin.UpdatePartitions(c.Context(), 3, "gone"); err != nil || r.Error() != nil {
			c.Fatal(err, r.Error())
		}
		testcluster.Await(c, "the partition added", func() (bool, string) {
			names, err := c.store.Children(c.Context(), coord.PartitionsPath("gone"))
			return len(names) == 3, fmt.Sprint(names, err)
		})
		c.awaitISR("gone")
		c.deleteTopic("gone")
		c.awaitGone("gone")
		c.moveReplicas(l, "load", []int32{1 - controller}, []int32{controller, 1 - controller}, []int32{0, 1})
		c.step("topic created, grown and deleted, replicas moved; the controller is %s", c.brokers[controller].Program)
	}
	for _, id := range []int32{1, 0} {
		c.stop(id)
		c.progress(l)
		c.start(id)
		c.awaitISR("load")
		c.kill(id)
		c.progress(l)
		c.start(id)
		c.awaitISR("load")
		c.progress(l)
		c.step("%s away and back", c.brokers[id].Program)
	}
	c.finish(l)
	c.sameReplicas("load")
}

func (c *cluster) get(path string) string {
	c.Helper()
	n, err := c.store.Get(c.Context(), path)
	if err != nil {
		c.Fatal(path, err)
	}
	return string(n.Data)
}

// moveReplicas moves partition 0 of a topic, with its data, to one set of brokers after the other, with the present
// controller.
func (c *cluster) moveReplicas(l *load, topic string, targets ...[]int32) {
	c.Helper()
	for _, target := range targets {
		c.moveTo(topic, target...)
		c.progress(l)
	}
}

// moveTo moves partition 0 of a topic to other brokers.
func (c *cluster) moveTo(topic string, target ...int32) {
	c.Helper()
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign(topic, 0, target)
	c.reassign(req)
	c.awaitPlaced(core.TopicPartition{Topic: topic, Partition: 0}, target)
}

// reassign sends the request to the controller, and retries while the controller changes.
func (c *cluster) reassign(req kadm.AlterPartitionAssignmentsReq) {
	c.Helper()
	testcluster.Await(c, fmt.Sprintf("reassignment of %v is taken", req), func() (bool, string) {
		r, err := c.admin.AlterPartitionAssignments(c.Context(), req)
		if err == nil {
			err = r.Error()
		}
		return err == nil, fmt.Sprint(err)
	})
}

// awaitPlaced waits until a partition is on these brokers, with all replicas in sync and one of them as the leader.
func (c *cluster) awaitPlaced(tp core.TopicPartition, target []int32) {
	c.Helper()
	testcluster.Await(c, fmt.Sprintf("%s is on %v", tp, target), func() (bool, string) {
		n, err := c.store.Get(c.Context(), coord.PartitionStatePath(tp))
		if err != nil {
			return false, err.Error()
		}
		state, err := coord.DecodePartitionState(n.Data, n.Stat.Version)
		if err != nil {
			c.Fatal(err)
		}
		topic := c.get(coord.TopicPath(tp.Topic))
		a, err := coord.DecodeTopic([]byte(topic))
		if err != nil {
			c.Fatal(err)
		}
		p := a.Partitions[tp.Partition]
		done := len(p.Adding)+len(p.Removing) == 0 && slices.Equal(p.Replicas, brokerIDs(target)) && len(state.ISR) == len(target)
		return done && slices.Contains(target, int32(state.Leader)), string(n.Data) + topic
	})
}

func brokerIDs(ids []int32) (out []core.BrokerID) {
	for _, id := range ids {
		out = append(out, core.BrokerID(id))
	}
	return out
}
