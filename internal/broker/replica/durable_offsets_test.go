package replica

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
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

// After a stop of all brokers, a follower with a new disk may still be in the ISR. It copied the records, but counted
// as incomplete for ever. So the partition had no leader when the other replica failed.
func TestAFollowerThatNeverLeftTheISRIsCompleteWhenItHasCaughtUp(t *testing.T) {
	for _, records := range []int{0, 3} {
		withCluster(t, 2, nil, func(t *testing.T, c *testCluster) {
			c.create(tpT, 1, 2)
			for range records {
				c.produce(tpT, -1, "v")
			}
			b := c.brokers[2]
			b.stop() // no controller notices it
			b.disk = vfs.NewMem()
			c.boot(2)
			pass(2 * time.Second)
			log, _ := b.logs.Get(tpT)
			if log.Missing() != cluster.NothingMissing || log.LogEndOffset() != int64(records) || len(c.isr(tpT)) != 2 {
				t.Errorf("the log ends at %d of %d and is taken for %q; ISR %v", log.LogEndOffset(), records, log.Missing(), c.isr(tpT))
			}
		})
	}
}

// The high watermark of a new leader may be below acknowledged records, so only the end of its log is proof.
func TestAFollowerIsNotCompleteBeforeItHasReachedTheEndOfItsLeader(t *testing.T) {
	b := newTestBroker(t, brokerOptions{})
	b.alive(1, 2)
	b.lead(leadState{topic: tpT.Topic, leader: 2, isr: []int32{1, 2}})
	p, _ := b.Partition(tpT)
	f := newFetcher(b.Manager, fetcherKey{leader: 2}, nil)
	part := &followed{tp: tpT, p: p, doubted: true, leaderEnd: 1}
	f.take(t.Context(), part, &FetchPartition{TP: tpT}, &kmsg.FetchResponseTopicPartition{})
	if part.lag != 0 || len(f.proven) > 0 {
		t.Error("an empty log counts as complete")
	}
}
