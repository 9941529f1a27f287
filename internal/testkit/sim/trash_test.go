package sim

import (
	"slices"
	"testing"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testsize"
)

// withRecords returns a settled cluster with two topics that have records, and one without records.
func withRecords(o Options) *World {
	o.TrashRetentionMs = 3_600_000
	w := New(o)
	w.StartAll()
	w.Settle()
	w.CreateTopic("a", brokers(1, 2), brokers(2, 3))
	w.CreateTopic("b", brokers(3, 1, 2))
	w.CreateTopic("empty", brokers(2, 1))
	w.Settle()
	for range 3 {
		w.Produce(partition("a", 0))
		w.Produce(partition("a", 1))
		w.Produce(partition("b", 0))
	}
	return w
}

var inTrash = []string{"a", "b", "empty"}

func deleteAll(w *World) map[string]cluster.TopicID {
	ids := map[string]cluster.TopicID{}
	for _, name := range inTrash {
		ids[name] = w.TopicID(name)
		w.DeleteTopic(name)
	}
	return ids
}

func restoreAll(t *testing.T, w *World, ids map[string]cluster.TopicID) {
	t.Helper()
	for _, name := range inTrash {
		if !w.RestoreTopic(ids[name], name) {
			t.Fatalf("%s cannot be restored", name)
		}
	}
}

// finishRestored settles and checks that the topics have all their records and a later leader epoch.
func finishRestored(t *testing.T, w *World, ids map[string]cluster.TopicID, when string, args ...any) {
	t.Helper()
	if len(w.checks.acked) != 3 {
		t.Fatalf("records of %d partitions are demanded", len(w.checks.acked))
	}
	if f := finish(w); len(f) > 0 {
		t.Fatalf(when+": %s", append(args, f[0])...)
	}
	for name, id := range ids {
		for _, p := range w.store.trash[id].Partitions {
			if s := w.store.topics[name].states[p.Partition]; s.LeaderEpoch <= p.LeaderEpoch {
				t.Fatalf(when+": %s-%d has leader epoch %d, before the deletion %d", append(args, name, p.Partition, s.LeaderEpoch, p.LeaderEpoch)...)
			}
		}
	}
}

func TestDeletedTopicsCanBeRestoredWhereverTheControllerFailed(t *testing.T) {
	t.Parallel()
	w := withRecords(Options{})
	deleteAll(w)
	total := effectsToEnd(w)
	w.Close()
	for _, kind := range crashes {
		t.Run(kind.name, func(t *testing.T) {
			for k := range total + 1 {
				w := withRecords(Options{})
				ids := deleteAll(w)
				runToEffect(w, k)
				kind.do(w, w.Active())
				if f := finish(w); len(f) > 0 {
					t.Fatalf("crash after %d effects: %s", k, f[0])
				}
				restoreAll(t, w, ids)
				finishRestored(t, w, ids, "crash after %d effects", k)
				w.Close()
			}
		})
	}
}

func TestTopicsAreRestoredWhereverTheControllerFails(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]Options{"in one write": {}, "in pieces": {RestoreInPieces: true, StoreBatchMax: 1}} {
		t.Run(name, func(t *testing.T) { restoreWithCrashes(t, o) })
	}
}

func restoreWithCrashes(t *testing.T, o Options) {
	setup := func() (*World, map[string]cluster.TopicID) {
		w := withRecords(o)
		ids := deleteAll(w)
		w.Settle()
		restoreAll(t, w, ids)
		return w, ids
	}
	w, ids := setup()
	total := effectsToEnd(w)
	finishRestored(t, w, ids, "without a crash")
	w.Close()
	for _, kind := range crashes {
		t.Run(kind.name, func(t *testing.T) {
			for k := range total + 1 {
				w, ids := setup()
				runToEffect(w, k)
				kind.do(w, w.Active())
				finishRestored(t, w, ids, "crash after %d effects", k)
				w.Close()
			}
		})
	}
}

// A large topic has no state nodes at first. Every write of the controller that creates them can fail, every broker can
// be away, and the topic can be deleted again before all of them exist.
func TestLargeTopicsAreRestoredAfterAnyStoreFault(t *testing.T) {
	t.Parallel()
	setup := func(seed int) (*World, map[string]cluster.TopicID) {
		w := withRecords(Options{RestoreInPieces: true, StoreBatchMax: 1, Seed: uint64(seed)})
		ids := deleteAll(w)
		w.Settle()
		restoreAll(t, w, ids)
		return w, ids
	}
	w, _ := setup(0)
	total, stride := effectsToEnd(w), testsize.Pick(5, 1)
	w.Close()
	for _, f := range []fault{unavailable, lostBefore, lostAfter, lostMiddle} {
		for i, after := range []string{"nothing", "crash", "broker 2 dies", "deletion", "crash and deletion"} {
			for k := 1 + i%stride; k <= total; k += stride {
				w, ids := setup(k)
				w.faultAt = map[int]fault{w.carried + k: f}
				runToEffect(w, k)
				switch after {
				case "crash":
					crashes[0].do(w, w.Active())
				case "broker 2 dies":
					w.Kill(2)
					w.ExpireDead()
					w.Settle()
					w.Start(2)
				case "deletion", "crash and deletion":
					if after != "deletion" { // the next controller finds partitions without a state in a topic to delete
						crashes[0].do(w, w.Active())
					}
					deleteAll(w)
					if failed := finish(w); len(failed) > 0 {
						t.Fatalf("fault %d at effect %d, then %s: %s", f, k, after, failed[0])
					}
					restoreAll(t, w, ids)
				}
				finishRestored(t, w, ids, "fault %d at effect %d, then %s", f, k, after)
				w.Close()
			}
		}
	}
}

func TestDeletedTopicsCanBeRestoredAfterAnyStoreFault(t *testing.T) {
	t.Parallel()
	w := withRecords(Options{})
	deleteAll(w)
	total, stride := effectsToEnd(w), testsize.Pick(2, 1)
	w.Close()
	for _, f := range []fault{unavailable, lostBefore, lostAfter, lostMiddle} {
		for i, crash := range []bool{false, true} {
			for k := 1 + i%stride; k <= total; k += stride {
				w := withRecords(Options{Seed: uint64(k)})
				ids := deleteAll(w)
				w.faultAt = map[int]fault{w.carried + k: f}
				runToEffect(w, k)
				if crash {
					crashes[0].do(w, w.Active())
				}
				if f := finish(w); len(f) > 0 {
					t.Fatalf("fault at effect %d: %s", k, f[0])
				}
				restoreAll(t, w, ids)
				finishRestored(t, w, ids, "fault %d at effect %d, crash after it: %v", f, k, crash)
				w.Close()
			}
		}
	}
}

// If a restored topic is deleted again, the record has its present states.
func TestATopicIsDeletedAndRestoredAgainAndAgain(t *testing.T) {
	w := withRecords(Options{})
	defer w.Close()
	for range 4 {
		before := w.store.topics["a"].states[0].LeaderEpoch
		ids := deleteAll(w)
		w.Settle()
		if got := w.store.trash[ids["a"]].Partitions[0].LeaderEpoch; got != before {
			t.Fatalf("recorded with leader epoch %d, was %d", got, before)
		}
		restoreAll(t, w, ids)
		finishRestored(t, w, ids, "restored")
		w.Produce(partition("a", 0))
		w.Produce(partition("b", 0))
	}
}

// If the store refuses some writes, a deletion must not continue without its record.
func TestNoReplicaIsDeletedBeforeItsTopicIsRecorded(t *testing.T) {
	for seed := range uint64(40) {
		w := withRecords(Options{Seed: seed})
		w.faults = faults{itemFails: 30}
		deleteAll(w)
		w.SettleFor(2_000)
		w.faults = faults{}
		if f := finish(w); len(f) > 0 {
			t.Errorf("seed %d: %s", seed, f[0])
		}
		w.Close()
	}
}

// A topic's own retention takes precedence over the broker default, but does not apply to the next topic of the name.
func TestATopicIsKeptForItsOwnTime(t *testing.T) {
	w := withRecords(Options{})
	defer w.Close()
	w.SetTrashRetention(0)
	w.SetTopicTrash("a", 7_000)
	ids := deleteAll(w)
	if f := finish(w); len(f) > 0 {
		t.Fatal(f[0])
	}
	kept, isKept := w.store.trash[ids["a"]]
	if !isKept || kept.Until-kept.At != 7_000 || len(w.store.trash) != 1 {
		t.Fatalf("kept are %d topics; a for %d ms", len(w.store.trash), kept.Until-kept.At)
	}
	w.CreateTopic("a", brokers(1, 2))
	w.Settle()
	w.store.putTopicTrash("a", ids["a"], 7_000) // the store did not delete the former one's
	w.DeleteTopic("a")
	if f := finish(w); len(f) > 0 {
		t.Fatal(f[0])
	}
	if len(w.store.trash) != 1 {
		t.Error("the next topic of the name is kept for the time of the former")
	}
}

// Other changes during a deletion and a restoration do not matter: the topic returns with its records and nothing else.
func TestDeletedTopicsComeBackThroughTrouble(t *testing.T) {
	t.Parallel()
	do := func(steps ...func(*World)) func(*World) {
		return func(w *World) {
			for _, step := range steps {
				step(w)
				w.Settle()
			}
		}
	}
	kill := func(id cluster.BrokerID) func(*World) { return func(w *World) { w.Kill(id); w.ExpireDead() } }
	start := func(id cluster.BrokerID) func(*World) { return func(w *World) { w.Start(id) } }
	for name, c := range map[string]struct{ before, between, after func(*World) }{
		"a broker is away for the deletion":    {before: do(kill(2)), between: do(start(2))},
		"a broker is away for the restoration": {between: do(kill(3)), after: do(start(3))},
		"all brokers restart in between":       {between: do(kill(1), kill(2), kill(3), start(3), start(2), start(1))},
		"a log dir fails and is mended":        {between: do(func(w *World) { w.FailDir(1, 0) }, kill(1), func(w *World) { w.RepairDirs(1) }, start(1))},
		"another topic had the name meanwhile": {between: do(func(w *World) { w.CreateTopic("a", brokers(3, 1), brokers(1, 2)) },
			func(w *World) { w.DeleteTopic("a") })},
		"partitions are added afterwards": {after: do(func(w *World) { w.AddPartition("a", brokers(3, 1)) })},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(20) {
				w := withRecords(Options{Seed: seed})
				if c.before != nil {
					c.before(w)
				}
				ids := deleteAll(w)
				w.Settle()
				if c.between != nil {
					c.between(w)
				}
				restoreAll(t, w, ids)
				w.Settle()
				if c.after != nil {
					c.after(w)
				}
				finishRestored(t, w, ids, "seed %d", seed)
				w.Close()
			}
		})
	}
}

// withADeletionAtTheChangeOfControllers returns a cluster in which the marker of a topic waits for the next controller.
// The topic had no leader before, because its only broker was away, and that is back.
func withADeletionAtTheChangeOfControllers(o Options) (*World, cluster.TopicID) {
	o.TrashRetentionMs = 3_600_000
	w := New(o)
	w.StartAll()
	w.Settle()
	w.CreateTopic("a", brokers(3))
	w.Settle()
	w.Produce(partition("a", 0))
	dies(3)(w)
	w.Settle()
	w.Kill(1) // its session is left
	w.Start(3)
	id := w.TopicID("a")
	w.DeleteTopic("a")
	return w, id
}

func TestATopicThatHadNoLeaderBeforeItsDeletionCanBeRestored(t *testing.T) {
	w, id := withADeletionAtTheChangeOfControllers(Options{})
	defer w.Close()
	w.ExpireDead()
	w.Settle()
	if !w.RestoreTopic(id, "a") {
		t.Fatal("the topic cannot be restored")
	}
	for _, f := range finish(w) {
		t.Error(f)
	}
}

func TestATopicThatHadNoLeaderIsNotDeletedWhileDeletionIsDisabled(t *testing.T) {
	w, id := withADeletionAtTheChangeOfControllers(Options{DeletionDisabled: true})
	defer w.Close()
	w.ExpireDead()
	w.Settle()
	if w.TopicID("a") != id || len(w.store.markers) > 0 {
		t.Errorf("topic a has the id %v, and the markers are %v", w.TopicID("a"), w.store.markers)
	}
}

// The former controller's last write looked like the first of a deletion, so the topic was deleted without a record.
func TestATopicThatLosesItsLeaderAfterItWasMarkedCanBeRestored(t *testing.T) {
	w, id := withADeletionAtTheChangeOfControllers(Options{})
	defer w.Close()
	w.store.putState(partition("a", 0), w.store.topics["a"].states[0])
	w.ExpireDead()
	w.Settle()
	if !w.RestoreTopic(id, "a") {
		t.Fatalf("the topic cannot be restored: %v", w.Failures())
	}
	for _, f := range finish(w) {
		t.Error(f)
	}
}

func TestATopicThatIsPurgedWhileItsDeletionWaitsStaysPurgedAfterAFailover(t *testing.T) {
	w := deletingWithout4(Options{Brokers: 4, OfflineReplicas: controller.OfflineReplicasWait, TrashRetentionMs: 3_600_000})
	defer w.Close()
	w.store.put(coord.ClusterVersionPath, coord.EncodeClusterVersion(coord.ClusterVersion{Version: coord.KlammVersion}))
	w.SettleFor(1000)
	w.Purge(w.TopicID("a"))
	w.Purge(w.TopicID("b")) // its deletion has changed no partition state
	w.Kill(w.Active().id)
	w.ExpireDead()
	w.SettleFor(1000)
	if w.Active() == nil || len(w.store.markers) != 2 || len(w.store.trash) > 0 {
		t.Errorf("the markers are %v, and the trash has %v", w.store.markers, w.store.trash)
	}
	for _, f := range finish(w) {
		t.Error(f)
	}
}

// W11: if a topic is replaced by hand after it was marked, the marker does not concern the new topic, whichever
// controller finds it.
func TestATopicThatReplacedAMarkedOneStays(t *testing.T) {
	w, old := withADeletionAtTheChangeOfControllers(Options{})
	defer w.Close()
	w.RemoveByHand("a")
	w.CreateByHand("a", brokers(2, 3))
	w.ExpireDead()
	for _, f := range finish(w) {
		t.Error(f)
	}
	if id := w.TopicID("a"); id.IsZero() || id == old || len(w.store.markers) > 0 {
		t.Errorf("topic a has id %v, markers %v", id, w.store.markers)
	}
}

// The raised epochs looked like the first writes of a deletion, so the topic was deleted without a record.
func TestATopicIsRecordedIfTheStoreIsPutBackBeforeItsDeletion(t *testing.T) {
	w, id := withADeletionAtTheChangeOfControllers(Options{})
	defer w.Close()
	w.PutStoreBack(w.CopyStore())
	w.ExpireDead()
	if w.Settle(); !w.RestoreTopic(id, "a") {
		t.Fatalf("the topic cannot be restored: %v", w.Failures())
	}
	for _, f := range finish(w) {
		t.Error(f)
	}
}

func TestAPurgeRemovesAReplicaThatWasMovedAwayBeforeARestore(t *testing.T) {
	w := withRecords(Options{})
	id := w.TopicID("a")
	w.Kill(2)
	w.ExpireDead()
	w.Settle()
	w.RequestReassignment(controller.ReassignmentTarget{TopicPartition: partition("a", 0), Replicas: brokers(1)})
	w.Settle()
	w.DeleteTopic("a")
	w.Settle()
	if !w.RestoreTopic(id, "a") {
		t.Fatal("the topic cannot be restored")
	}
	w.Settle()
	if left := w.store.leftovers[2][id].Partitions; !slices.Equal(left, []int32{0}) {
		t.Errorf("broker 2 has to remove partitions %v, want 0", left)
	}
	w.DeleteTopic("a")
	w.Settle()
	w.Purge(id)
	if f := finish(w); len(f) > 0 {
		t.Fatal(f[0])
	}
}
