package replica

import (
	"fmt"
	"testing"
	"time"

	"klamm/internal/cluster"
	"klamm/internal/vfs"
)

// ends checks the start and the end of each broker's log of tpT.
func (c *testCluster) ends(when string, start, end int64) {
	c.t.Helper()
	for id := range c.brokers {
		p, _ := c.brokers[id].m.Partition(tpT)
		if s := p.State(); s.LogStartOffset != start || s.LogEndOffset != end {
			c.t.Errorf("%s: broker %d has offsets %d to %d, want %d to %d", when, id, s.LogStartOffset, s.LogEndOffset, start, end)
		}
	}
}

func (c *testCluster) deleteRecords(before int64) {
	c.t.Helper()
	pass(time.Second) // the high watermark moves up
	done := make(chan DeleteRecordsResult, 1)
	c.leader(tpT).DeleteRecords(30*time.Second, false, []DeleteRecordsPartition{{tpT, before}}, func(r []DeleteRecordsResult) { done <- r[0] })
	if r := <-done; r.Err != cluster.None || r.LowWatermark != before {
		c.t.Errorf("answer %+v", r)
	}
}

// After kill -9 or a power cut of all brokers, consumers used to read deleted records.
// Regression test for D10.
func TestDeletedRecordsStayDeletedOnceThatIsAnswered(t *testing.T) {
	for _, how := range []string{"kill", "power"} {
		for seed := range uint64(5) {
			t.Run(fmt.Sprint(how, seed), func(t *testing.T) {
				withCluster(t, 2, nil, func(t *testing.T, c *testCluster) {
					c.create(tpT, 1, 2)
					for _, v := range []string{"a", "b", "c", "d"} {
						c.produce(tpT, -1, v)
					}
					pass(time.Second)
					for _, b := range c.brokers {
						log, _ := b.logs.Get(tpT)
						if err := log.Flush(); err != nil {
							t.Fatal(err)
						}
					}
					c.deleteRecords(2)
					c.kill(2, how, seed)
					c.kill(1, how, seed)
					c.boot(2)
					c.boot(1)
					pass(time.Second)
					c.ends("after the start", 2, 4)
				})
			})
		}
	}
}

// A follower with a new disk became the leader at offset 0 after the next restart, and groups skipped new records.
// Regression test for D1.
func TestAnEmptyPartitionKeepsItsOffsetsOnANewDisk(t *testing.T) {
	withCluster(t, 2, nil, func(t *testing.T, c *testCluster) {
		c.create(tpT, 1, 2)
		for _, v := range []string{"a", "b", "c", "d"} {
			c.produce(tpT, -1, v)
		}
		c.deleteRecords(4)
		c.kill(2, "clean", 0)
		c.brokers[2].disk = vfs.NewMem()
		c.boot(2)
		pass(10 * time.Second)
		c.ends("in sync again", 4, 4)
		c.moveLeader(tpT, 2)
		c.kill(1, "power", 1)
		c.kill(2, "power", 1)
		c.boot(2)
		c.boot(1)
		pass(10 * time.Second)
		c.ends("after a power cut", 4, 4)
	})
}

// A topic can be deleted while its records are. The handler of DeleteRecords panicked then.
func TestAReplicaCanStopWhileItsRecordsAreDeleted(t *testing.T) {
	b := newTestBroker(t, brokerOptions{})
	b.lead(leadState{topic: tpT.Topic, partition: tpT.Partition, leader: 1, isr: []int32{1}, isNew: true})
	p, _ := b.Partition(tpT)
	p.close()
	results := make([]DeleteRecordsResult, 1)
	b.saveDeletes([]openDelete{{p: p}}, results)
	if results[0].Err != cluster.None {
		t.Errorf("answer %+v; the waiting request finds out that the replica is gone", results[0])
	}
}
