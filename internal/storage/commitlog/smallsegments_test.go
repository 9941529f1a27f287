package commitlog

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/config"
)

const eightDaysMs = 8 * 24 * 3600 * 1000

func wantSegmentCount(t *testing.T, l *Log, want int) {
	t.Helper()
	if got := len(*l.segments.Load()); got != want {
		t.Errorf("%s has %d segments, want %d", l.tp, got, want)
	}
}

func TestAProducerCannotStartASegmentWithEveryBatch(t *testing.T) {
	for name, c := range map[string]struct {
		stepMs int64
		set    func(*config.LogConfig)
	}{
		"timestamps":          {eightDaysMs, func(*config.LogConfig) {}},
		"segment.bytes":       {1, func(c *config.LogConfig) { c.SegmentBytes = 100 }},
		"segment.index.bytes": {1, func(c *config.LogConfig) { c.SegmentIndexBytes, c.IndexIntervalBytes = 4, 0 }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBroker(t)
				b.opts.MaxSmallSegments = 10
				c.set(b.cfg)
				write := func(l *Log, batches int) {
					for range batches {
						mustAppend(t, l, batchOf(1, 1, l.LogEndOffset()*c.stepMs))
					}
				}
				hostile, other := b.open().log("hostile", 0), b.log("other", 0)
				write(hostile, 100)
				wantSegmentCount(t, hostile, 11)
				if got := b.SmallSegments(); got != (SmallSegments{10, 10, true}) {
					t.Errorf("the limit is %+v", got)
				}
				write(other, 3)
				wantSegmentCount(t, other, 3)

				time.Sleep(postponeMax) // advances synctest's clock
				write(hostile, 100)
				wantSegmentCount(t, hostile, 12)

				written := recordBytes(t, hostile)
				b.close()
				if !bytes.Equal(written, recordBytes(t, b.open().log("hostile", 0))) {
					t.Error("the log has other records after a restart")
				}
				if b.recountSmallSegments(); b.SmallSegments() != (SmallSegments{13, 10, false}) {
					t.Errorf("after a restart, the limit is %+v", b.SmallSegments())
				}
			})
		})
	}
}

func TestNecessaryRollsAreNotPostponed(t *testing.T) {
	b := newBroker(t)
	b.opts.MaxSmallSegments, b.cfg.SegmentBytes = 1, smallSegmentBytes
	l := b.open().log("t", 0)
	b.small.count.Store(100)
	for range 5 {
		mustAppend(t, l, batchOf(1, smallSegmentBytes/2, 1))
	}
	wantSegmentCount(t, l, 3)
	if _, err := l.AppendAsFollower(batchOf(1, 1, 1, at(1<<40, 1))); err != nil { // an index cannot store this offset
		t.Fatal(err)
	}
	wantSegmentCount(t, l, 4)
}

func TestSmallBatchesDoNotCauseLargeSnapshots(t *testing.T) {
	b := newBroker(t)
	b.opts.MaxSmallSegments = 1000
	l := b.open().log("t", 0)
	for id := range int64(fewProducers + 1) {
		mustAppend(t, l, batchOf(1, 1, 0, idempotent(id, 0, 0)))
	}
	for n := range int64(100) {
		mustAppend(t, l, batchOf(1, 1, n*eightDaysMs))
	}
	wantSegmentCount(t, l, 2)
}

func TestSmallSegmentsAreStartedAtALimitedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		b.opts.MaxSmallSegments = 10 * paceMin
		hostile, other := b.open().log("hostile", 0), b.log("other", 0)
		write := func(l *Log, batches int) {
			for range batches {
				mustAppend(t, l, batchOf(1, 1, l.LogEndOffset()*eightDaysMs))
			}
		}
		write(hostile, paceMin+100)
		wantSegmentCount(t, hostile, fewSegments+paceMin)
		write(other, fewSegments)
		wantSegmentCount(t, other, fewSegments)
		time.Sleep(paceWindow / 100) // advances synctest's clock
		write(hostile, 100)
		wantSegmentCount(t, hostile, fewSegments+paceMin+paceMin/100)
	})
}
