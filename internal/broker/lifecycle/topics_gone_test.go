package lifecycle

import (
	"errors"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/metadata"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
)

// A deletion marker only counts after this broker has received topics. Before that, the controller may still reject the
// deletion.
func TestTopicsAreGoneWithoutTheirNodeOrWithAMarker(t *testing.T) {
	store := memstore.New().Client()
	topics := Topics{Store: store, Known: metadata.New(slog.New(slog.DiscardHandler))}
	if err := coord.EnsurePersistentPaths(t.Context(), store); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{coord.TopicPath("lives"), coord.TopicPath("going"), coord.DeleteTopicPath("going")} {
		if err := coord.EnsurePath(t.Context(), store, path, nil); err != nil {
			t.Fatal(err)
		}
	}
	want := func(gone ...string) {
		t.Helper()
		got, err := topics.Fates(t.Context(), commitsFor(cluster.TopicID{9}, 0, "lives", "going", "gone"))
		if err != nil || !slices.Equal(got.Gone, gone) {
			t.Errorf("gone: %v, %v, want %v", got.Gone, err, gone)
		}
	}
	want("gone")
	topics.Known.Apply(&kmsg.UpdateMetadataRequest{Version: 8, TopicStates: []kmsg.UpdateMetadataRequestTopicState{{Topic: "other",
		PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{{Leader: 1}}}}})
	want("going", "gone")
	// A store that was restored to an earlier state lacks later topics.
	if err := coord.EnsurePath(t.Context(), store, coord.RestoredPath, nil); err != nil {
		t.Fatal(err)
	}
	want("going")
}

func TestADeletedTopicHasReplicasUntilEveryBrokerHasRemovedThem(t *testing.T) {
	store := memstore.New().Client()
	if err := errors.Join(coord.EnsurePath(t.Context(), store, coord.TopicPath("t"), coord.EncodeTopic(coord.Topic{ID: cluster.TopicID{1}})),
		coord.EnsurePath(t.Context(), store, coord.LeftoverPath(5, cluster.TopicID{2}), nil)); err != nil {
		t.Fatal(err)
	}
	for id, want := range map[byte]bool{1: true, 2: true, 3: false} {
		if got, err := (&Topics{Store: store}).HasReplicas(t.Context(), "t", cluster.TopicID{id}); got != want || err != nil {
			t.Errorf("the topic with id %d has replicas: %v, %v", id, got, err)
		}
	}
}

func TestPredecessorsAreDeletedTopicsWhoseNamesAreInUse(t *testing.T) {
	store := memstore.New().Client()
	for _, path := range append(coord.PersistentPaths(), coord.OwnPaths()...) {
		if err := coord.EnsurePath(t.Context(), store, path, nil); err != nil {
			t.Fatal(err)
		}
	}
	var ops []coord.Op
	for i, topic := range []coord.TrashedTopic{
		{Topic: "again", DeletedMs: 10}, {Topic: "again", DeletedMs: 30}, {Topic: "again", DeletedMs: 20}, {Topic: "gone", DeletedMs: 40},
		{Topic: "back", DeletedMs: 50, RestoredAs: "back"}, {Topic: "going", DeletedMs: 60}, {Topic: "unasked", DeletedMs: 70},
	} {
		topic.TopicID = cluster.TopicID{1, byte(i)}
		ops = append(ops, coord.Create(coord.TrashedTopicPath(topic.TopicID), coord.EncodeTrashedTopic(topic)))
	}
	for name, id := range map[string]cluster.TopicID{"again": {2}, "back": {1, 4}, "going": {1, 5}, "unasked": {3}} {
		ops = append(ops, coord.Create(coord.TopicPath(name), coord.EncodeTopic(coord.Topic{ID: id})))
	}
	if _, err := store.Multi(t.Context(), ops...); err != nil {
		t.Fatal(err)
	}
	p := Topics{Store: store, Known: metadata.New(slog.New(slog.DiscardHandler))}
	asked := []string{"again", "back", "going", "gone", "other"}
	if got, err := p.Replaced(t.Context(), asked); err != nil || !maps.Equal(got, map[string]int64{"again": 30}) {
		t.Errorf("got %v, %v", got, err)
	}
	want := map[string]cluster.TopicDeletion{"again": {ID: cluster.TopicID{1, 1}, AtMs: 30},
		"gone": {ID: cluster.TopicID{1, 3}, AtMs: 40}, "going": {ID: cluster.TopicID{1, 5}, AtMs: 60},
		"unasked": {ID: cluster.TopicID{1, 6}, AtMs: 70}}
	if got, err := p.DeletedSince(t.Context(), 15); err != nil || !maps.Equal(got, want) {
		t.Errorf("deleted since 15: %v, %v", got, err)
	}
	if got, err := p.DeletedSince(t.Context(), 71); err != nil || len(got) > 0 {
		t.Errorf("deleted since 71: %v, %v", got, err)
	}
	fates, err := p.Fates(t.Context(), commitsFor(cluster.TopicID{9}, 0, "again", "gone"))
	if err != nil || !maps.Equal(fates.IDs, map[string]cluster.TopicID{"again": {2}}) {
		t.Errorf("ids: %v, %v", fates.IDs, err)
	}
	if err := coord.EnsurePath(t.Context(), store, coord.RestoredPath, nil); err != nil {
		t.Fatal(err)
	}
	if got, err := p.Fates(t.Context(), commitsFor(cluster.TopicID{9}, 0, asked...)); err != nil || len(got.IDs) > 0 {
		t.Errorf("ids in a restored store: %v, %v", got.IDs, err)
	}
	if got, err := p.Replaced(t.Context(), asked); err != nil || len(got) > 0 {
		t.Errorf("in a restored store: %v, %v", got, err)
	}
}

func commitsFor(id cluster.TopicID, lastMs int64, topics ...string) map[string]cluster.TopicCommits {
	out := map[string]cluster.TopicCommits{}
	for _, name := range topics {
		out[name] = cluster.TopicCommits{IDs: []cluster.TopicID{id}, LastMs: lastMs}
	}
	return out
}

// After one restored backup the store proved no deletion any more, so new topics inherited offsets for ever.
func TestTheDoubtAboutARestoredStoreHasLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New().Client()
		topics := Topics{Store: store, Known: metadata.New(slog.New(slog.DiscardHandler))}
		at, unknown, trashed := time.Now().UnixMilli(), cluster.TopicID{8}, cluster.TopicID{9}
		if err := errors.Join(
			coord.EnsurePath(t.Context(), store, coord.TopicPath("of-the-backup"), coord.EncodeTopic(coord.Topic{ID: cluster.TopicID{1}})),
			coord.EnsurePath(t.Context(), store, coord.RestoredPath, coord.EncodeRestored(coord.Restored{AtMs: at})),
			coord.EnsurePath(t.Context(), store, coord.TopicPath("younger"), coord.EncodeTopic(coord.Topic{ID: cluster.TopicID{2}})),
			coord.EnsurePath(t.Context(), store, coord.TrashedTopicPath(trashed), nil),
		); err != nil {
			t.Fatal(err)
		}
		// want names the topics whose offsets are proven to be those of a deleted topic.
		want := func(when string, id cluster.TopicID, lastMs int64, want ...string) {
			t.Helper()
			commits := commitsFor(id, lastMs, "absent", "of-the-backup", "younger")
			fates, err := topics.Fates(t.Context(), commits)
			got := append(fates.Gone, slices.Sorted(maps.Keys(fates.IDs))...)
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%s: %v, want %v; %v", when, got, want, err)
			}
		}
		want("committed before the restoration", unknown, at-1, "younger")
		want("committed after it", unknown, at+1, "absent", "younger")
		want("their topic is in the trash", trashed, at-1, "absent", "of-the-backup", "younger")
		time.Sleep(storeDoubtLasts + time.Second) // advances synctest's clock
		want("a week later", unknown, at-1, "absent", "of-the-backup", "younger")
	})
}
