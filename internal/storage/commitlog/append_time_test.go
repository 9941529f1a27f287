package commitlog

import (
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
)

const oneDay = 24 * time.Hour

// weekly returns a broker with two dirs that keeps records for seven days, in segments of one day.
func weekly(t *testing.T) *broker {
	b := newBroker(t, vfs.NewMem(), vfs.NewMem())
	b.cfg.RetentionMs, b.cfg.SegmentMs = 7*oneDay, oneDay
	return b.open()
}

// startAfter lets time pass, and returns the log start offset after a retention check.
func (b *broker) startAfter(d time.Duration) int64 {
	b.t.Helper()
	<-time.After(d)
	l := b.returned("t", 0)
	l.MaybeIncrementHighWatermark(l.LogEndOffset())
	if err := b.Retainer().Check(b.t.Context(), []*Log{l}); err != nil {
		b.t.Fatal(err)
	}
	return l.LogStartOffset()
}

func TestARecordStaysForItsRetentionAfterItsAppend(t *testing.T) {
	events := map[string]func(*broker){
		"nothing":   func(*broker) {},
		"a restart": func(b *broker) { b.close(); b.open() },
		"a kill":    func(b *broker) { b.kill().open() },
		"a move":    func(b *broker) { b.move(b.returned("t", 0)); b.close(); b.open() },
		"a compaction": func(b *broker) {
			b.cfg.Compact = true
			if !cleanOnce(b.t.(*testing.T), b) {
				b.t.Fatal("nothing to compact")
			}
			b.close()
			b.open()
		},
		"a month in the trash": func(b *broker) {
			b.deleteTopicOf(tp("t", 0))
			<-time.After(30 * oneDay)
			b.returned("t", 0)
			b.close()
			b.open()
		},
	}
	timestamps := map[string]func() int64{
		"old":          func() int64 { return time.Now().Add(-10 * oneDay).UnixMilli() },
		"right":        func() int64 { return time.Now().UnixMilli() },
		"microseconds": func() int64 { return time.Now().UnixMicro() },
		"missing":      func() int64 { return -1 },
	}
	for event, happen := range events {
		for kind, timestamp := range timestamps {
			t.Run(kind+"/"+event, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					b, ms := weekly(t), timestamp()
					mustAppend(t, b.log("t", 0), batchOf(3, 10, ms))
					b.startAfter(4 * oneDay)
					mustAppend(t, b.log("t", 0), batchOf(3, 10, ms))
					b.startAfter(0)
					happen(b)
					if start := b.startAfter(3*oneDay - time.Minute); start != 0 {
						t.Errorf("the log starts at %d within the retention", start)
					}
					if start := b.startAfter(2 * time.Minute); start != 3 {
						t.Errorf("the log starts at %d after the retention of its first batch", start)
					}
					if start := b.startAfter(4 * oneDay); start != 6 {
						t.Errorf("the log starts at %d after the retention of all records", start)
					}
				})
			})
		}
	}
}

func TestAWrongTimeOfAFileNeitherDeletesNorBlocks(t *testing.T) {
	for name, ahead := range map[string]time.Duration{"too early": -3650 * oneDay, "too late": 3650 * oneDay} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := weekly(t)
				l := b.log("t", 0)
				mustAppend(t, l, batchOf(3, 10, time.Now().UnixMilli()))
				b.close()
				if err := l.dir.fs.SetModTime("t-0/"+logfile.Name(0, logfile.LogSuffix), time.Now().Add(ahead)); err != nil {
					t.Fatal(err)
				}
				if start := b.open().startAfter(6 * oneDay); start != 0 {
					t.Errorf("the log starts at %d within the retention", start)
				}
				mustAppend(t, b.log("t", 0), batchOf(3, 10, time.Now().UnixMilli()))
				if start := b.startAfter(8 * oneDay); start != 6 {
					t.Errorf("the log starts at %d after the retention", start)
				}
			})
		})
	}
}

func TestASegmentWithAFutureTimestampRollsAfterARestart(t *testing.T) {
	b := weekly(t)
	mustAppend(t, b.log("t", 0), batchOf(1, 10, time.Now().UnixMicro()))
	b.close()
	l := b.open().log("t", 0)
	mustAppend(t, l, batchOf(1, 10, time.Now().UnixMilli()))
	if l.Segments() != 2 || !l.HasFutureTimestamps() {
		t.Errorf("%d segments; future timestamps: %v", l.Segments(), l.HasFutureTimestamps())
	}
}

func TestTheCompactionLagCountsFromTheAppend(t *testing.T) {
	for _, ms := range []int64{1000, 1 << 60} {
		synctest.Test(t, func(t *testing.T) {
			b := weekly(t)
			b.cfg.Compact, b.cfg.MinCompactionLag = true, 3*oneDay
			for range 2 {
				mustAppend(t, b.log("t", 0), batchOf(3, 10, ms))
				b.startAfter(oneDay + time.Hour)
			}
			if cleanOnce(t, b) {
				t.Errorf("timestamp %d: compacted within the lag", ms)
			}
			if b.startAfter(oneDay); !cleanOnce(t, b) {
				t.Errorf("timestamp %d: not compacted after the lag", ms)
			}
		})
	}
}

func TestAcknowledgedRecordsThatAreSetAsideStayForTheirRetention(t *testing.T) {
	b := weekly(t)
	a := &SetAside{log: b.log("t", 0), Since: time.Now(), Bytes: 100, acknowledged: logfile.Acknowledged{End: 3}}
	for _, c := range []struct {
		retention, age time.Duration
		want           bool
	}{
		{oneDay, 6 * oneDay, false}, {oneDay, 8 * oneDay, true}, {30 * oneDay, 29 * oneDay, false},
		{30 * oneDay, 31 * oneDay, true}, {-1, 3650 * oneDay, false},
	} {
		if b.cfg.RetentionMs = c.retention; a.hasExpired(a.Since.Add(c.age)) != c.want {
			t.Errorf("with a retention of %v, after %v: want expired=%v", c.retention, c.age, c.want)
		}
	}
}
