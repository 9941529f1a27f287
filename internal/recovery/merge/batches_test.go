package merge

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/protocol/record"
	"klamm/internal/testkit/testsize"
)

// target stands for a log of a restored topic. Like that, it takes its position from the headers of the batches.
type target struct {
	*testing.T
	keys    []string
	batches []record.Batch
	at      position
	fails   func() bool // decides for each batch
}

func newTarget(t *testing.T) *target {
	return &target{T: t, at: nowhere, fails: func() bool { return false }}
}

func (to *target) send(after position, batches []byte) error {
	batches = slices.Clone(batches)
	if _, err := record.ValidateAccepted(batches, record.CreateTime, 0); err != nil || after != to.at {
		to.Fatalf("batches after %v at %v: %v", after, to.at, err)
	}
	for len(batches) > 0 {
		if to.fails() {
			return errors.New("the leader has died")
		}
		b, rest, _ := record.NextBatch(batches)
		if b.BaseSequence < 0 || b.IsTransactional() || b.ProducerID != producerID {
			to.Fatalf("a batch has the header %+v", b.BatchHeader)
		}
		batches, to.at, to.batches = rest, position{b.ProducerEpoch, b.LastSequence()}, append(to.batches, b)
		err := b.ForEach(0, func(r *record.Record) error {
			to.keys = append(to.keys, string(r.Key))
			return nil
		})
		if err != nil {
			to.Fatal(err)
		}
	}
	return nil
}

const producerID = 99

// copy makes one attempt with the logs of a stand-in.
func (to *target) copy(plan coord.MergePlan, start int64, logs ...[]byte) (int64, error) {
	plan.ProducerID = producerID
	r := &batcher{plan: &plan, sent: to.at, at: to.at, send: to.send}
	for n, log := range logs {
		r.begin(int32(n))
		if err := r.add(log, start); err != nil {
			return 0, err
		}
	}
	return r.records, nil
}

func batchOf(t *testing.T, o record.BuilderOptions, valueBytes int, keys ...string) []byte {
	b := record.NewBuilder(o)
	for _, key := range keys {
		b.Append(1000, []byte(key), make([]byte, valueBytes))
	}
	raw, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

// Some attempts have the records in batches of one, so others begin inside a batch, as after a copy by release 0.5.0.
func TestInterruptedCopiesGiveEachRecordOnceAndInOrder(t *testing.T) {
	for seed := range uint64(testsize.Pick(5, 40)) {
		random := rand.New(rand.NewPCG(seed, 0))
		var want []string
		logs := make([][]byte, 1+random.IntN(3))
		singly := make([][]byte, len(logs))
		for n := range logs {
			for offset := int64(0); offset < 100; offset += 2 + random.Int64N(3) { // aborted batches leave gaps
				keys := []string{fmt.Sprint(n, "/", offset), fmt.Sprint(n, "/", offset+1)}
				logs[n] = append(logs[n], batchOf(t, record.BuilderOptions{BaseOffset: offset}, random.IntN(90_000), keys...)...)
				for i, key := range keys {
					singly[n] = append(singly[n], batchOf(t, record.BuilderOptions{BaseOffset: offset + int64(i)}, 1, key)...)
				}
				want = append(want, keys...)
			}
		}
		to := newTarget(t)
		to.fails = func() bool { return random.IntN(3) == 0 }
		var records int64
		for records == 0 {
			records, _ = to.copy(coord.MergePlan{}, 0, [][][]byte{logs, singly}[random.IntN(2)]...)
		}
		if !slices.Equal(to.keys, want) || int(records) != len(want) {
			t.Errorf("seed %d: %d records %v, want %v", seed, records, to.keys, want)
		}
	}
}

func TestBatchesAreCopiedWholeUnlessTheyLackRecords(t *testing.T) {
	zstd := record.Compression{Codec: record.Zstd}
	committed := batchOf(t, record.BuilderOptions{BaseOffset: 2, Compression: zstd, Idempotent: true, Transactional: true,
		ProducerID: 7}, 100, "c", "d")
	compacted := record.NewBuilder(record.BuilderOptions{BaseOffset: 4})
	compacted.AppendAt(4, 1000, []byte("e"), nil)
	compacted.AppendAt(9, 1000, []byte("f"), nil)
	withGap, _ := compacted.Build() // without a codec it cannot fail
	to := newTarget(t)
	records, err := to.copy(coord.MergePlan{}, 1,
		slices.Concat(batchOf(t, record.BuilderOptions{}, 1, "deleted", "b"), committed, withGap))
	if want := []string{"b", "c", "d", "e", "f"}; err != nil || records != 5 || !slices.Equal(to.keys, want) {
		t.Fatalf("got %d records %v, %v, want %v", records, to.keys, err, want)
	}
	if len(to.batches) != 3 || !slices.Equal(to.batches[1].Raw[record.HeaderSize:], committed[record.HeaderSize:]) {
		t.Errorf("the complete batch was rebuilt, as one of %d", len(to.batches))
	}
}

func TestBatchesThatProducersSendAgainAreLeftOut(t *testing.T) {
	idempotent := func(offset int64, epoch int16, key string) []byte {
		return batchOf(t, record.BuilderOptions{BaseOffset: offset, Idempotent: true, ProducerID: 7, ProducerEpoch: epoch}, 1, key)
	}
	inTopic, _, _ := record.NextBatch(idempotent(500, 0, "equal"))
	plan := coord.MergePlan{Retried: map[int32][]string{0: {fingerprint(&inTopic)}}, Unacked: map[int32]int64{0: 5}}
	to := newTarget(t)
	_, err := to.copy(plan, 1, slices.Concat(
		batchOf(t, record.BuilderOptions{}, 1, "deleted", "first"),
		idempotent(2, 1, "equal"), idempotent(3, 1, "equal"), idempotent(4, 1, "acked"), idempotent(5, 1, "unacked"),
		batchOf(t, record.BuilderOptions{BaseOffset: 6}, 1, "acks=1")))
	if want := []string{"first", "equal", "acked", "acks=1"}; err != nil || !slices.Equal(to.keys, want) {
		t.Errorf("got %v, %v, want %v", to.keys, err, want)
	}
}
