package commitlog

import (
	"errors"
	"log/slog"
	"path"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

func TestWhatARescueRemoves(t *testing.T) {
	old, recent := batchOf(3, 10_000, 1000), batchOf(3, 10_000, time.Now().UnixMilli())
	damaged := slices.Concat(old, recent)
	damaged[len(damaged)-1]++
	segment := "/" + logfile.Name(0, logfile.LogSuffix)
	trashed := func(id byte) string {
		return logfile.TrashedDir{TopicPartition: cluster.TopicPartition{Topic: "t"}, ID: cluster.TopicID{id}}.Name()
	}
	kept := trashed(3)
	goes := map[string][]byte{
		"old-0" + segment: old, "torn-0" + segment: slices.Concat(old, old[:100]), trashed(1) + segment: old,
		"recent-0" + segment + logfile.DeletedSuffix: old,
	}
	stays := map[string][]byte{
		logfile.HighWatermarks: nil, "recent-0" + segment: recent, "recent-0/" + logfile.SegmentListName(0): nil,
		"damaged-0" + segment: damaged, "unknown-0" + segment: old, "kept-0" + segment: old, "kept-0/keep": nil,
		trashed(2) + segment: old, kept + segment: old, kept + "/keep": nil, trashed(4) + segment: old[:100],
	}
	dirs := OpenDirs(vfs.OSDisks{}, []string{t.TempDir()})
	dir := dirs[0].FS
	defer func() { _ = dir.Close() }()
	for _, files := range []map[string][]byte{goes, stays} {
		for name, data := range files {
			err := errors.Join(dir.MkdirAll(path.Dir(name), vfs.DirPerm), vfs.WriteFile(dir, name, data),
				dir.SetModTime(name, time.Now().Add(-2*time.Hour)))
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	stays["imported-0"+segment] = old
	if err := errors.Join(dir.Mkdir("imported-0", vfs.DirPerm), vfs.WriteFile(dir, "imported-0"+segment, old)); err != nil {
		t.Fatal(err)
	}
	open := func() (*Rescue, error) {
		return NewRescue(dirs, func() bool { return false }, slog.New(slog.DiscardHandler))
	}
	r, err := open()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Close() }()
	if _, err := open(); err == nil {
		t.Error("a rescue begins in a locked dir")
	}
	r.RemoveDeleted()
	r.RemoveExpired(func(topic string) RescueTerms {
		return RescueTerms{Settings: &config.LogConfig{Delete: topic != "unknown", RetentionMs: time.Hour, RetentionBytes: -1}}
	})
	if removed := r.RemoveTrash(func(id cluster.TopicID) bool { return id[0] != 2 }); len(removed) != 1 {
		t.Errorf("it reports the topics %v", removed)
	}
	stays["torn-0/"+logfile.Name(3, logfile.LogSuffix)] = nil // the log's end
	for name := range goes {
		if _, err := dir.Stat(name); !isNotExist(err) {
			t.Errorf("%s is still there", name)
		}
	}
	for name := range stays {
		if _, err := dir.Stat(name); err != nil {
			t.Error(err)
		}
	}
}

func TestARescueTakesTheOldestSegmentsAndProtectedTopicsLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		segment := func(topic string) string { return topic + "-0/" + logfile.Name(0, logfile.LogSuffix) }
		for _, topic := range []string{"audited", "older", "newer"} {
			err := errors.Join(disk.MkdirAll(topic+"-0", vfs.DirPerm), vfs.WriteFile(disk, logfile.HighWatermarks, nil),
				vfs.WriteFile(disk, segment(topic), batchOf(3, 100, 1000)))
			if err != nil {
				t.Fatal(err)
			}
			<-time.After(2 * time.Hour)
		}
		enough := func() bool {
			_, err := disk.Stat(segment("older"))
			return isNotExist(err)
		}
		r, err := NewRescue([]DirSpec{{Path: "/data", FS: disk}}, enough, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		topics := r.RemoveExpired(func(topic string) RescueTerms {
			settings := &config.LogConfig{Delete: true, RetentionMs: time.Hour, RetentionBytes: -1}
			return RescueTerms{Settings: settings, Protected: topic == "audited"}
		})
		if !slices.Equal(topics, []string{"older"}) {
			t.Errorf("%v have lost segments", topics)
		}
	})
}
