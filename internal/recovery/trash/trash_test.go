package trash

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/base/volume"
	"klamm/internal/broker/group"
	"klamm/internal/broker/metadata"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/retention"
)

func TestOffsetsBelongToTheTopicThatHadTheNameLast(t *testing.T) {
	deleted := func(n byte, ms int64, restored string) coord.TrashNode {
		return coord.TrashNode{TrashedTopic: coord.TrashedTopic{Topic: "t", TopicID: cluster.TopicID{n}, DeletedMs: ms, RestoredAs: restored}}
	}
	hour := time.Hour.Milliseconds()
	o := group.DroppedOffset{CommitOffset: group.CommitOffset{TopicPartition: cluster.TopicPartition{Topic: "t"}, CommitTimestamp: hour}}
	for name, c := range map[string]struct {
		topics []coord.TrashNode
		want   byte // 0: none
	}{
		"one":                 {[]coord.TrashNode{deleted(1, hour, "")}, 1},
		"the later one":       {[]coord.TrashNode{deleted(2, 3*hour, ""), deleted(1, hour, "")}, 2},
		"a restored one not":  {[]coord.TrashNode{deleted(2, 3*hour, "u"), deleted(1, hour, "")}, 1},
		"restored meanwhile":  {[]coord.TrashNode{deleted(2, hour, "t"), deleted(1, hour/2, "")}, 2},
		"restored long ago":   {[]coord.TrashNode{deleted(1, hour/2, "u")}, 0},
		"two within a moment": {[]coord.TrashNode{deleted(1, hour, ""), deleted(2, hour+1000, "")}, 0},
		"before the commit":   {[]coord.TrashNode{deleted(1, hour/2, "")}, 0},
		"none":                {nil, 0},
	} {
		if id, known := ownerOf(o, c.topics); known != (c.want != 0) || known && id != (cluster.TopicID{c.want}) {
			t.Errorf("%s: %v, %v", name, id, known)
		}
	}
}

func TestTheTopicDeletedFirstGivesWayFirst(t *testing.T) {
	id := func(n byte) cluster.TopicID { return cluster.TopicID{n} }
	topic := func(n byte, deleted int64, restored string) coord.TrashNode {
		return coord.TrashNode{TrashedTopic: coord.TrashedTopic{TopicID: id(n), DeletedMs: deleted, RestoredAs: restored}}
	}
	topics := []coord.TrashNode{topic(1, 30, ""), topic(2, 20, ""), topic(3, 10, "again"), topic(4, 5, "")}
	var trash Trash
	trash.o.HiddenRecords = func(context.Context, *volume.Volume) (Occupants, error) {
		hidden := retention.Candidate{Reason: retention.Undo, Rank: retention.Rank{SinceMs: 25}, Bytes: 50}
		return Occupants{Candidates: []retention.Candidate{hidden}}, nil
	}
	all, err := trash.occupants(t.Context(), nil, topics, map[cluster.TopicID]int64{id(1): 100, id(2): 200, id(3): 300})
	var here []int64
	for _, i := range retention.Choose(all.Candidates, retention.Need{Pressure: retention.Crowded, Bytes: 1000}) {
		here = append(here, all.Candidates[i].Bytes)
	}
	if err != nil || !slices.Equal(here, []int64{200, 50, 100}) {
		t.Errorf("the order is %v: %v", here, err)
	}
}

func TestOfTopicsWithoutRecordsTheLastStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New().Client()
		for _, path := range append(coord.PersistentPaths(), coord.OwnPaths()...) {
			if err := coord.EnsurePath(t.Context(), store, path, nil); err != nil {
				t.Fatal(err)
			}
		}
		logs, err := commitlog.Open(t.Context(), commitlog.Options{Dirs: []commitlog.DirSpec{{Path: "d", FS: vfs.NewMem()}}, BrokerID: 1, ClusterID: "c"})
		if err != nil {
			t.Fatal(err)
		}
		tr := New(Options{Broker: 1, Store: store, Logs: logs, IsController: func() bool { return true }, Log: slog.New(slog.DiscardHandler)})
		id := func(n int) cluster.TopicID { return cluster.TopicID{1, byte(n >> 8), byte(n)} }
		write := func(n int, reports ...coord.TrashReport) {
			topic := coord.TrashedTopic{Topic: "t", TopicID: id(n), DeletedMs: time.Now().UnixMilli() + int64(n), UntilMs: time.Now().Add(24 * time.Hour).UnixMilli(), Marker: 7,
				Partitions: map[int32]cluster.DeletedPartition{0: {Replicas: []cluster.BrokerID{1, 2}}}}
			ops := []coord.Op{coord.Create(coord.TrashedTopicPath(id(n)), coord.EncodeTrashedTopic(topic))}
			for i, r := range reports {
				ops = append(ops, coord.Create(coord.TrashReportPath(id(n), cluster.BrokerID(i+1)), coord.EncodeTrashReport(r)))
			}
			if _, err := store.Multi(t.Context(), ops...); err != nil {
				t.Fatal(err)
			}
		}
		none := coord.TrashReport{Marker: 7, Whole: true}
		write(0, none, coord.TrashReport{Marker: 7, Whole: true, Partitions: map[int32]int64{0: 5}}) // has records
		write(1, none)                                                                               // broker 2 has not reported
		write(2, none, coord.TrashReport{Marker: 7})                                                 // a log dir of broker 2 is offline
		write(3, none, coord.TrashReport{Marker: 6, Whole: true})                                    // a report about an earlier deletion
		for n := range emptyMax + 2 {
			write(10+n, none, none)
		}
		left := func() map[cluster.TopicID]bool {
			topics, _, err := new(coord.TrashCache).Read(t.Context(), store)
			if err != nil {
				t.Fatal(err)
			}
			if err := tr.purgeEmpty(t.Context(), topics); err != nil {
				t.Fatal(err)
			}
			if topics, _, err = new(coord.TrashCache).Read(t.Context(), store); err != nil {
				t.Fatal(err)
			}
			ids := map[cluster.TopicID]bool{}
			for _, topic := range topics {
				ids[topic.TopicID] = true
			}
			return ids
		}
		if n := len(left()); n != 4+emptyMax+2 {
			t.Errorf("%d topics are left right after the deletions", n)
		}
		time.Sleep(2 * emptyAge)
		ids := left()
		for n := range 4 {
			if !ids[id(n)] {
				t.Errorf("topic %d was removed, although a broker may have its records", n)
			}
		}
		if len(ids) != 4+emptyMax || ids[id(10)] || ids[id(11)] {
			t.Errorf("%d topics are left, %v and %v among them", len(ids), ids[id(10)], ids[id(11)])
		}
	})
}

// The data of deleted logs stays until the store reports whether their topics exist.
func TestNoDataIsRemovedWhileItsTopicCannotBeRead(t *testing.T) {
	store := memstore.New().Client()
	tr := New(Options{Broker: 1, Store: store, Topics: metadata.New(slog.New(slog.DiscardHandler)), Log: slog.New(slog.DiscardHandler)})
	held := func() []commitlog.HeldLog {
		return []commitlog.HeldLog{{Topic: "t", TopicID: cluster.TopicID{1}, SinceMs: 1}}
	}
	if free, err := tr.fates(t.Context(), held(), nil, nil, 0); err != nil || len(free[cluster.DirGoes]) != 1 {
		t.Errorf("without the topic: %v, %v", free, err)
	}
	store.SetHook(func(memstore.Call) memstore.Fault { return memstore.Fault{Err: coord.ErrUnavailable} })
	if free, err := tr.fates(t.Context(), held(), nil, nil, 0); err == nil || len(free) != 0 {
		t.Errorf("the store does not answer: %v, %v", free, err)
	}
}

func TestOnlyTheFirstOutcomeFromThePresentCoordinatorIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, store := t.Context(), memstore.New().Client()
		topic, state := coord.TrashedTopic{Topic: "t", TopicID: cluster.TopicID{1}}, cluster.TopicPartition{Topic: cluster.TransactionStateTopic}
		path := coord.TrashedTopicPath(topic.TopicID)
		if err := errors.Join(coord.EnsurePath(ctx, store, path, coord.EncodeTrashedTopic(topic)),
			coord.EnsurePath(ctx, store, coord.PartitionStatePath(state), coord.EncodePartitionState(cluster.LeaderAndISR{LeaderEpoch: 5}))); err != nil {
			t.Fatal(err)
		}
		tr := New(Options{Store: store})
		keep := func(when string, producer int64, commit bool, epoch cluster.LeaderEpoch, want bool) {
			t.Helper()
			m := coord.TrashedMarker{ProducerID: producer, Commit: commit, Partitions: []int32{1}}
			if got, err := tr.KeepMarker(ctx, topic.Topic, topic.TopicID, m, state, epoch); got != want || err != nil {
				t.Fatalf("%s: the transaction may complete: %v, %v", when, got, err)
			}
		}
		read := func(held ...commitlog.HeldLog) []savedMarker {
			restored, err := tr.readRestored(ctx, []coord.TrashNode{{TrashedTopic: topic}}, nil)
			if err != nil {
				t.Fatal(err)
			}
			if tr.awaitMarkers(restored, held); len(restored) == 0 {
				return nil
			}
			return restored[0].markers
		}
		keep("a deposed coordinator", 0, false, 4, false)
		for producer := range int64(250) {
			keep("the present one", producer, true, 5, true)
		}
		keep("a later transaction", 0, false, 5, true)
		if read(commitlog.HeldLog{TopicID: topic.TopicID}); !tr.AwaitsMarkers(topic.TopicID, 0) {
			t.Error("a replica in the trash accepts transactions")
		}

		topic.RestoredAs = "t"
		if _, err := store.Multi(ctx, coord.Set(path, coord.EncodeTrashedTopic(topic), 0)); err != nil {
			t.Fatal(err)
		}
		keep("after the restoration", 1000, true, 5, false)
		if saved := read(); len(saved) != 250 || !saved[0].Value.Commit || tr.AwaitsMarkers(topic.TopicID, 0) || !tr.AwaitsMarkers(topic.TopicID, 1) {
			t.Errorf("%d markers, and these partitions wait: %v", len(saved), tr.awaiting.Load())
		}
		if purged, err := coord.PurgeTrash(ctx, store, coord.TrashNode{TrashedTopic: topic, Version: 1}); !purged {
			t.Fatal(err)
		}
		keep("after the purge", 1000, true, 5, true)
	})
}
