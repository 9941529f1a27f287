package undo

import (
	"testing"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// storeLeader writes the partition's state. The logs have leader epoch 0.
func (w *world) storeLeader(id cluster.BrokerID, epoch cluster.LeaderEpoch) {
	store, path := w.engine.Client(), coord.PartitionStatePath(simTP)
	state := coord.EncodePartitionState(cluster.LeaderAndISR{Leader: id, LeaderEpoch: epoch, ISR: []cluster.BrokerID{id}})
	w.must(coord.EnsurePath(w.Context(), store, path, nil))
	_, err := store.Multi(w.Context(), coord.Set(path, state, coord.AnyVersion))
	w.must(err)
}

func (b *broker) entries() view {
	v, err := b.journal.read(b.w.Context())
	b.w.must(err)
	return v
}

// wantPurged follows the erasures in a view, and checks the start that binds the next leader.
func (b *broker) wantPurged(v view, start int64) {
	b.w.Helper()
	b.w.must(b.followErasures(b.w.Context(), v))
	got := b.entries().storedStart(simID, 0, 0).Purged
	b.w.want(got.Start == start, "the purge is %+v, want the start %d", got, start)
}

func TestAnErasureLeavesOutWhatALaterChangeHides(t *testing.T) {
	withHidden(t, func(w *world, b *broker, _ klammapi.UndoRequest) {
		w.storeLeader(b.id, 0)
		b.purge()
		before := b.entries()
		w.deleteRecords(3)
		b.wantPurged(before, 2)
		w.undoAll()
	})
}

func TestAReplacedLeaderNotesNoErasureAndTheOneBeforeStays(t *testing.T) {
	withHidden(t, func(w *world, b *broker, _ klammapi.UndoRequest) {
		w.storeLeader(b.id, 0)
		b.purge()
		b.wantPurged(b.entries(), 2)
		w.deleteRecords(3)
		b.purge()
		w.storeLeader(b.id+1, 1)
		b.wantPurged(b.entries(), 2)
		w.storeLeader(b.id, 2)
		b.wantPurged(b.entries(), 2)
	})
}

func TestAnErasureWithoutEpochsOnlyBindsOnceALeaderHasItsStart(t *testing.T) {
	withHidden(t, func(w *world, b *broker, _ klammapi.UndoRequest) {
		w.storeLeader(b.id, 0)
		b.purge()
		for stored, binding := range map[int64]int64{1: 1, 2: 2, 3: 0} {
			w.must(b.journal.updateOne(w.Context(), topicSubject(simID), func(d *draft) error {
				d.Erasure = &coord.Erasure{AtMs: 1, Starts: []int64{stored}, Ends: []int64{3}}
				return nil
			}))
			b.wantPurged(b.entries(), binding)
			w.want(b.log.LogStartOffset() == 2, "the start has moved to %d", b.log.LogStartOffset())
		}
	})
}

func TestALeaderHidesWhatItsPredecessorHasJustPurged(t *testing.T) {
	withHidden(t, func(w *world, b *broker, _ klammapi.UndoRequest) {
		next := w.brokers[1]
		next.inSync = false
		w.storeLeader(b.id, 0)
		w.deleteRecords(3)
		b.purge()
		b.wantPurged(b.entries(), 3)
		w.leader = next
		next.wantPurged(next.entries(), 3)
		w.want(next.log.LogStartOffset() == 3, "the start is %d", next.log.LogStartOffset())
	})
}
