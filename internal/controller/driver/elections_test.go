package driver

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// leadElsewhere makes t-0, whose first replica is 2, led by 1 with both in the ISR.
func (c *testCluster) leadElsewhere() {
	c.t.Helper()
	s, _ := c.state("t", 0)
	s.Leader, s.LeaderEpoch = 1, s.LeaderEpoch+1
	_, err := c.admin.Multi(context.Background(), coord.Set(coord.PartitionStatePath(cluster.TopicPartition{Topic: "t"}), coord.EncodePartitionState(s), coord.AnyVersion))
	if err != nil {
		c.t.Fatal(err)
	}
	if _, err := c.admin.Multi(context.Background(), coord.CreateSequential(coord.ISRChangePrefix, coord.EncodeISRChange([]cluster.TopicPartition{{Topic: "t"}}))); err != nil {
		c.t.Fatal(err)
	}
	synctest.Wait()
}

func TestLeadersAreElectedByRequest(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		one, two := c.startTwo()
		c.createTopic("t", on21)
		synctest.Wait()
		c.leadElsewhere()
		for _, b := range []*testBroker{one, two} {
			got := reply[controller.ElectLeadersResult](b, controller.ElectLeaders{Partitions: []cluster.TopicPartition{{Topic: "t"}, {Topic: "t", Partition: 7}}})
			codes := []cluster.ErrorCode{got.Err}
			for _, p := range got.Partitions {
				codes = append(codes, p.Err)
			}
			want := []cluster.ErrorCode{cluster.None, cluster.None, cluster.UnknownTopicOrPartition}
			if b == two {
				want = []cluster.ErrorCode{cluster.NotController}
			}
			if !slices.Equal(codes, want) {
				t.Errorf("broker %d answers %v", b.id, codes)
			}
		}
		if s, _ := c.state("t", 0); s.Leader != 2 {
			t.Errorf("t-0 is %v", s)
		}
		one.expectTopic("t", 1)
	})
}

// W2: the requests in the node of old tools are handled and the node is removed, even if one of the partitions never
// had a leader.
func TestPreferredElectionsOfOldToolsAreWorkedOff(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		c.startTwo()
		c.createTopic("t", on21)
		c.createTopic("leaderless", []cluster.BrokerID{9})
		synctest.Wait()
		c.leadElsewhere()
		node := coord.EncodePreferredElection([]cluster.TopicPartition{{Topic: "leaderless"}, {Topic: "t"}})
		if _, err := c.admin.Multi(t.Context(), coord.Create(coord.PreferredElectionPath, node)); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if s, _ := c.state("t", 0); s.Leader != 2 {
			t.Errorf("t-0 is %v", s)
		}
		if _, err := c.admin.Get(t.Context(), coord.PreferredElectionPath); !errors.Is(err, coord.ErrNoNode) {
			t.Errorf("the node is still there: %v", err)
		}
		if _, epoch := c.controllerNode(); epoch != 1 {
			t.Errorf("the controller epoch is %d", epoch)
		}
	})
}

func TestLeadersGoBackToTheirPreferredReplicaByThemselves(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		one := c.addBroker(1, brokerOptions{config: func(o *Options) {
			o.Config.AutoLeaderRebalanceEnable, o.Config.LeaderImbalanceCheckInterval, o.Config.LeaderImbalancePerBrokerPercentage = true, time.Minute, 10
		}}).run()
		defer one.stop()
		synctest.Wait()
		two := c.start(2)
		defer two.stop()
		synctest.Wait()
		c.createTopic("t", on21)
		synctest.Wait()
		c.leadElsewhere()
		advance(2 * time.Minute)
		if s, _ := c.state("t", 0); s.Leader != 2 {
			t.Errorf("t-0 is %v", s)
		}
	})
}
