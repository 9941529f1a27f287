package trash

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/replica"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// rig is a Trash without replicas. It must be used inside synctest.
type rig struct {
	*Trash
	t     *testing.T
	store *memstore.Client
}

func newRig(t *testing.T, isController bool) rig {
	settings := config.NewDynamic(config.Default())
	logs, err := commitlog.Open(t.Context(), commitlog.Options{Dirs: []commitlog.DirSpec{{Path: "d", FS: vfs.NewMem()}}, BrokerID: 1, ClusterID: "c",
		LogConfig: settings.LogConfig})
	if err != nil {
		t.Fatal(err)
	}
	store, log := memstore.New().Client(), slog.New(slog.DiscardHandler)
	r := rig{New(Options{Broker: 1, Store: store, Logs: logs, Replicas: syncedReplicas{}, Topics: metadata.New(log), Settings: settings, IsController: func() bool { return isController }, Log: log}), t, store}
	r.write(coord.TrashPath, nil)
	return r
}

func (r rig) write(path string, data []byte) {
	if err := coord.EnsurePath(r.t.Context(), r.store, path, data); err != nil {
		r.t.Fatal(err)
	}
}

// trashNode writes the node of a deleted topic.
func (r rig) trashNode(id byte, restoredAs string) coord.TrashedTopic {
	topic := coord.TrashedTopic{Topic: "t", TopicID: cluster.TopicID{id}, RestoredAs: restoredAs, UntilMs: time.Now().Add(time.Hour).UnixMilli()}
	r.write(coord.TrashedTopicPath(topic.TopicID), coord.EncodeTrashedTopic(topic))
	return topic
}

// refuse makes the store refuse to list a node.
func (r rig) refuse(path string, err error) {
	r.store.SetHook(func(c memstore.Call) memstore.Fault {
		if c.Method == "Children" && slices.Contains(c.Paths, path) {
			return memstore.Fault{Err: err}
		}
		return memstore.Fault{}
	})
}

func (r rig) run() {
	go r.Run(r.t.Context())
	synctest.Wait()
}

func TestTransactionsWaitUntilTheTrashIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, false)
		topic := r.trashNode(1, "t")
		r.refuse(coord.TrashPath, coord.ErrUnavailable)
		if r.run(); !r.AwaitsMarkers(topic.TopicID, 0) {
			t.Error("a restored topic accepts transactions before its markers are known")
		}
		r.store.SetHook(nil)
		if time.Sleep(2 * checkSoon); r.AwaitsMarkers(topic.TopicID, 0) {
			t.Error("transactions still wait although the store answers")
		}
	})
}

func TestAForbiddenTrashDoesNotStopAllTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, false)
		r.refuse(coord.TrashPath, coord.ErrNoPermission)
		if r.run(); r.AwaitsMarkers(cluster.TopicID{1}, 0) {
			t.Error("a topic that was never deleted refuses transactions")
		}
	})
}

func TestUnreadableMarkersStopTheTransactionsOfOnlyTheirTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, false)
		forbidden, malformed, healthy := r.trashNode(1, "a"), r.trashNode(2, "b"), r.trashNode(3, "c")
		r.write(coord.TrashedMarkerPath(malformed, 7), []byte("{"))
		r.refuse(coord.TrashedTopicPath(forbidden.TopicID), coord.ErrNoPermission)
		r.run()
		for _, topic := range []coord.TrashedTopic{forbidden, malformed, healthy} {
			if got := r.AwaitsMarkers(topic.TopicID, 4); got != (topic.TopicID != healthy.TopicID) {
				t.Errorf("topic %s refuses transactions: %v", topic.RestoredAs, got)
			}
		}
	})
}

func TestAnInterruptedPurgeIsFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, true)
		topic := r.trashNode(1, "")
		for producer := range int64(250) {
			r.write(coord.TrashedMarkerPath(topic, producer), coord.EncodeTrashedMarker(coord.TrashedMarker{ProducerID: producer}))
		}
		writes := 0
		r.store.SetHook(func(c memstore.Call) (f memstore.Fault) {
			if c.Method == "Multi" {
				if writes++; writes == 2 {
					f.Err = coord.ErrUnavailable
				}
			}
			return f
		})
		if _, err := coord.PurgeTrash(t.Context(), r.store, coord.TrashNode{TrashedTopic: topic}); err == nil {
			t.Fatal("the purge was not interrupted")
		}
		if _, err := r.store.Multi(t.Context(), coord.Check(coord.TrashedTopicPath(topic.TopicID), 0)); err == nil {
			t.Error("a restoration that began before the purge succeeds, although markers are missing")
		}
		r.run()
		if left, _, err := new(coord.TrashCache).Read(t.Context(), r.store); len(left) > 0 || err != nil {
			t.Errorf("the trash has %v, %v", left, err)
		}
	})
}

// Brokers that were away need the node to restore their replicas.
func TestTheNodeOfARestoredTopicStaysWhileTheTopicCannotBeRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, true)
		r.trashNode(1, "t")
		r.write(coord.TopicPath("t"), []byte("damaged"))
		r.run()
		if left, _, err := new(coord.TrashCache).Read(t.Context(), r.store); len(left) != 1 || err != nil {
			t.Errorf("the trash has %v, %v", left, err)
		}
	})
}

// syncedReplicas has no logs, and so nothing to write.
type syncedReplicas struct{ *replica.Manager }

func (syncedReplicas) Sync(context.Context, ...cluster.TopicPartition) error { return nil }
