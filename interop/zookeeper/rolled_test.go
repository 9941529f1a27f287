//go:build interop

package zookeeper

import (
	"slices"
	"testing"
	"time"

	"klamm/internal/coord"
	core "klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testcluster"
)

// TestTheProtocolIsRolledOver27 upgrades inter.broker.protocol.version from 2.6 to 2.8, broker by broker, while records
// are produced with acks=all. Leaders at 2.6 write their ISRs into the state nodes and report this seconds later. If
// they die before that, klamm as the controller, at 2.8, must use the written ISRs.
func TestTheProtocolIsRolledOver27(t *testing.T) {
	c := newClusterOf(t, setup{
		properties: "inter.broker.protocol.version=2.6", session: 8 * time.Second, lag: 2 * time.Second, offsetsReplicas: 3, brokers: []kind{kafka, kafka, klamm},
	})
	c.start(0, 1, 2)
	c.createTopic("load", 6, nil)
	c.awaitISR("load")
	l := c.startLoad("load")
	c.progress(l)
	c.step("all at 2.6")

	c.roll(2)
	c.moveController(2)
	c.progress(l)
	c.step("klamm at 2.8 is controller over leaders at 2.6")
	c.leaderDiesAfterItsISRShrank(0, 1)
	c.progress(l)
	c.step("a leader that had taken a follower out of its ISRs is dead")
	c.brokers[0].Set("inter.broker.protocol.version=2.8\n")
	c.start(0)
	c.awaitISR("load")
	c.moveReplicas(l, "load", []int32{2, 0}, []int32{1, 2}, []int32{1, 2, 0})
	c.step("replicas moved to and from a leader at 2.6")

	c.moveController(0)
	c.progress(l)
	c.moveController(2)
	c.roll(1)
	c.awaitISR("load")
	c.progress(l)
	c.step("all at 2.8")
	c.finish(l)
	c.sameReplicas("load")
}

// roll restarts a broker with the next protocol version.
func (c *cluster) roll(id int32) {
	c.Helper()
	c.stop(id)
	c.brokers[id].Set("inter.broker.protocol.version=2.8\n")
	c.start(id)
	c.awaitISR("load")
}

// leaderDiesAfterItsISRShrank freezes a follower until the leader has written an ISR without it, and then kills the
// leader at once. The follower continues, but must not lead, because it lacks records that were acknowledged meanwhile.
func (c *cluster) leaderDiesAfterItsISRShrank(leader, follower int32) {
	c.Helper()
	led := c.ledBy("load", leader)
	c.brokers[follower].Freeze()
	testcluster.Await(c, "the leader takes the follower out of an ISR", func() (bool, string) {
		raw := c.get(coord.PartitionStatePath(led))
		s, err := coord.DecodePartitionState([]byte(raw), 0)
		if err != nil {
			c.Fatal(err)
		}
		return s.Leader == core.BrokerID(leader) && !slices.Contains(s.ISR, core.BrokerID(follower)), raw
	})
	c.kill(leader)
	c.brokers[follower].Thaw()
	testcluster.Await(c, "the leader is missed", func() (bool, string) { return c.registration(leader) == 0, "" })
}

// ledBy returns a partition that a broker leads.
func (c *cluster) ledBy(topic string, leader int32) core.TopicPartition {
	c.Helper()
	for p := range int32(6) {
		tp := core.TopicPartition{Topic: topic, Partition: p}
		s, err := coord.DecodePartitionState([]byte(c.get(coord.PartitionStatePath(tp))), 0)
		if err != nil {
			c.Fatal(err)
		}
		if s.Leader == core.BrokerID(leader) {
			return tp
		}
	}
	c.Fatalf("broker %d leads nothing of %s", leader, topic)
	return core.TopicPartition{}
}
