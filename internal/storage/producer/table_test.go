package producer

import (
	"errors"
	"slices"
	"testing"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

const (
	hourMs = 3600 * 1000
	nowMs  = 1000 * hourMs
)

// fakeLog drives a Table as a log does, and keeps the headers and aborts in place of files.
type fakeLog struct {
	Table
	t       *testing.T
	headers []record.BatchHeader
	aborts  []Abort
	epoch   cluster.LeaderEpoch
}

// data returns a batch of one record.
func data(id int64, epoch int16, sequence int32, transactional bool) []byte {
	b := record.NewBuilder(record.BuilderOptions{Idempotent: true, Transactional: transactional, ProducerID: id,
		ProducerEpoch: epoch, BaseSequence: sequence})
	b.Append(nowMs, nil, nil)
	raw, err := b.Build()
	if err != nil {
		panic(err)
	}
	return raw
}

func marker(id int64, epoch int16, kind record.ControlType, coordinatorEpoch int32) []byte {
	m := record.EndTxnMarker{ProducerID: id, ProducerEpoch: epoch, Type: kind, CoordinatorEpoch: coordinatorEpoch,
		TimestampMs: nowMs}
	return m.Batch()
}

func (l *fakeLog) epochAt(offset int64) (cluster.LeaderEpoch, bool) {
	if offset >= int64(len(l.headers)) {
		return cluster.NoLeaderEpoch, false
	}
	return cluster.LeaderEpoch(l.headers[offset].PartitionLeaderEpoch), true
}

// write appends a batch if prepare lets it.
func (l *fakeLog) write(raw []byte, prepare func(record.Batch) error) cluster.ErrorCode {
	l.t.Helper()
	record.Assign(raw, int64(len(l.headers)), int32(l.epoch), -1)
	b, _, err := record.NextBatch(raw)
	if err != nil {
		l.t.Fatal(err)
	}
	l.Begin()
	if err := prepare(b); err != nil {
		return record.Code(err)
	}
	l.headers = append(l.headers, b.BatchHeader)
	l.Commit(nowMs, func() int64 { return 0 })
	return record.Code(l.EndTxns(func(a Abort) error { l.aborts = append(l.aborts, a); return nil }))
}

// lead appends a batch as a leader.
func (l *fakeLog) lead(raw []byte, guard Guard) cluster.ErrorCode {
	l.t.Helper()
	return l.write(raw, func(b record.Batch) error {
		return l.Check(b, &CheckOptions{LeaderEpoch: l.epoch, Origin: record.Client, Guard: guard}, l.epochAt)
	})
}

func newLog(t *testing.T, batches ...[]byte) *fakeLog {
	t.Helper()
	l := &fakeLog{t: t}
	for i, raw := range batches {
		if code := l.lead(raw, Unverified); code != cluster.None {
			t.Fatalf("batch %d: %v", i, code)
		}
	}
	return l
}

// duplicates returns the sequence numbers below 10 that the table knows of producer 1 in epoch 0.
func (l *fakeLog) duplicates() (known []int32) {
	for sequence := range int32(10) {
		if _, found := l.Duplicate(&record.BatchHeader{ProducerID: 1, BaseSequence: sequence}); found {
			known = append(known, sequence)
		}
	}
	return known
}

func TestAFollowerAcceptsWhatALeaderRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		batch []byte
		guard Guard
		want  cluster.ErrorCode
	}{
		"a gap":                            {data(1, 3, 2, true), Unverified, cluster.OutOfOrderSequenceNumber},
		"an earlier epoch":                 {data(1, 2, 1, true), Unverified, cluster.InvalidProducerEpoch},
		"a second transaction":             {data(1, 4, 0, true), Unverified, cluster.NotEnoughReplicas},
		"a batch outside the transaction":  {data(1, 3, 1, false), Unverified, cluster.InvalidTxnState},
		"a transaction without a guard":    {data(2, 0, 0, true), Guard{}, cluster.InvalidTxnState},
		"a marker of an earlier epoch":     {marker(1, 2, record.Commit, 5), Unverified, cluster.InvalidProducerEpoch},
		"a marker of a former coordinator": {marker(1, 3, record.Commit, 4), Unverified, cluster.TransactionCoordinatorFenced},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLog(t, marker(1, 3, record.Abort, 5), data(1, 3, 0, true))
			before := l.All()
			if got := l.lead(c.batch, c.guard); got != c.want {
				t.Errorf("the leader answers %v, want %v", got, c.want)
			}
			if got := l.All(); !slices.Equal(got, before) {
				t.Errorf("the refused batch has changed the producers from %v to %v", before, got)
			}
			if got := l.write(c.batch, l.Accept); got != cluster.None || slices.Equal(l.All(), before) {
				t.Errorf("the follower answers %v, and has the producers %v", got, l.All())
			}
		})
	}
}

func TestATransactionIsUnstableUntilItsMarkerIsReplicated(t *testing.T) {
	l := newLog(t, data(1, 0, 0, true), data(2, 0, 0, true), marker(1, 0, record.Abort, 0), marker(2, 0, record.Abort, 0))
	want := []Abort{{ProducerID: 1, First: 0, Last: 2, LastStable: 1}, {ProducerID: 2, First: 1, Last: 3, LastStable: 4}}
	if !slices.Equal(l.aborts, want) {
		t.Errorf("aborts %v, want %v", l.aborts, want)
	}
	for highWatermark, want := range []int64{0, 0, 0, 1, -1} {
		l.Replicated(int64(highWatermark))
		if got := l.FirstUnstable(); got != want {
			t.Errorf("with the high watermark %d the first unstable offset is %d, want %d", highWatermark, got, want)
		}
	}
}

func TestATransactionStaysOpenIfItsAbortCannotBeIndexed(t *testing.T) {
	l, full := newLog(t, data(1, 0, 0, true)), errors.New("the disk is full")
	b, _, err := record.NextBatch(marker(1, 0, record.Abort, 0))
	l.Begin()
	if err := errors.Join(err, l.Accept(b)); err != nil || !l.Aborts() {
		t.Fatalf("error %v, aborts %v", err, l.Aborts())
	}
	l.Commit(nowMs, nil)
	err = l.EndTxns(func(Abort) error { return full })
	l.Replicated(2)
	if err != full || l.FirstUnstable() != 0 {
		t.Errorf("error %v, first unstable offset %d", err, l.FirstUnstable())
	}
}

func TestASnapshotAndARecallRestoreTheTable(t *testing.T) {
	l := newLog(t, data(2, 7, 0, true))
	for sequence := range int32(8) {
		l.lead(data(1, 0, sequence, false), Guard{})
	}
	loaded := &fakeLog{t: t, headers: l.headers}
	o := LoadOptions{WallMs: nowMs + 3000, MonotonicMs: 50, EarliestMs: nowMs, ExpiryMs: hourMs}
	if err := loaded.Load(l.Snapshot(hourMs), o, l.epochAt); err != nil || !slices.Equal(loaded.All(), l.All()) {
		t.Fatalf("producers %v, want %v: %v", loaded.All(), l.All(), err)
	}
	want := []OpenTxn{{ProducerID: 2, ProducerEpoch: 7, Age: 4 * time.Second}}
	if got := loaded.OpenTxns(1050); !slices.Equal(got, want) {
		t.Errorf("open transactions %v, want %v", got, want)
	}
	if got := loaded.duplicates(); !slices.Equal(got, []int32{7}) {
		t.Errorf("the snapshot has the batches %v, want only the last", got)
	}
	r, next := loaded.Recall(), len(l.headers)
	for !r.Done() {
		next--
		r.Add(&l.headers[next])
	}
	r.Finish()
	if got := loaded.duplicates(); !slices.Equal(got, []int32{3, 4, 5, 6, 7}) || next != 4 {
		t.Errorf("the recall has read back to offset %d and found the batches %v, want 4 and 3 to 7", next, got)
	}
}

func TestADamagedSnapshotChangesNothing(t *testing.T) {
	l := newLog(t, data(1, 0, 0, true), data(2, 0, 0, false))
	for i := range l.Snapshot(hourMs) {
		damaged := l.Snapshot(hourMs)
		damaged[i] ^= 1
		var loaded Table
		err := loaded.Load(damaged, LoadOptions{ExpiryMs: hourMs}, l.epochAt)
		if err == nil || loaded.Len() != 0 || loaded.FirstUnstable() != -1 {
			t.Errorf("a flipped bit in byte %d: error %v, producers %v", i, err, loaded.All())
		}
	}
}

func TestOneBatchMaySkipSequenceNumbersAfterARestore(t *testing.T) {
	for name, last := range map[string][]byte{"batch": data(1, 0, 0, false), "marker": marker(1, 0, record.Commit, 0)} {
		l := newLog(t, last)
		for _, step := range []struct {
			epoch    cluster.LeaderEpoch
			sequence int32
			want     cluster.ErrorCode
		}{
			{cluster.RestorationRise - 1, 5, cluster.OutOfOrderSequenceNumber},
			{cluster.RestorationRise, 5, cluster.None},
			{cluster.RestorationRise, 9, cluster.OutOfOrderSequenceNumber},
		} {
			l.epoch = step.epoch
			checks := l.ChecksSequence(1, l.epoch, l.epochAt)
			if got := l.lead(data(1, 0, step.sequence, false), Guard{}); got != step.want || checks != (got != cluster.None) {
				t.Errorf("after a %s, %+v: %v, and ChecksSequence is %v", name, step, got, checks)
			}
		}
	}
}

func TestACloneKeepsTheGuardsAndSharesNothing(t *testing.T) {
	l := newLog(t, data(1, 0, 0, false))
	guard, _ := l.Guard(GuardRequest{TransactionalID: "tx", ProducerID: 1, FirstSequence: 1}, nowMs)
	clone := &fakeLog{Table: l.Clone(), t: t, headers: slices.Clone(l.headers)}
	for _, in := range []*fakeLog{clone, l} {
		code := in.lead(data(1, 0, 1, true), guard)
		want := []OpenTxn{{TransactionalID: "tx", ProducerID: 1, FirstOffset: 1}}
		if got := in.OpenTxns(0); code != cluster.None || !slices.Equal(got, want) {
			t.Errorf("%v, and the open transactions %v, want %v", code, got, want)
		}
	}
}

func TestOnlyProducersWithoutAnOpenTransactionExpire(t *testing.T) {
	l := newLog(t, data(1, 0, 0, false), data(2, 0, 0, true))
	l.Guard(GuardRequest{ProducerID: 3}, nowMs)
	for _, step := range []struct{ afterMs, want int64 }{{hourMs - 1, 2*EntryBytes + guardBytes}, {hourMs, EntryBytes}} {
		l.Expire(nowMs+step.afterMs, hourMs)
		if _, ok := l.Get(2); !ok || l.Memory() != step.want {
			t.Errorf("after %d ms there are %v with %d bytes, want %d", step.afterMs, l.All(), l.Memory(), step.want)
		}
	}
}
