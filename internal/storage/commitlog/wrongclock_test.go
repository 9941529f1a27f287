package commitlog

import (
	"testing"
	"testing/synctest"
	"time"
)

// A machine can start with a clock that is far ahead. The broker then deleted records that were younger than the
// retention time, and forgot the producers, whose repeated batches were written twice.
func TestABrokerThatStartsWithAWrongClockKeepsRecordsAndProducers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		b.opts.Log = quiet
		b.cfg.RetentionMs, b.cfg.SegmentBytes = time.Hour, 300
		b.open()
		batch := func(seq int32) []byte { return batchOf(1, 200, time.Now().UnixMilli(), idempotent(7, 0, seq)) }
		for seq := range int32(5) {
			mustAppend(t, b.log("t", 0), batch(seq))
		}
		last := batch(4)
		b.close()
		time.Sleep(100 * 24 * time.Hour) // stands for the error of the clock
		b.open().run()
		l := b.log("t", 0)
		l.MaybeIncrementHighWatermark(l.LogEndOffset())
		advance(30 * time.Minute)
		if l.LogStartOffset() != 0 {
			t.Errorf("the log starts at %d", l.LogStartOffset())
		}
		if info, err := l.AppendAsLeader(last, AppendOptions{}); err != nil || !info.Duplicate {
			t.Errorf("a repeated batch: duplicate %v, %v", info.Duplicate, err)
		}
		advance(time.Hour) // the broker was off for that long
		if l.LogStartOffset() != 5 {
			t.Errorf("after another hour the log starts at %d", l.LogStartOffset())
		}
	})
}
