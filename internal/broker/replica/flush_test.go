package replica

import (
	"fmt"
	"path"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

var flushesEachBatch = brokerOptions{logConfig: func(c *config.LogConfig) { c.FlushMessages = 1 }}

func isSegmentSync(op vfs.Op) bool { return op.Kind == vfs.OpSync && path.Ext(op.Name) == ".log" }

// holdSyncs lets the syncs of segments wait until release, and counts those that have begun.
func (b *testBroker) holdSyncs() (begun *atomic.Int32, release func()) {
	begun, released := new(atomic.Int32), make(chan struct{})
	b.faults.mu.Lock()
	defer b.faults.mu.Unlock()
	b.faults.before = func(op vfs.Op) {
		if isSegmentSync(op) {
			begun.Add(1)
			<-released
		}
	}
	return begun, func() {
		pass(time.Millisecond) // after a faster sync, the next one would wait for more batches
		close(released)
		synctest.Wait()
	}
}

// failSyncs lets the syncs of segments return an error, or nil.
func (b *testBroker) failSyncs(err error) {
	b.faults.mu.Lock()
	defer b.faults.mu.Unlock()
	b.faults.result = func(op vfs.Op) error {
		if isSegmentSync(op) {
			return err
		}
		return nil
	}
}

func (b *testBroker) wantAcknowledged(want int, answers ...*answer[AppendResult]) {
	b.t.Helper()
	synctest.Wait()
	got := 0
	for _, a := range answers {
		if r, done := a.result(); done && r.Err == cluster.None {
			got++
		}
	}
	if got != want {
		b.t.Errorf("%d of %d batches are acknowledged, want %d", got, len(answers), want)
	}
}

func TestBatchesShareTheirSyncsAndWaitForThem(t *testing.T) {
	const partitions, batches = 10, 5
	for _, acks := range []int16{1, -1} {
		t.Run(fmt.Sprint("acks=", acks), func(t *testing.T) {
			withBroker(t, flushesEachBatch, func(t *testing.T, b *testBroker) {
				begun, release := b.holdSyncs()
				var answers []*answer[AppendResult]
				for p := range int32(partitions) {
					b.lead(leadState{topic: "t", partition: p, leader: 1, isr: []int32{1}, isNew: true})
					for range batches {
						answers = append(answers, b.produce(acks, cluster.TopicPartition{Topic: "t", Partition: p}, "a"))
						synctest.Wait()
					}
				}
				b.wantAcknowledged(0, answers...)
				log, _, _ := b.LeaderLog(tpT)
				if begun.Load() != partitions || log.HighWatermark() != 0 {
					t.Errorf("%d syncs run at once, and consumers see %d records", begun.Load(), log.HighWatermark())
				}
				release()
				b.wantAcknowledged(len(answers), answers...)
				if begun.Load() != 2*partitions || log.HighWatermark() != batches {
					t.Errorf("after %d syncs, consumers see %d records", begun.Load(), log.HighWatermark())
				}
			})
		})
	}
}

func TestFollowersDoNotCommitWhatTheirLeaderHasNotSynced(t *testing.T) {
	withBroker(t, flushesEachBatch, func(t *testing.T, b *testBroker) {
		b.alive(1, 2)
		b.lead(leadState{topic: "t", leader: 1, isr: []int32{1, 2}, isNew: true})
		_, release := b.holdSyncs()
		fetched := b.produce(-1, tpT, "a")
		b.follow(2, tpT, 1)
		ofLeader, ofAll := b.produce(1, tpT, "b"), b.produce(-1, tpT, "c")
		b.wantAcknowledged(0, fetched, ofLeader, ofAll)
		release()
		b.wantAcknowledged(2, fetched, ofLeader)
		b.wantAcknowledged(0, ofAll)
	})
}

func TestASyncDoesNotLengthenTheWaitForFollowers(t *testing.T) {
	withBroker(t, flushesEachBatch, func(t *testing.T, b *testBroker) {
		b.alive(1, 2)
		b.lead(leadState{topic: "t", leader: 1, isr: []int32{1, 2}, isNew: true})
		var produced answer[AppendResult]
		b.Append(AppendRequest{Acks: -1, Timeout: time.Second,
			Partitions: []AppendPartition{{TP: tpT, Records: testBatch("a")}}}, produced.set)
		pass(time.Second)
		if r, done := produced.result(); !done || r.Err != cluster.RequestTimedOut {
			t.Errorf("after its timeout, the request is answered: %v, with %v", done, r.Err)
		}
	})
}

func TestAFormerLeaderConfirmsNothingBeforeItsSync(t *testing.T) {
	withBroker(t, flushesEachBatch, func(t *testing.T, b *testBroker) {
		b.alive(1, 2)
		b.lead(leadState{topic: "t", leader: 1, isr: []int32{1, 2}, isNew: true})
		_, release := b.holdSyncs()
		produced := b.produce(1, tpT, "a")
		b.lead(leadState{topic: "t", leader: 2, le: 1, isr: []int32{1, 2}})
		hasDialled := func() bool { return b.counters.fetcherErrors.Load() > 0 }
		pass(time.Second)
		if hasDialled() {
			t.Error("it fetches from behind a record that is not synced")
		}
		release()
		pass(time.Second)
		if r, _ := produced.result(); r.Err != cluster.NotLeaderOrFollower || !hasDialled() {
			t.Errorf("the producer gets %v, and the broker fetches: %v", r.Err, hasDialled())
		}
	})
}

// The requests have no timeout, which in Kafka only concerns the followers.
func TestARepeatedBatchIsFlushedBeforeItIsAcknowledged(t *testing.T) {
	withBroker(t, flushesEachBatch, func(t *testing.T, b *testBroker) {
		b.lead(leadState{topic: "t", leader: 1, isr: []int32{1}, isNew: true})
		b.failSyncs(syscall.EMFILE)
		answers := []*answer[AppendResult]{{}, {}}
		for _, a := range answers {
			builder := record.NewBuilder(record.BuilderOptions{Idempotent: true, ProducerID: 5})
			builder.Append(time.Now().UnixMilli(), nil, []byte("a"))
			batch, err := builder.Build()
			if err != nil {
				t.Fatal(err)
			}
			b.Append(AppendRequest{Acks: -1, Partitions: []AppendPartition{{TP: tpT, Records: batch}}}, a.set)
		}
		pass(time.Second)
		b.wantAcknowledged(0, answers...)
		b.failSyncs(nil)
		pass(time.Second)
		b.wantAcknowledged(2, answers...)
		if log, _, _ := b.LeaderLog(tpT); log.LogEndOffset() != 1 || log.RecoveryPoint() != 1 {
			t.Errorf("%d of %d records are durable, want 1 of 1", log.RecoveryPoint(), log.LogEndOffset())
		}
	})
}

func TestProducersLearnOfAFailedSync(t *testing.T) {
	withBroker(t, flushesEachBatch, func(t *testing.T, b *testBroker) {
		b.lead(leadState{topic: "t", leader: 1, isr: []int32{1}, isNew: true})
		_, release := b.holdSyncs()
		answers := []*answer[AppendResult]{b.produce(1, tpT, "a"), b.produce(-1, tpT, "b")}
		b.faults.set(true)
		release()
		for _, a := range answers {
			if r, _ := a.result(); r.Err != cluster.KafkaStorageError {
				t.Errorf("the producer gets %v", r.Err)
			}
		}
	})
}
