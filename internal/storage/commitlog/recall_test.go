package commitlog

import (
	"fmt"
	"testing"

	"klamm/internal/protocol/cluster"
)

// After a clean shutdown of all brokers, a producer with several batches in flight was refused permanently, because the
// brokers only knew its last batch.
func TestTheLastFiveBatchesOfAProducerAreKnownAgain(t *testing.T) {
	for _, how := range []string{"stopped in order", "killed", "truncated"} {
		for _, others := range []int{0, 3, 300} {
			for _, segment := range []int{1000, 1 << 20} {
				t.Run(fmt.Sprintf("%s, %d batches of others, segments of %d", how, others, segment), func(t *testing.T) {
					b := newBroker(t)
					b.opts.Log = quiet
					b.cfg.SegmentBytes, b.cfg.IndexIntervalBytes = segment, 200
					b.open()
					l := b.log("t", 0)
					var batches [][]byte
					var want []AppendInfo
					for i := range int32(8) {
						raw := batchOf(2, 50, nowMs, idempotent(7, 0, 2*i))
						batches = append(batches, append([]byte{}, raw...))
						want = append(want, mustAppend(t, l, raw))
						for j := range int32(others) / 8 {
							mustAppend(t, l, batchOf(1, 50, nowMs, idempotent(100+int64(i), 0, j)))
						}
					}
					switch how {
					case "stopped in order":
						b.close()
						b.open()
					case "killed":
						if err := l.Flush(); err != nil {
							t.Fatal(err)
						}
						d := b.dirOf(l.Dir())
						if err := b.checkpointRecoveryPoints(d, b.logsIn(d)); err != nil {
							t.Fatal(err)
						}
						b.kill().open()
					case "truncated":
						end := l.LogEndOffset()
						mustAppend(t, l, batchOf(2, 50, nowMs, idempotent(7, 0, 16)))
						if _, err := l.TruncateTo(end); err != nil {
							t.Fatal(err)
						}
					}
					l = b.log("t", 0)
					for i := 3; i < 8; i++ {
						info, err := l.AppendAsLeader(batches[i], AppendOptions{})
						if err != nil || !info.Duplicate || info.FirstOffset != want[i].FirstOffset || info.LastOffset != want[i].LastOffset {
							t.Errorf("batch %d again: %+v, %v; want offset %d", i, info, err, want[i].FirstOffset)
						}
					}
					if _, err := l.AppendAsLeader(batches[2], AppendOptions{}); Code(err) != cluster.OutOfOrderSequenceNumber {
						t.Errorf("the sixth last batch: %v", err)
					}
					if info := mustAppend(t, l, batchOf(1, 50, nowMs, idempotent(7, 0, 16))); info.Duplicate {
						t.Error("the next batch counts as repeated")
					}
				})
			}
		}
	}
}
