package coordinator

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// deleteTopic deletes topic t.
func (b *testBroker) deleteTopic() {
	b.dropped = make(chan []group.DroppedOffset, 10)
	deleted := topicState("t", 1, int32(cluster.LeaderDuringDelete))
	deleted.TopicID = b.cache.Image().TopicID("t")
	b.announce(deleted)
	synctest.Wait()
}

// restoreDropped restores the offsets that were dropped so far, the latest first, as package trash does.
func (b *testBroker) restoreDropped() {
	b.t.Helper()
	if synctest.Wait(); len(b.dropped) == 0 {
		return
	}
	offsets := <-b.dropped
	b.restoreDropped()
	done := make(chan bool, 1)
	if b.RestoreOffsets(0, offsets, func(ok bool) { done <- ok }); !<-done {
		b.t.Fatal("the offsets are refused")
	}
}

// After a swap, the name has a predecessor that was deleted later than these offsets were committed.
func TestRestoredOffsetsSurviveALoadAndTheNextExpiry(t *testing.T) {
	t.Parallel()
	inBubble(t, map[string]string{"offsets.retention.minutes": "120"}, func(b *testBroker) {
		b.lead([]int32{1})
		b.wantCode("commit", b.commit("g", 7), cluster.None)
		b.deleteTopic()
		time.Sleep(3 * time.Hour) // on synctest's fake clock
		b.replaced = map[string]int64{"t": time.Now().UnixMilli()}
		b.restoreDropped()
		b.follow()
		b.lead([]int32{1})
		b.wantCommitted("g", 7)
		time.Sleep(time.Hour) // on synctest's fake clock
		b.wantCommitted("g", 7)
	})
}

func TestOffsetsOfATransactionThatOutlivesTheirTopicAreRestored(t *testing.T) {
	for decision, want := range map[record.ControlType]int64{record.Commit: 20, record.Abort: 10} {
		for _, inTrash := range []bool{true, false} {
			t.Run(fmt.Sprintf("%v in the trash %v", decision, inTrash), func(t *testing.T) {
				inBubble(t, nil, func(b *testBroker) {
					b.lead([]int32{1})
					for _, id := range []string{"g", "before", "after"} {
						b.wantCode("commit", b.commit(id, 10), cluster.None)
						b.commitInTxn(id, 7, 20)
					}
					b.wantCode("a plain commit before the deletion", b.commit("before", 15), cluster.None)
					b.deleteTopic()
					if inTrash {
						b.endTxn(7, decision)
						b.wantCommitted("g", -1)
					}
					b.restoreDropped()
					b.wantCode("a plain commit after the restoration", b.commit("after", 5), cluster.None)
					if !inTrash {
						b.endTxn(7, decision)
						b.restoreDropped()
					}
					for range 2 {
						b.wantCommitted("g", want)
						b.wantCommitted("before", 15)
						b.wantCommitted("after", 5)
						b.follow()
						b.lead([]int32{1})
					}
				})
			})
		}
	}
}

// The record of the restored offset would follow that of the transaction, and replace it.
func TestARestoredOffsetWaitsForAnOpenTransaction(t *testing.T) {
	for decision, want := range map[record.ControlType]int64{record.Commit: 20, record.Abort: 10} {
		inBubble(t, nil, func(b *testBroker) {
			b.lead([]int32{1})
			b.wantCode("commit", b.commit("g", 10), cluster.None)
			b.deleteTopic()
			offsets, stored := <-b.dropped, make(chan bool, 1)
			b.commitInTxn("g", 7, 20)
			b.RestoreOffsets(0, offsets, func(ok bool) { stored <- ok })
			if !<-stored {
				b.dropped <- offsets
			}
			b.endTxn(7, decision)
			b.restoreDropped()
			b.wantCommitted("g", want)
		})
	}
}

// The limit was lowered after the commit. The offset was refused, and its restoration repeated for ever.
func TestARestoredOffsetIgnoresTheLimitForMetadata(t *testing.T) {
	inBubble(t, map[string]string{"offset.metadata.max.bytes": "4"}, func(b *testBroker) {
		b.lead([]int32{1})
		b.dropped = make(chan []group.DroppedOffset, 1)
		b.dropped <- []group.DroppedOffset{{Group: "g", CommitOffset: group.CommitOffset{TopicPartition: cluster.TopicPartition{Topic: "t"},
			Offset: 7, Metadata: "longer than the limit", ExpireTimestamp: -1}}}
		b.restoreDropped()
		b.wantCommitted("g", 7)
	})
}

func TestRestoredOffsetsNeedNotFitIntoOneBatch(t *testing.T) {
	t.Run("with the defaults", func(t *testing.T) { restoreManyOffsets(t, nil) })
	t.Run("with segments below max.message.bytes", func(t *testing.T) {
		restoreManyOffsets(t, map[string]string{"log.segment.bytes": "100000"})
	})
}

func restoreManyOffsets(t *testing.T, settings map[string]string) {
	inBubble(t, settings, func(b *testBroker) {
		b.lead([]int32{1})
		offsets := make([]group.DroppedOffset, 600)
		for i := range offsets {
			tp := cluster.TopicPartition{Topic: "t", Partition: int32(len(offsets) - 1 - i)}
			offsets[i] = group.DroppedOffset{Group: "g", CommitOffset: group.CommitOffset{TopicPartition: tp, Offset: 7,
				Metadata: strings.Repeat("m", 4000), ExpireTimestamp: -1}}
		}
		b.dropped = make(chan []group.DroppedOffset, 1)
		b.dropped <- offsets
		b.restoreDropped()
		b.wantCommitted("g", 7)
	})
}
