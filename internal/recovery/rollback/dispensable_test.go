package rollback

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/broker/lifecycle"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

func TestAStartOnlyRemovesWhatAllSourcesCanSpare(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	file, _, err := config.FromProperties(map[string]string{"broker.id": "1"})
	check(err)
	files := lifecycle.Files{Dirs: []commitlog.DirSpec{{FS: vfs.NewMem()}}, ClusterID: "c"}
	if NewDispensable(file, files).Retention("same") != nil {
		t.Error("a retention is known without the file")
	}
	check(vfs.WriteFile(files.First(), retentionFile, []byte(`{"cluster_id":"c","defaults":{"retention.ms":"5000"},
		"topics":{"table":{"cleanup.policy":"compact"}},"doubted":{"doubted":null}}`)))
	d, store, id := NewDispensable(file, files), memstore.New().Client(), cluster.TopicID{}
	write := func(path, data string) { check(coord.EnsurePath(t.Context(), store, path, []byte(data))) }
	if d.Confirm(t.Context(), store) == nil {
		t.Error("an empty store confirms")
	}
	write(coord.ClusterIDPath, string(coord.EncodeClusterID("c")))
	for topic, ms := range map[string]int{"shorter": 1, "longer": 9000, "forever": -1, "table": 1, "doubted": 1} {
		id[0]++
		write(coord.TopicPath(topic), fmt.Sprintf(`{"version":3,"topic_id":"%s","partitions":{"0":[1]}}`, id))
		write("/config/topics/"+topic, fmt.Sprintf(`{"version":1,"config":{"retention.ms":"%d"}}`, ms))
	}
	check(d.Confirm(t.Context(), store))
	for topic, want := range map[string]time.Duration{"shorter": 5 * time.Second, "longer": 9 * time.Second} {
		if got := d.Retention(topic); got == nil || got.RetentionMs != want {
			t.Errorf("%s: %+v, want %v", topic, got, want)
		}
	}
	for _, topic := range []string{"forever", "table", "doubted", "unknown", cluster.GroupOffsetsTopic} {
		if got := d.Retention(topic); got != nil && got.RetentionMs >= 0 {
			t.Errorf("the records of %s expire after %v", topic, got.RetentionMs)
		}
	}
	if d.MayRemove(id) || !d.MayRemove(cluster.TopicID{99}) {
		t.Error("restored and deleted topics are mixed up")
	}
}

func TestAStartKeepsWhatOtherBrokersKeep(t *testing.T) {
	file, _, err := config.FromProperties(map[string]string{"broker.id": "1", "log.retention.ms": "1"})
	files, store := lifecycle.Files{Dirs: []commitlog.DirSpec{{FS: vfs.NewMem()}}, ClusterID: "c"}, memstore.New().Client()
	err = errors.Join(err, vfs.WriteFile(files.First(), retentionFile, []byte(`{"cluster_id":"c","clock_ahead_ns":60000000000,
		"defaults":{"retention.ms":"2"},"peers":{"2":{"file":{},"stored":{"log.retention.ms":"9000"}}}}`)),
		coord.EnsurePath(t.Context(), store, coord.ClusterIDPath, coord.EncodeClusterID("c")),
		coord.WriteKlammBroker(t.Context(), store, 2, coord.KlammBroker{Shared: config.Shared{"log.retention.ms": "5000"}}))
	d := NewDispensable(file, files)
	want := func(err error, ms int64) {
		t.Helper()
		if h := d.RescueTerms("t").Holds; err != nil || len(h) != 2 || h[0].AheadMs != 60000 || h[1].Retention.Ms != ms {
			t.Errorf("the holds are %+v, want %d ms: %v", h, ms, err)
		}
	}
	want(err, 9000)
	want(d.Confirm(t.Context(), store), 5000)
}

func TestAStartSparesRecordsThatNobodyHasDeleted(t *testing.T) {
	noted, displaced, merging := cluster.TopicID{1}, cluster.TopicID{2}, cluster.TopicID{3}
	file, _, err := config.FromProperties(map[string]string{"broker.id": "1"})
	files, store := lifecycle.Files{Dirs: []commitlog.DirSpec{{FS: vfs.NewMem()}}, ClusterID: "c"}, memstore.New().Client()
	err = errors.Join(err, vfs.WriteFile(files.First(), retentionFile, fmt.Appendf(nil, `{"cluster_id":"c","spared":["%s"]}`, noted)),
		coord.EnsurePath(t.Context(), store, coord.ClusterIDPath, coord.EncodeClusterID("c")),
		coord.EnsurePath(t.Context(), store, coord.TrashedTopicPath(displaced),
			coord.EncodeTrashedTopic(coord.TrashedTopic{Topic: "t", TopicID: displaced, Displaced: true})),
		coord.EnsurePath(t.Context(), store, coord.ReservationPath("u"),
			coord.EncodeReservation(coord.Reservation{TopicID: cluster.TopicID{4}, Replaces: merging, Merge: &coord.Merge{}})))
	d := NewDispensable(file, files)
	if err != nil || d.MayRemove(noted) {
		t.Errorf("without the store, a topic may go that the last run has spared: %v", err)
	}
	if err := d.Confirm(t.Context(), store); err != nil || d.MayRemove(displaced) || d.MayRemove(merging) || !d.MayRemove(noted) {
		t.Errorf("with the store, spared are %v: %v", d.known.Spared, err)
	}
}
