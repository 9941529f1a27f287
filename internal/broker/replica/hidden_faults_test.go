package replica

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

var hiddenAndVisible = []string{"a", "b", "c", "d"}

// withHiddenRecords runs a test on two replicas whose first three records are hidden. Broker 1 leads.
func withHiddenRecords(t *testing.T, test func(t *testing.T, c *testCluster)) {
	withCluster(t, 2, func(c *testCluster) { c.undoes = true }, func(t *testing.T, c *testCluster) {
		c.create(tpT, 1, 2)
		for _, value := range hiddenAndVisible {
			c.produce(tpT, -1, value)
			pass(100 * time.Millisecond)
		}
		c.leader(tpT).DeleteRecords(time.Minute, false, []DeleteRecordsPartition{{tpT, 3}}, func([]DeleteRecordsResult) {})
		pass(time.Second)
		test(t, c)
	})
}

func (c *testCluster) logOfT(id cluster.BrokerID) *commitlog.Log {
	log, _ := c.brokers[id].logs.Get(tpT)
	return log
}

// undo shows the hidden records at the leader.
func (c *testCluster) undo() {
	if err := c.logOfT(1).Show(0); err != nil {
		c.t.Error(err)
	}
	c.leader(tpT).StartMoved(tpT)
	pass(2 * time.Second)
}

func (c *testCluster) wantInSyncFollower(values []string) {
	c.t.Helper()
	if got := c.log(2, tpT); !slices.Equal(got, values) || len(c.isr(tpT)) != 2 {
		c.t.Errorf("the follower has %v, want %v; the ISR is %v", got, values, c.isr(tpT))
	}
}

func TestAFollowerHasItsHiddenRecordsAfterAPowerCut(t *testing.T) {
	for seed := range uint64(30) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withHiddenRecords(t, func(_ *testing.T, c *testCluster) {
				c.kill(2, "power", seed)
				c.boot(2)
				pass(2 * time.Second)
				c.wantInSyncFollower([]string{"d"})
				c.undo()
				c.wantInSyncFollower(hiddenAndVisible)
			})
		})
	}
}

// retain runs a retention check as after the end of all undo entries.
func (c *testCluster) retain(id cluster.BrokerID) {
	logs := c.brokers[id].logs
	if err := logs.Retainer().Check(c.t.Context(), logs.Logs()); err != nil {
		c.t.Error(err)
	}
}

func TestAFollowerThatIsCutOffDuringAnUndoKeepsItsHiddenRecords(t *testing.T) {
	for name, cutOff := range map[string]func(*testCluster){
		"from all": func(c *testCluster) { c.cut(2) },
		"from the controller": func(c *testCluster) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.truth[tpT].bump()
			c.brokers[1].m.HandleLeaderAndISR(c.leaderAndISRLocked(1, c.partitionsLocked()), 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withHiddenRecords(t, func(_ *testing.T, c *testCluster) {
				cutOff(c)
				c.undo()
				c.retain(2)
				c.join(2)
				pass(5 * time.Second)
				c.wantInSyncFollower(hiddenAndVisible)
			})
		})
	}
}

func TestAFollowerThatIsBackGivesUpPurgedRecords(t *testing.T) {
	withHiddenRecords(t, func(t *testing.T, c *testCluster) {
		c.cut(2)
		pass(2 * time.Second)
		c.join(2)
		pass(5 * time.Second)
		c.retain(2)
		if floor := c.logOfT(2).Floor(); floor != 3 {
			t.Errorf("the floor is %d, want 3", floor)
		}
	})
}

// A leader that loses its session stops serving clients, and then counts as a follower for retention.
func TestALeaderNoLongerReliesOnTheStartOfItsPredecessor(t *testing.T) {
	withHiddenRecords(t, func(t *testing.T, c *testCluster) {
		if !c.logOfT(2).HasLeadersStart() {
			t.Fatal("the follower has not copied the start")
		}
		c.moveLeader(tpT, 2)
		pass(time.Second)
		if c.logOfT(2).HasLeadersStart() {
			t.Error("the start still counts as copied")
		}
	})
}
