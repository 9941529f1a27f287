//go:build interop

package zookeeper

import (
	"errors"
	"fmt"
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	core "klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
)

// TestMixedCluster tests two Kafka brokers with one klamm broker, and then one with two, during the usual events of a
// cluster, while records are produced with acks=all and read.
func TestMixedCluster(t *testing.T) {
	t.Parallel()
	for _, p := range peers {
		t.Run(p.String(), func(t *testing.T) {
			mix(t, p)
		})
	}
}

func mix(t *testing.T, p peer) {
	kafka := p.release
	c := newClusterOf(t, setup{
		properties: "inter.broker.protocol.version=" + p.protocol, zooKeeper: p.release, offsetsReplicas: 3, brokers: []kind{kafka, kafka, klamm},
	})
	c.start(0, 1)
	c.start(2)
	c.moveController(0, 1)
	c.createTopic("load", 6, nil)
	c.awaitISR("load")
	l := c.startLoad("load")
	c.progress(l)
	c.step("klamm serves under Kafka's controller")
	c.liveUnder(l, 0)
	c.liveUnder(l, 2)

	for range 5 {
		c.moveController(0, 1)
		c.progress(l)
		c.moveController(2)
		c.progress(l)
	}
	c.step("the controller moved ten times")

	c.deleteWithout(l, 2, 1)
	c.deleteWithout(l, 0, 2)
	c.deleteWithout(l, 0, 1)
	c.deletesAndDies(l, 2)
	c.deletesAndDies(l, 1)
	for _, id := range []int32{2, 1} {
		c.moveController(id)
		c.stop(id)
		c.progress(l)
		c.start(id)
		c.awaitISR("load")
		c.step("%s as controller stopped and back", c.brokers[id].Program)
	}
	for _, swap := range []struct {
		id int32
		to kind
	}{{0, klamm}, {2, kafka}, {2, klamm}} {
		c.swap(swap.id, swap.to)
		c.awaitISR("load")
		c.progress(l)
		c.step("the disk of broker %d taken over by %s", swap.id, swap.to)
	}
	c.deleteWithout(l, 0, 2)
	c.swap(0, kafka)
	c.awaitISR("load")
	c.progress(l)
	c.step("the swapped disk given back to Kafka")
	c.finish(l)
	c.listsGroups(l)
	c.sameReplicas("load")
}

// listsGroups checks the list of groups of klamm's tools, with groups on all brokers. Before 3.0, Kafka needs a request
// for each group.
func (c *cluster) listsGroups(l *load) {
	c.Helper()
	const groups = 20
	want := map[string]klammapi.Count{}
	for next := range int64(groups) {
		name := fmt.Sprint("listed-", next)
		want[name] = klammapi.Count(int64(l.next) - next)
		var offsets kadm.Offsets
		offsets.AddOffset(l.topic, 0, next, -1)
		testcluster.Await(c, name+" has an offset", func() (bool, string) {
			err := kadm.NewClient(l.client).CommitAllOffsets(c.Context(), name, offsets)
			return err == nil, fmt.Sprint(err)
		})
	}
	tools, err := ops.Open(c.Context(), c.seeds())
	if err != nil {
		c.Fatal(err)
	}
	defer tools.Close()
	testcluster.Await(c, "the list has the lag of each group", func() (bool, string) {
		listed, err := tools.Groups(c.Context(), "listed-*")
		got := map[string]klammapi.Count{}
		for _, g := range listed {
			got[g.Name] = g.Behind
		}
		return maps.Equal(got, want), fmt.Sprintf("%v, %v; want %v", got, err, want)
	})
}

// liveUnder tests the operations that need a controller with this one. It creates and deletes a topic, and moves
// replicas with data between the kinds and between Kafka's brokers, by the protocol and by the nodes of old tools.
func (c *cluster) liveUnder(l *load, controller int32) {
	c.Helper()
	by := c.brokers[controller].Program
	c.moveController(controller)
	c.createTopic("first", 6, nil)
	c.awaitISR("first")
	c.deleteTopic("first")
	c.awaitGone("first")
	c.step("topic created and deleted by %s", by)
	c.moveReplicas(l, "load", []int32{2, 1}, []int32{0, 1}, []int32{1}, []int32{0, 2}, []int32{1, 2, 0})
	c.step("replicas moved between Kafka and klamm, and from Kafka to Kafka, by %s", by)

	moved, chosen := core.TopicPartition{Topic: "load", Partition: 1}, core.TopicPartition{Topic: "load", Partition: 2}
	c.request(coord.ReassignPartitionsPath, coord.EncodeReassignment(map[core.TopicPartition][]core.BrokerID{moved: {2, 0, 1}, {Topic: "gone", Partition: 0}: {0}}))
	c.awaitPlaced(moved, []int32{2, 0, 1})
	state, err := coord.DecodeTopic([]byte(c.get(coord.TopicPath("load"))))
	if err != nil {
		c.Fatal(err)
	}
	preferred := state.Partitions[chosen.Partition].Replicas[0]
	c.request(coord.PreferredElectionPath, coord.EncodePreferredElection([]core.TopicPartition{chosen, moved}))
	for _, want := range []struct {
		tp     core.TopicPartition
		leader core.BrokerID
	}{{chosen, preferred}, {moved, 2}} {
		testcluster.Await(c, fmt.Sprintf("%d leads %s", want.leader, want.tp), func() (bool, string) {
			raw := c.get(coord.PartitionStatePath(want.tp))
			s, err := coord.DecodePartitionState([]byte(raw), 0)
			return err == nil && s.Leader == want.leader, raw
		})
	}
	c.awaitISR("load")
	c.progress(l)
	c.step("what old tools write was done by %s", by)
}

// request writes a node like old tools do, and waits until the controller has removed it.
func (c *cluster) request(path string, data []byte) {
	c.Helper()
	if _, err := c.store.Multi(c.Context(), coord.Create(path, data)); err != nil {
		c.Fatal(err)
	}
	testcluster.Await(c, path+" is done", func() (bool, string) {
		n, err := c.store.Get(c.Context(), path)
		return errors.Is(err, coord.ErrNoNode), string(n.Data)
	})
}

// deleteWithout deletes a topic while a broker with replicas of it is dead. The deletion waits for it, since Kafka's
// brokers have replicas too, and completes when it is back.
func (c *cluster) deleteWithout(l *load, controller, dead int32) {
	c.Helper()
	c.moveController(controller)
	c.createTopic("waits", 6, nil)
	c.awaitISR("waits")
	c.kill(dead)
	c.deleteTopic("waits")
	c.endSession(dead)
	c.progress(l)
	if _, err := c.store.Get(c.Context(), coord.DeleteTopicPath("waits")); err != nil {
		c.Errorf("the deletion did not wait for broker %d: %v", dead, err)
	}
	c.start(dead)
	c.awaitGone("waits")
	c.awaitISR("load")
	c.step("topic deleted by %s, while a broker of %s was dead", c.brokers[controller].Program, c.brokers[dead].Program)
}

// deletesAndDies kills the controller during a deletion, which the next controller continues.
func (c *cluster) deletesAndDies(l *load, controller int32) {
	c.Helper()
	c.moveController(controller)
	c.createTopic("orphan", 6, nil)
	c.awaitISR("orphan")
	c.requestDeletion("orphan")
	c.kill(controller)
	c.endSession(controller)
	testcluster.Await(c, "another broker becomes the controller", func() (bool, string) {
		now := c.controller()
		return now >= 0 && now != controller, fmt.Sprint(now)
	})
	c.progress(l)
	c.start(controller)
	c.awaitGone("orphan")
	c.awaitISR("load")
	c.progress(l)
	c.step("%s as controller killed while it deleted a topic", c.brokers[controller].Program)
}

// requestDeletion writes the deletion marker itself, so that the controller has only just begun when it returns.
func (c *cluster) requestDeletion(topic string) {
	c.Helper()
	if _, err := c.store.Multi(c.Context(), coord.Create(coord.DeleteTopicPath(topic), nil)); err != nil {
		c.Fatal(err)
	}
}
