package driver

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

func (b *testBroker) reassign(topic string, replicas ...cluster.BrokerID) cluster.ErrorCode {
	b.c.t.Helper()
	got := reply[controller.AlterPartitionReassignmentsResult](b, controller.AlterPartitionReassignments{
		Partitions: []controller.PartitionReassignment{{TopicPartition: cluster.TopicPartition{Topic: topic}, Target: replicas}}})
	if got.Err != cluster.None {
		return got.Err
	}
	return got.Partitions[0].Err
}

func (b *testBroker) reassignments() []controller.OngoingReassignment {
	b.c.t.Helper()
	return reply[controller.ListPartitionReassignmentsResult](b, controller.ListPartitionReassignments{All: true}).Partitions
}

// growISR does the same as a leader when all replicas have caught up.
func (b *testBroker) growISR(topic string, isr ...cluster.BrokerID) {
	b.c.t.Helper()
	s, _ := b.c.state(topic, 0)
	s.ISR = isr
	_, err := b.c.admin.Multi(context.Background(), coord.Set(coord.PartitionStatePath(cluster.TopicPartition{Topic: topic}), coord.EncodePartitionState(s), coord.AnyVersion),
		coord.CreateSequential(coord.ISRChangePrefix, coord.EncodeISRChange([]cluster.TopicPartition{{Topic: topic}})))
	if err != nil {
		b.c.t.Fatal(err)
	}
	synctest.Wait()
}

// A reassignment continues after a failover, and is no longer listed when it has ended.
func TestAPartitionIsReassignedOverAFailover(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		one := c.start(1)
		synctest.Wait()
		two := c.start(2)
		defer two.stop()
		synctest.Wait()
		three := c.start(3)
		defer three.stop()
		synctest.Wait()
		c.createTopic("t", []cluster.BrokerID{2})
		synctest.Wait()
		if code := two.reassign("t", 3); code != cluster.NotController {
			t.Errorf("broker 2 answers %v", code)
		}
		if code := one.reassign("t", 9); code != cluster.InvalidReplicaAssignment {
			t.Errorf("to a broker that is not there: %v", code)
		}
		if code := one.reassign("t", 3); code != cluster.None {
			t.Errorf("to broker 3: %v", code)
		}
		one.stop()
		synctest.Wait()
		active := two
		if three.IsActive() {
			active = three
		}
		listed := active.reassignments()
		if len(listed) != 1 || !slices.Equal(listed[0].Assignment.Adding, []cluster.BrokerID{3}) || !slices.Equal(listed[0].Assignment.Removing, []cluster.BrokerID{2}) {
			t.Errorf("in progress: %+v", listed)
		}
		active.growISR("t", 2, 3)
		if s, _ := c.state("t", 0); s.Leader != 3 || !slices.Equal(s.ISR, []cluster.BrokerID{3}) {
			t.Errorf("t-0 is %v", s)
		}
		if left := active.reassignments(); len(left) != 0 {
			t.Errorf("still listed: %+v", left)
		}
		told := strings.Join(requestLog(two.fake.take()), "\n")
		if !strings.Contains(told, "StopReplica t-0") || !strings.Contains(told, "delete=true") {
			t.Errorf("broker 2 was told\n%s", told)
		}
	})
}

// The entries in the node of old tools are removed one by one, and the node with the last one.
func TestReassignmentsOfOldToolsAreWorkedOff(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		one, _ := c.startTwo()
		c.createTopic("t", on1)
		synctest.Wait()
		node := coord.EncodeReassignment(map[cluster.TopicPartition][]cluster.BrokerID{{Topic: "t"}: {2}, {Topic: "none"}: {1}})
		if _, err := c.admin.Multi(t.Context(), coord.Create(coord.ReassignPartitionsPath, node)); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		left, err := c.admin.Get(t.Context(), coord.ReassignPartitionsPath)
		if err != nil {
			t.Fatal(err)
		}
		if targets, err := coord.DecodeReassignment(left.Data); err != nil || len(targets) != 1 {
			t.Errorf("in the node: %v, %v", targets, err)
		}
		one.growISR("t", 1, 2)
		if s, _ := c.state("t", 0); s.Leader != 2 {
			t.Errorf("t-0 is %v", s)
		}
		if _, err := c.admin.Get(t.Context(), coord.ReassignPartitionsPath); !errors.Is(err, coord.ErrNoNode) {
			t.Errorf("the node is still there: %v", err)
		}
	})
}
