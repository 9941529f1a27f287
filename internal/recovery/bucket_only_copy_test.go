package recovery_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/storage/archive"
	"klamm/internal/testkit/tests3"
	"klamm/internal/tools/backup"
)

func TestAnAdoptionNamesWhatASnapshotLacks(t *testing.T) {
	s := newBucketSite(t, 1)
	s.Create("t", []int32{1})
	s.point()
	s.Stop(1)
	engine, dir, saved := s.Engine.Clone(), filepath.Join(s.Home(1), "data"), filepath.Join(s.Home(1), "saved")
	s.Check(os.CopyFS(saved, os.DirFS(dir)))
	s.Start(1)
	s.Produce("t", 0)
	s.Create("late", []int32{1})
	s.point()
	s.Stop(1)
	s.Check(os.RemoveAll(dir))
	s.Check(os.Rename(saved, dir))
	s.Engine = engine
	s.Start(1)
	for range 5 {
		s.write("t", 0, "other")
	}
	s.klamm("backup adopt --dry-run", 0, "offsets 0 to 2 of late-0\n  offsets 3 to 5 of t-0\n")
	tools := s.Ops()
	s.Await("the adoption", func() bool { return backup.Adopt(t.Context(), tools) == nil })
	s.klamm("backup restore t --as u --yes", 1, "has offsets 3 to 5 of t-0")
	s.AwaitFinding("records-only-in-backup", true)
	s.klamm("backup restore late --wait --yes", 0, "Restored")
	s.WantEnds("late", 3)
}

func TestAFillDoesNotTakeAnUnknownCopyForAnEmptyOne(t *testing.T) {
	s := newBucketSite(t, 1)
	s.Create("t", []int32{1})
	s.point()
	s.Stop(1)
	keys, err := archive.List(t.Context(), s.store, archive.Points, 0)
	s.Check(err)
	sound := map[string][]byte{}
	for _, key := range keys {
		sound[string(key)], err = s.store.Get(t.Context(), string(key))
		s.Check(err)
		s.Check(s.store.Put(t.Context(), string(key), make([]byte, 100)))
	}
	s.emptyLogDirs(1)
	s.Start(1)
	s.awaitRefusals()
	s.partialPoint(1)
	s.klamm("backup fill --yes", 1, "the backup of t-0 is unknown")
	for key, data := range sound {
		s.Check(s.store.Put(t.Context(), key, data))
	}
	s.partialPoint(1)
	s.klamm("backup fill --yes", 0, "elected leaders")
	s.WantEnds("t", 3)
}

func TestAFillClosesAHoleBeforeLaterRecords(t *testing.T) {
	for segment := range 2 {
		t.Run(fmt.Sprint("segment ", segment), func(t *testing.T) {
			s := newBucketSite(t, 1, 2)
			s.writeOld("t", "--replica-assignment 1:2 --config retention.ms=-1", 10)
			s.point()
			s.s3.Inject(tests3.Refuse(http.StatusForbidden, "AccessDenied"))
			s.write("t", 0, "later")
			want := s.committedRecords("t")
			s.Stop(2, 1)
			s.s3.Inject(nil)
			s.Check(os.Remove(s.dirs(1, "t-0/*.log")[segment]))
			s.emptyLogDirs(2)
			s.Start(1, 2)
			tools := s.Ops()
			s.Await("both replicas", func() bool {
				plan, err := backup.PlanFill(t.Context(), tools, klammapi.BucketFill{Topic: "t"})
				return err == nil && len(plan) == 1 && len(plan[0].Brokers) == 2
			})
			s.klamm("backup fill --yes", 0, "elected leaders")
			s.wantRecords("t", want...)
			if p := s.point(); len(p.Kept) > 0 {
				t.Errorf("it keeps %+v", p.Kept)
			}
		})
	}
}
