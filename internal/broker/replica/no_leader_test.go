package replica

import (
	"slices"
	"testing"
	"time"

	"klamm/internal/protocol/cluster"
)

// The controller compares the reported ends of the logs. Records that are acknowledged after a report could be lost.
// The old leader may be unreachable for the controller, so a follower must stop on its own.
func TestALogDoesNotGrowAfterItsPartitionHasLostItsLeader(t *testing.T) {
	for _, told := range []cluster.BrokerID{1, 2} {
		withCluster(t, 2, nil, func(t *testing.T, c *testCluster) {
			c.create(tpT, 1, 2)
			c.produce(tpT, -1, "a")
			pass(time.Second)
			c.mu.Lock()
			req := c.leaderAndISRLocked(told, []cluster.TopicPartition{tpT})
			c.mu.Unlock()
			state := &req.TopicStates[0].PartitionStates[0]
			state.Leader, state.LeaderEpoch, state.ZKVersion = -1, state.LeaderEpoch+1, state.ZKVersion+1
			c.brokers[told].m.HandleLeaderAndISR(req, 0)
			answer := c.produce(tpT, -1, "b")
			pass(time.Second)
			if r, done := answer.result(); done && r.Err == cluster.None {
				t.Errorf("broker %d knows that there is no leader, and a record is acknowledged", told)
			}
			if log := c.log(told, tpT); !slices.Equal(log, []string{"a"}) {
				t.Errorf("broker %d has %v", told, log)
			}
		})
	}
}
