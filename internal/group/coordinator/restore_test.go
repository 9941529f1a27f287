package coordinator

import (
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/cluster"
	"klamm/internal/group"
)

// deleteTopic deletes topic t.
func (b *testBroker) deleteTopic() {
	b.dropped = make(chan []group.DroppedOffset, 10)
	b.announce(topicState("t", 1, int32(cluster.LeaderDuringDelete)))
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
	inBubble(t, map[string]string{"offsets.retention.minutes": "120"}, func(b *testBroker) {
		b.lead([]int32{1})
		b.wantCode("commit", b.commit("g", 7), cluster.None)
		b.deleteTopic()
		time.Sleep(3 * time.Hour)
		b.replaced = map[string]int64{"t": time.Now().UnixMilli()}
		b.restoreDropped()
		b.follow()
		b.lead([]int32{1})
		b.wantCommitted("g", 7)
		time.Sleep(time.Hour)
		b.wantCommitted("g", 7)
	})
}
