package replica

import (
	"fmt"
	"testing"
	"time"

	"klamm/internal/protocol/cluster"
)

const manyPartitions = 10_000

func manyStates(leader, le int32, isNew bool) []leadState {
	states := make([]leadState, manyPartitions)
	id := cluster.TopicID{1}
	for i := range states {
		states[i] = leadState{topic: "t", id: id, partition: int32(i), leader: leader, le: le, pe: le, isr: []int32{1, 2, 3}, isNew: isNew}
	}
	return states
}

// BenchmarkTenThousandPartitions measures the controller's requests for many new and empty partitions.
func BenchmarkTenThousandPartitions(b *testing.B) {
	create, move := leaderAndISRRequest(7, manyStates(1, 0, true)...), leaderAndISRRequest(7, manyStates(2, 1, false)...)
	stops := make([]stop, manyPartitions)
	for i := range stops {
		stops[i] = stop{tp: testTP(i), epoch: -2, delete: true}
	}
	remove := stopRequest(3, false, stops...)
	var lead, follow, del time.Duration
	for b.Loop() {
		b.StopTimer()
		broker := newTestBroker(b, brokerOptions{})
		broker.alive(1, 2, 3)
		b.StartTimer()
		start := time.Now()
		broker.HandleLeaderAndISR(create)
		led := time.Now()
		broker.HandleLeaderAndISR(move)
		followed := time.Now()
		broker.HandleStopReplica(remove)
		lead, follow, del = lead+led.Sub(start), follow+followed.Sub(led), del+time.Since(followed)
	}
	b.ReportMetric(float64(lead.Microseconds())/float64(b.N)/1000, "ms/lead")
	b.ReportMetric(float64(follow.Microseconds())/float64(b.N)/1000, "ms/follow")
	b.ReportMetric(float64(del.Microseconds())/float64(b.N)/1000, "ms/delete")
}

// BenchmarkWaitingFetchOfAThousandPartitions measures a fetch that finds nothing, waits, and is woken by one record.
func BenchmarkWaitingFetchOfAThousandPartitions(b *testing.B) {
	broker := newTestBroker(b, brokerOptions{})
	broker.alive(1)
	var states []leadState
	var parts []FetchPartition
	for i := range int32(1000) {
		states = append(states, leadState{topic: "t", partition: i, leader: 1, isr: []int32{1}, isNew: true})
		parts = append(parts, fetchPart(testTP(int(i)), 0))
	}
	broker.lead(states...)
	batch := testBatch("x")
	sent := make([]byte, len(batch))
	offset := int64(0)
	for b.Loop() {
		answered := false
		parts[500].FetchOffset = offset
		broker.Fetch(FetchRequest{ReplicaID: -1, MinBytes: 1, MaxBytes: 1 << 20, MaxWait: time.Hour, Partitions: parts}, func(rs []FetchResult) {
			releaseAll(rs)
			answered = true
		})
		copy(sent, batch)
		broker.Append(AppendRequest{Acks: 1, Partitions: []AppendPartition{{TP: testTP(500), Records: sent}}}, func([]AppendResult) {})
		offset++
		if !answered {
			b.Fatal("not woken")
		}
	}
}

func BenchmarkProduceOneBatch(b *testing.B) {
	broker := newTestBroker(b, brokerOptions{})
	broker.alive(1)
	broker.lead(leadState{topic: "t", leader: 1, isr: []int32{1}, isNew: true})
	batch := testBatch("value")
	sent := make([]byte, len(batch))
	parts := []AppendPartition{{TP: tpT, Records: sent}}
	b.ReportAllocs()
	for b.Loop() {
		copy(sent, batch)
		broker.Append(AppendRequest{Acks: -1, Timeout: time.Second, Partitions: parts}, func([]AppendResult) {})
	}
}

// BenchmarkReplicatedRecord writes one record after the other with acks=all to a partition with two followers, which
// fetch many other partitions without records from the same leader.
func BenchmarkReplicatedRecord(b *testing.B) {
	for _, partitions := range []int{1, 50, 1000} {
		b.Run(fmt.Sprint("partitions=", partitions), func(b *testing.B) {
			c := newTestCluster(b, 3)
			c.minISR = 2
			for id := range cluster.BrokerID(3) {
				c.boot(id + 1)
			}
			defer c.stopAll()
			for i := range partitions {
				c.create(testTP(i), 1, 2, 3)
			}
			batch := testBatch("x")
			sent := make([]byte, len(batch))
			parts := []AppendPartition{{TP: testTP(0), Records: sent}}
			write := func() {
				copy(sent, batch)
				done := make(chan AppendResult, 1) // the records may be replicated before Append returns
				c.brokers[1].m.Append(AppendRequest{Acks: -1, Timeout: time.Minute, Partitions: parts}, func(r []AppendResult) { done <- r[0] })
				if r := <-done; r.Err != cluster.None {
					b.Fatal(r.Err)
				}
			}
			for range 20 {
				write()
			}
			for b.Loop() {
				write()
			}
		})
	}
}
