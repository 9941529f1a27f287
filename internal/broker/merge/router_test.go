package merge

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/protocol/record"
	"klamm/internal/testkit/testsize"
)

// target stands for the logs of a restored topic. Like them, it takes its positions from the headers of the batches.
type target struct {
	*testing.T
	values    map[int32][]string
	positions map[int32]position
	fails     func() bool // decides for each batch
}

func newTarget(t *testing.T, partitions int32) *target {
	to := &target{T: t, values: map[int32][]string{}, positions: map[int32]position{}, fails: func() bool { return false }}
	for n := range partitions {
		to.positions[n] = nowhere
	}
	return to
}

func (to *target) send(all []outgoing) (failure error) {
	for _, o := range all {
		if to.fails() {
			failure = errors.New("the leader has died")
			continue
		}
		b, _, err := record.NextBatch(o.batch)
		if err != nil || o.after != to.positions[o.partition] || b.BaseSequence < 0 || b.NumRecords > 1 && b.Size() > 2*batchBytes {
			to.Fatalf("a batch after %v at %v: %+v, %v", o.after, to.positions[o.partition], b.BatchHeader, err)
		}
		to.positions[o.partition] = position{b.ProducerEpoch, b.LastSequence()}
		failure = errors.Join(failure, b.ForEach(0, func(r *record.Record) error {
			to.values[o.partition] = append(to.values[o.partition], string(r.Key))
			return nil
		}))
	}
	return failure
}

// copy makes one attempt with the logs of a stand-in.
func (to *target) copy(plan *coord.MergePlan, start int64, logs ...[]byte) (int64, error) {
	r := newRouter(plan, maps.Clone(to.positions), to.send)
	for n, log := range logs {
		r.begin(int32(n))
		if err := r.add(log, start); err != nil {
			return 0, err
		}
		if err := r.flush(); err != nil {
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

func TestInterruptedCopiesGiveEachRecordOnceAndInOrder(t *testing.T) {
	for seed := range uint64(testsize.Pick(5, 40)) {
		random := rand.New(rand.NewPCG(seed, 0))
		to, want := newTarget(t, 1+random.Int32N(6)), map[int32][]string{}
		logs := make([][]byte, 1+random.IntN(3))
		for n := range logs {
			for offset := int64(0); offset < 100; offset += 2 + random.Int64N(3) { // aborted batches leave gaps
				keys := []string{fmt.Sprint(n, "/", offset), fmt.Sprint(n, "/", offset+1)}
				logs[n] = append(logs[n], batchOf(t, record.BuilderOptions{BaseOffset: offset}, random.IntN(90_000), keys...)...)
				for _, key := range keys {
					partition := int32(byCRC32([]byte(key), len(to.positions)))
					want[partition] = append(want[partition], key)
				}
			}
		}
		to.fails = func() bool { return random.IntN(3) == 0 }
		var records int64
		for records == 0 {
			records, _ = to.copy(&coord.MergePlan{Partitioner: "librdkafka"}, 0, logs...)
		}
		if !reflect.DeepEqual(to.values, want) || int(records) != len(slices.Concat(slices.Collect(maps.Values(want))...)) {
			t.Errorf("seed %d: %d records %v, want %v", seed, records, to.values, want)
		}
	}
}

func TestBatchesThatProducersSendAgainAreLeftOut(t *testing.T) {
	idempotent := func(offset int64, epoch int16, key string) []byte {
		return batchOf(t, record.BuilderOptions{BaseOffset: offset, Idempotent: true, ProducerID: 7, ProducerEpoch: epoch}, 1, key)
	}
	inTopic, _, _ := record.NextBatch(idempotent(500, 0, "equal"))
	plan := &coord.MergePlan{Retried: map[int32][]string{0: {fingerprint(&inTopic)}}, Unacked: map[int32]int64{0: 5}}
	to := newTarget(t, 2)
	_, err := to.copy(plan, 1, slices.Concat(
		batchOf(t, record.BuilderOptions{}, 1, "deleted", "first"),
		idempotent(2, 1, "equal"), idempotent(3, 1, "equal"), idempotent(4, 1, "acked"), idempotent(5, 1, "unacked"),
		batchOf(t, record.BuilderOptions{BaseOffset: 6}, 1, "acks=1")))
	if want := []string{"first", "equal", "acked", "acks=1"}; err != nil || !slices.Equal(to.values[0], want) {
		t.Errorf("got %v, %v, want %v", to.values, err, want)
	}
}
