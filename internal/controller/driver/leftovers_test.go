package driver

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// registerAsKlamm records a broker as one that runs klamm, or did so before.
func (c *testCluster) registerAsKlamm(ids ...cluster.BrokerID) {
	c.t.Helper()
	for _, id := range ids {
		if err := coord.EnsurePath(c.t.Context(), c.admin, coord.KlammBrokerPath(id), nil); err != nil {
			c.t.Fatal(err)
		}
	}
}

// W15: once the topic's nodes are gone, the store has a record of the replicas that the absent broker must remove, by
// topic id.
func TestADeletionEndsWithoutAnAbsentKlammBroker(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		c.registerAsKlamm(1, 2)
		one := c.addBroker(1, brokerOptions{klamm: true}).run()
		defer one.stop()
		synctest.Wait()
		two := c.addBroker(2, brokerOptions{klamm: true}).run()
		synctest.Wait()
		c.createTopic("t", on12, on21, on1)
		synctest.Wait()
		node, err := c.admin.Get(context.Background(), coord.TopicPath("t"))
		if err != nil {
			t.Fatal(err)
		}
		topic, err := coord.DecodeTopic(node.Data)
		if err != nil {
			t.Fatal(err)
		}
		two.stop()
		synctest.Wait()
		c.deleteTopic("t")
		synctest.Wait()
		one.expectGone("t")
		left, err := c.admin.Get(context.Background(), coord.LeftoverPath(2, topic.ID))
		if err != nil {
			t.Fatal(err)
		}
		l, err := coord.DecodeLeftover(left.Data)
		if err != nil || l.Topic != "t" || l.TopicID != topic.ID || !slices.Equal(l.Partitions, []int32{0, 1}) {
			t.Errorf("the record is %+v, %v", l, err)
		}
	})
}

// A broker that ran klamm and now runs Kafka would ignore the record of its replicas.
func TestABrokerThatIsKafkasNowIsForgottenAsKlamms(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		c.registerAsKlamm(1, 2)
		one := c.addBroker(1, brokerOptions{klamm: true}).run()
		defer one.stop()
		synctest.Wait()
		two := c.start(2) // registers without the key
		synctest.Wait()
		if left := c.paths(coord.KlammBrokersPath); !slices.Equal(left, []string{coord.KlammBrokersPath, coord.KlammBrokerPath(1)}) {
			t.Errorf("known as klamm's: %v", left)
		}
		c.createTopic("t", on12)
		synctest.Wait()
		two.stop()
		synctest.Wait()
		c.deleteTopic("t")
		synctest.Wait()
		if left := c.paths(coord.DeleteTopicPath("t")); len(left) == 0 {
			t.Error("the deletion does not wait for the broker")
		}
	})
}
