package commitlog

import (
	"testing"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/producer"
)

// guarded appends a transactional batch of one record.
func guarded(l *Log, pid int64, epoch int16, seq int32, g producer.Guard) cluster.ErrorCode {
	_, err := l.AppendAsLeader(batchOf(1, 5, nowMs, transactional(pid, epoch, seq)), AppendOptions{Guard: g})
	if err == nil {
		return cluster.None
	}
	return Code(err)
}

func (l *Log) mustGuard(t *testing.T, pid int64, epoch int16, seq int32) producer.Guard {
	t.Helper()
	g, needed := l.GuardTxn("tx", pid, epoch, seq, nowMs)
	if !needed {
		t.Fatalf("producer %d needs no guard", pid)
	}
	return g
}

func want(t *testing.T, what string, got, want cluster.ErrorCode) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}

func TestATransactionBeginsOnlyWithAValidGuard(t *testing.T) {
	l := newBroker(t).open().log("t", 0)
	want(t, "without a guard", guarded(l, 1, 0, 0, producer.Guard{}), cluster.InvalidTxnState)
	g := l.mustGuard(t, 1, 0, 0)
	want(t, "with another producer's guard", guarded(l, 2, 0, 0, g), cluster.InvalidTxnState)
	want(t, "with the guard", guarded(l, 1, 0, 0, g), cluster.None)
	if open, _ := l.OldestOpenTxn(); open.TransactionalID != "tx" {
		t.Errorf("open transaction %+v", open)
	}
	if _, needed := l.GuardTxn("tx", 1, 0, 1, nowMs); needed {
		t.Error("a guard is needed inside the open transaction")
	}
	want(t, "inside the open transaction", guarded(l, 1, 0, 1, producer.Guard{}), cluster.None)
	marker(t, l, 1, record.Commit)
	want(t, "with the used guard", guarded(l, 1, 0, 2, g), cluster.InvalidTxnState)
	want(t, "the last batch again", guarded(l, 1, 0, 1, producer.Guard{}), cluster.None) // a duplicate begins nothing
}

// The coordinator confirms the partition, the transaction is aborted, and only then the append arrives. It must not
// open a transaction.
func TestAMarkerVoidsTheGuard(t *testing.T) {
	l := newBroker(t).open().log("t", 0)
	g := l.mustGuard(t, 1, 0, 0)
	marker(t, l, 1, record.Abort)
	want(t, "after the marker", guarded(l, 1, 0, 0, g), cluster.InvalidTxnState)
	if hasOpenTxn(l, 1) {
		t.Error("a transaction is open")
	}
	want(t, "with a new guard", guarded(l, 1, 0, 0, l.mustGuard(t, 1, 0, 0)), cluster.None)
}

// A producer's first batch could not be verified and will be repeated. The second one was verified. It must not be
// appended first, because the log accepts any sequence number from an unknown producer.
func TestABatchDoesNotOvertakeOneThatWasNotVerified(t *testing.T) {
	const last = 1<<31 - 1
	for name, seq := range map[string][2]int32{"from 0": {0, 1}, "over the end of the numbers": {last, 0}} {
		t.Run(name, func(t *testing.T) {
			l := newBroker(t).open().log("t", 0)
			l.mustGuard(t, 1, 0, seq[0])
			g := l.mustGuard(t, 1, 0, seq[1])
			want(t, "the second batch first", guarded(l, 1, 0, seq[1], g), cluster.OutOfOrderSequenceNumber)
			want(t, "the first batch", guarded(l, 1, 0, seq[0], g), cluster.None)
			want(t, "the second batch", guarded(l, 1, 0, seq[1], producer.Guard{}), cluster.None)
		})
	}
}

// If a marker were refused because of the topic's limits, the partition's readers would wait for ever. Kafka refuses
// such markers.
func TestLimitsOfATopicDoNotStopMarkers(t *testing.T) {
	b := newBroker(t).open()
	l := b.log("t", 0)
	mustAppend(t, l, batchOf(1, 5, nowMs, transactional(1, 0, 0)))
	b.cfg.MaxMessageBytes, b.cfg.SegmentBytes, b.cfg.TimestampBeforeMaxMs, b.cfg.TimestampAfterMaxMs = 10, 14, 0, 0
	b.UpdateAllConfigs()
	m := record.EndTxnMarker{ProducerID: 1, Type: record.Commit, TimestampMs: nowMs - 1000}
	if _, err := l.AppendAsLeader(m.Batch(), AppendOptions{Origin: Coordinator}); err != nil {
		t.Fatal(err)
	}
	l.MaybeIncrementHighWatermark(l.LogEndOffset())
	if got := l.LastStableOffset(); got != 2 {
		t.Errorf("last stable offset %d, want 2", got)
	}
	if _, err := l.AppendAsLeader(m.Batch(), AppendOptions{}); Code(err) == cluster.None {
		t.Error("a client has written a marker")
	}
}

func TestTheOldestOpenTransactionIsNamed(t *testing.T) {
	b, nowMs := newBroker(t).open(), time.Now().UnixMilli()
	l := b.log("t", 0)
	check := func(when string, pid int64, first int64) {
		t.Helper()
		got, ok := l.OldestOpenTxn()
		if ok != (pid > 0) || ok && (got.ProducerID != pid || got.FirstOffset != first || got.Age < 0 || ok && got.Age > time.Minute || got.ProducerEpoch != 4) {
			t.Errorf("%s: %+v, %v; want producer %d from offset %d", when, got, ok, pid, first)
		}
	}
	check("at first", 0, 0)
	mustAppend(t, l, batchOf(1, 5, nowMs, transactional(1, 4, 0)))
	mustAppend(t, l, batchOf(1, 5, nowMs, transactional(2, 4, 0)))
	check("with two", 1, 0)
	b.kill()
	b.open()
	l, _ = b.Get(tp("t", 0))
	check("after a crash", 1, 0)
	for pid := range int64(2) {
		m := record.EndTxnMarker{ProducerID: pid + 1, ProducerEpoch: 4, Type: record.Abort, TimestampMs: nowMs}
		if _, err := l.AppendAsLeader(m.Batch(), AppendOptions{Origin: Coordinator}); err != nil {
			t.Fatal(err)
		}
		if pid == 0 {
			check("after the first has ended", 2, 1)
		}
	}
	check("after the second has ended", 0, 0)
}

// With transaction.version 2 the next transaction requests its guard while the marker of the previous one is in flight.
func TestAMarkerThatRaisesTheEpochSparesTheNextTransaction(t *testing.T) {
	l := newBroker(t).open().log("t", 0)
	want(t, "the first transaction", guarded(l, 1, 4, 0, l.mustGuard(t, 1, 4, 0)), cluster.None)
	next := l.mustGuard(t, 1, 5, 0)
	end := func(epoch int16) cluster.ErrorCode {
		m := record.EndTxnMarker{ProducerID: 1, ProducerEpoch: epoch, Type: record.Commit, TimestampMs: nowMs}
		_, err := l.AppendAsLeader(m.Batch(), AppendOptions{Origin: record.Coordinator, RaisesEpoch: true})
		if err == nil {
			return cluster.None
		}
		return Code(err)
	}
	want(t, "its marker", end(5), cluster.None)
	want(t, "its marker, repeated", end(5), cluster.None)
	want(t, "the next transaction", guarded(l, 1, 5, 0, next), cluster.None)
	want(t, "the first marker, late", end(5), cluster.InvalidProducerEpoch)
	if !hasOpenTxn(l, 1) {
		t.Error("a late marker has ended the next transaction")
	}
	late := l.mustGuard(t, 1, 6, 0)
	want(t, "its own marker", end(7), cluster.None)
	want(t, "a batch of a fenced epoch", guarded(l, 1, 6, 0, late), cluster.InvalidTxnState)
}
