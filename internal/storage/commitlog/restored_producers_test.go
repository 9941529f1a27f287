package commitlog

import (
	"testing"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

const restoredEpoch = 1 + cluster.RestorationRise

// sending is a batch with one record, and its outcome.
type sending struct {
	what     string
	epoch    cluster.LeaderEpoch
	sequence int32
	value    string
	offset   int64 // -1 if its sequence number is refused
}

// sentMs is the timestamp of all records, so that only their values differ.
var sentMs = time.Now().UnixMilli()

func (s sending) to(t *testing.T, l *Log) {
	t.Helper()
	b := record.NewBuilder(record.BuilderOptions{Idempotent: true, ProducerID: 7, BaseSequence: s.sequence})
	b.Append(sentMs, nil, []byte(s.value))
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	info, err := l.AppendAsLeader(batch, AppendOptions{LeaderEpoch: s.epoch, Origin: Client})
	if Code(err) == cluster.OutOfOrderSequenceNumber {
		info.FirstOffset, err = -1, nil
	}
	if err != nil || info.FirstOffset != s.offset {
		t.Fatalf("%s has offset %d (%v), want %d", s.what, info.FirstOffset, err, s.offset)
	}
}

// newReplica returns a broker that has copied the log of b.
func (b *broker) newReplica() *broker {
	next := newBroker(b.t)
	next.cfg = b.cfg
	from, to := b.log("t", 0), next.open().log("t", 0)
	for to.LogEndOffset() < from.LogEndOffset() {
		r, err := from.Read(to.LogEndOffset(), ReadOptions{MaxBytes: 1 << 20})
		if err != nil {
			b.t.Fatal(err)
		}
		batches := make([]byte, r.Records.Len())
		if _, err := r.Records.ReadInto(batches); err != nil {
			b.t.Fatal(err)
		}
		r.Records.Release()
		if _, err := to.AppendAsFollower(batches); err != nil {
			b.t.Fatal(err)
		}
	}
	return next
}

func TestARestoredLogOnlyDropsTheBatchesThatItHas(t *testing.T) {
	steps := []sending{
		{"the first batch", 0, 0, "a", 0},
		{"the second", 0, 1, "b", 1},
		{"the third", 0, 2, "c", 2},
		{"a gap after an election", 1, 5, "-", -1},
		{"a retry across the restore", restoredEpoch, 1, "b", 1},
		{"a batch that counts from 0 again", restoredEpoch, 0, "d", 3},
		{"its retry", restoredEpoch, 0, "d", 3},
		{"a gap to a former number", restoredEpoch, 2, "-", -1},
		{"the next one, with a former record", restoredEpoch, 1, "b", 4},
		{"the next one, after an election", restoredEpoch + 1, 2, "e", 5},
		{"a used number, counted in an auto-created topic", 2 * restoredEpoch, 1, "f", 6},
		{"the next one", 2 * restoredEpoch, 2, "g", 7},
		{"a higher number, counted in an auto-created topic", 3 * restoredEpoch, 50, "h", 8},
		{"its retry", 3 * restoredEpoch, 50, "h", 8},
		{"a second gap", 3 * restoredEpoch, 60, "-", -1},
	}
	for name, between := range map[string]func(*broker) *broker{
		"one leader":   func(b *broker) *broker { return b },
		"restarts":     func(b *broker) *broker { b.close(); return b.open() },
		"kills":        func(b *broker) *broker { return b.kill().open() },
		"new replicas": (*broker).newReplica,
	} {
		t.Run(name, func(t *testing.T) {
			for _, timestamps := range []record.TimestampType{record.CreateTime, record.LogAppendTime} {
				b := newBroker(t)
				b.cfg.MessageTimestampType = timestamps
				b.open()
				for _, s := range steps {
					s.to(t, b.log("t", 0))
					b = between(b)
				}
			}
		})
	}
}

// Retention applies right after a restore, and the state of a producer outlasts its records and their leader epoch.
func TestARestoredLogWithoutItsOldRecordsDropsNoBatch(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		b := newBroker(t).open()
		l := b.log("t", 0)
		sending{"the first batch", 0, 0, "a", 0}.to(t, l)
		if _, err := l.AppendAsLeader(batchOf(2, 1, sentMs), AppendOptions{LeaderEpoch: restoredEpoch}); err != nil {
			t.Fatal(err)
		}
		l.MaybeIncrementHighWatermark(3)
		if err := l.MaybeIncrementLogStartOffset(2, "test"); err != nil {
			t.Fatal(err)
		}
		if restarts {
			b.close()
			l = b.open().log("t", 0)
		}
		sending{"a batch that counts from 0 again", restoredEpoch, 0, "b", 3}.to(t, l)
	}
}
