package undo

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/broker/replica"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/security/acl"
	"klamm/internal/storage/commitlog"
)

// withHidden runs a test after the deletion of two of three records.
func withHidden(t *testing.T, test func(w *world, b *broker, q klammapi.UndoRequest)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		for range 3 {
			w.produce()
		}
		w.deleteRecords(2)
		w.replicate()
		test(w, w.leader, klammapi.UndoRequest{ID: w.leader.pending()[0].ID})
	})
}

func (w *world) wantError(err error, text string) {
	w.Helper()
	w.want(err != nil && strings.Contains(err.Error(), text), "got %v, want an error with %q", err, text)
}

func TestAnUndoNeedsTheACLsOfAllItsChanges(t *testing.T) {
	withHidden(t, func(w *world, b *broker, q klammapi.UndoRequest) {
		b.set("retention.ms", "1")
		for lacks, text := range map[acl.Operation]string{acl.Describe: "no undo entry", acl.Delete: "allows Delete",
			acl.Read: "allows Read", acl.AlterConfigs: "allows AlterConfigs"} {
			_, err := b.Apply(w.Context(), func(op acl.Operation, _ acl.ResourceType, _ string) bool { return op != lacks }, q)
			w.wantError(err, text)
		}
		_, err := b.Show(w.Context(), anybody, q)
		w.wantError(err, "has not begun")
		b.o.Locked = true
		_, err = b.Purge(w.Context(), anybody, q)
		w.wantError(err, "log.trash.locked")
		w.undoAll()
	})
}

func TestThereAreNoEntriesBesideKafka(t *testing.T) {
	withHidden(t, func(w *world, b *broker, q klammapi.UndoRequest) {
		b.o.Versions = func() coord.Versions {
			return coord.Versions{Kafka: map[cluster.BrokerID]coord.Support{9: {Running: true}}}
		}
		<-time.After(sharedFor)
		w.deleteRecords(3)
		b.set("retention.ms", "1")
		w.want(len(b.pending()) == 1 && b.log.LogStartOffset() == 3 && !b.Keeps(), "the entries are %v", b.pending())
		w.wantError(b.undo(q.ID), "An undo needs")
	})
}

func TestNothingIsDeletedWithoutTheStore(t *testing.T) {
	withHidden(t, func(w *world, b *broker, _ klammapi.UndoRequest) {
		b.start()
		store := b.o.Store.(faultyStore).Store.(*memstore.Client)
		store.Disconnect()
		b.retain()
		w.deleteRecords(3)
		w.want(b.log.LogStartOffset() == 2, "the start is %d", b.log.LogStartOffset())
		store.Reconnect()
		w.undoAll()
	})
}

func TestADamagedEntryKeepsItsRecords(t *testing.T) {
	withHidden(t, func(w *world, b *broker, _ klammapi.UndoRequest) {
		_, err := b.o.Store.Multi(w.Context(), coord.Set(topicSubject(simID).path(), []byte("{"), coord.AnyVersion))
		w.must(err)
		b.start()
		b.retain()
		w.want(b.log.Floor() == 0, "the floor is %d", b.log.Floor())
		_, err = b.upkeep(w.Context())
		w.wantError(err, topicSubject(simID).path())
	})
}

func TestAReplicaThatMissedAnUndoKeepsItsRecordsBeyondTheEntry(t *testing.T) {
	withHidden(t, func(w *world, b *broker, q klammapi.UndoRequest) {
		away := w.brokers[1]
		away.inSync = false
		w.must(b.undo(q.ID))
		<-time.After(2 * rememberedFor)
		_, err := b.upkeep(w.Context())
		left := b.entries().subjects[topicSubject(simID).name].Entries
		w.want(err == nil && len(left) == 0, "the store still has %v: %v", left, err)
		away.start()
		away.retain()
		w.electAbsent(away)
		w.undoAll()
	})
}

func TestRecordsThatAFullDiskHasRemovedAreNotOffered(t *testing.T) {
	withHidden(t, func(w *world, leader *broker, q klammapi.UndoRequest) {
		b := w.brokers[1]
		w.must(b.log.TruncateFullyAndStartAt(1))
		b.GaveWay(commitlog.EarlyRemoval{Topic: "t"})
		w.must(b.storeRemovals(w.Context(), leader.journal.known(), maps.Clone(b.removals)))
		r, err := leader.Apply(w.Context(), anybody, q)
		w.must(errors.Join(err, leader.undo(q.ID)))
		w.want(strings.Contains(fmt.Sprint(r.Notes), "t-0 below offset 1"), "the notes are %v", r.Notes)
		w.want(leader.log.LogStartOffset() == 1, "the start is %d", leader.log.LogStartOffset())
	})
}

func TestAFloodOfChangesKeepsTheFirstOne(t *testing.T) {
	withHidden(t, func(w *world, b *broker, q klammapi.UndoRequest) {
		for i := range entriesPerSubject {
			w.produce()
			w.deleteRecords(int64(len(w.twin)))
			b.set("retention.bytes", fmt.Sprint(1000-i))
		}
		w.want(len(b.pending()) == entriesPerSubject, "there are %d entries", len(b.pending()))
		w.must(b.undo(q.ID))
		w.want(len(b.pending()) == 0 && b.log.Config().RetentionBytes == -1, "later changes are left")
		w.undoAll()
	})
}

func TestTheUserWithMostEntriesLosesTheOldest(t *testing.T) {
	entries := []coord.UndoEntry{{ID: "a", By: "ann"}, {ID: "b", By: "bot", Bytes: 5}, {ID: "c", By: "bot"},
		{ID: "d", By: "bot"}, {ID: "e", State: coord.UndoPurged, Bytes: 100}}
	for limits, want := range map[[2]int]string{{5, 5}: "", {4, 5}: "e", {2, 5}: "ebc", {5, 4}: "b"} {
		if got := strings.Join(surplus(entries, limits[0], limits[1]), ""); got != want {
			t.Errorf("with the limits %v, %q give way, want %q", limits, got, want)
		}
	}
}

func TestRoutineEntriesGiveWayToResets(t *testing.T) {
	d := groupSubject("g").draft()
	for i := range 2 * entriesPerSubject {
		d.admit(coord.UndoEntry{ID: fmt.Sprint(i), Kind: coord.UndoReset, State: coord.UndoOpen, Routine: i > 0})
	}
	if d.index("0") < 0 || slices.Contains(surplus(d.Entries, 1, 0), "0") {
		t.Error("the reset is gone")
	}
}

func TestAFinalDeletionLeavesLockedEntriesAndUnfinishedUndos(t *testing.T) {
	for _, isLocked := range []bool{true, false} {
		withHidden(t, func(w *world, b *broker, q klammapi.UndoRequest) {
			if !isLocked {
				_, err := b.Apply(w.Context(), anybody, q)
				w.must(err)
			}
			b.o.Locked, b.o.Retention = isLocked, func() time.Duration { return 0 }
			w.deleteRecords(3)
			w.want(len(b.pending()) == 1 && b.log.LogStartOffset() == 3, "the entries are %v", b.pending())
		})
	}
}

func TestACompactionThatGivesWayEndsTheUndoOfOnlyItsTopic(t *testing.T) {
	for key, left := range map[string]int{"cleanup.policy": 0, "log.cleanup.policy": 1} {
		withHidden(t, func(w *world, b *broker, _ klammapi.UndoRequest) {
			w.undoAll()
			b.set(key, "compact")
			b.notify()
			b.retain()
			b.retain() // the first check has read the settings again
			candidates, _ := b.candidates(b.journal.known(), b.log)
			w.want(len(candidates) == 1 && candidates[0].End == 0, "the candidates are %v", candidates)
			w.must(b.giveUp(w.Context(), b.journal.known(), map[*commitlog.Log]claim{b.log: {compaction: true}}, math.MaxInt64))
			termsOf, err := b.Terms(w.Context(), []*commitlog.Log{b.log})
			w.must(err)
			w.want(len(termsOf(b.log).Holds) == 0 && len(b.pending()) == left, "%s: the entries are %v", key, b.pending())
			for _, e := range b.pending() {
				r, err := b.Apply(w.Context(), anybody, klammapi.UndoRequest{ID: e.ID})
				w.want(strings.Contains(fmt.Sprint(r.Notes), "final for t."), "the notes are %v: %v", r.Notes, err)
			}
		})
	}
}

func TestAFormerLeaderDeletesNoRecords(t *testing.T) {
	withHidden(t, func(w *world, b *broker, q klammapi.UndoRequest) {
		w.must(b.undo(q.ID))
		w.storeLeader(1, 1)
		w.deleteRecords(3)
		stored := b.entries().storedStart(simID, 0, 1).Deleted.Start
		w.want(b.log.LogStartOffset() == 0 && stored == 0, "the start is %d, and %d in the store", b.log.LogStartOffset(), stored)
	})
}

func TestALeaderCompletesADeletionThatItsPredecessorHasStored(t *testing.T) {
	withHidden(t, func(w *world, b *broker, q klammapi.UndoRequest) {
		w.must(b.undo(q.ID))
		b.DeleteRecords(w.user(), []replica.DeleteRecordsPartition{{TP: simTP, Offset: 3}}, func([]cluster.ErrorCode) {})
		w.elect(w.brokers[1])
		err := w.leader.followStarts(w.Context(), w.leader.entries())
		w.want(err == nil && w.leader.log.LogStartOffset() == 3, "the start is %d: %v", w.leader.log.LogStartOffset(), err)
		w.undoAll()
	})
}

// The records may have been brought back since the backup.
func TestTheStartsOfAnOlderStoreDoNotCount(t *testing.T) {
	withHidden(t, func(w *world, b *broker, _ klammapi.UndoRequest) {
		raised := coord.PutBack(cluster.LeaderAndISR{}, coord.InLogs{}).LeaderEpoch
		before, after := b.entries().storedStart(simID, 0, 1), b.entries().storedStart(simID, 0, raised)
		w.want(before.Deleted.Start > 0 && after == cluster.StoredStart{}, "the store has %v, and then %v", before, after)
	})
}
