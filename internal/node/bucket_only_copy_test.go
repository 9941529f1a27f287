package node

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"klamm/internal/protocol/klammapi"
	"klamm/internal/storage/archive"
	"klamm/internal/testkit/tests3"
)

func TestAnAdoptionNamesWhatASnapshotLacks(t *testing.T) {
	s := newBucketSite(t, 1)
	s.create("t", []int32{1})
	s.point()
	s.stop(1)
	engine, dir, saved := s.engine.Clone(), filepath.Join(s.home(1), "data"), filepath.Join(s.home(1), "saved")
	s.check(os.CopyFS(saved, os.DirFS(dir)))
	s.start(1)
	s.produce("t", 0)
	s.create("late", []int32{1})
	s.point()
	s.stop(1)
	s.check(os.RemoveAll(dir))
	s.check(os.Rename(saved, dir))
	s.engine = engine
	s.start(1)
	for range 5 {
		s.write("t", 0, "other")
	}
	s.klamm("bucket adopt --dry-run", 0, "offsets 0 to 2 of late-0\n  offsets 3 to 5 of t-0\n")
	tools := s.tools()
	s.await("the adoption", func() bool { return tools.AdoptBucket(t.Context()) == nil })
	s.klamm("bucket restore t --as u --yes", 1, "has offsets 3 to 5 of t-0")
	s.awaitFinding("records-only-in-backup", true)
	s.klamm("bucket restore late --wait --yes", 0, "Restored")
	s.wantEnds("late", 3)
}

func TestAFillDoesNotTakeAnUnknownCopyForAnEmptyOne(t *testing.T) {
	s := newBucketSite(t, 1)
	s.create("t", []int32{1})
	s.point()
	s.stop(1)
	keys, err := archive.List(t.Context(), s.store, archive.Points, 0)
	s.check(err)
	sound := map[string][]byte{}
	for _, key := range keys {
		sound[string(key)], err = s.store.Get(t.Context(), string(key))
		s.check(err)
		s.check(s.store.Put(t.Context(), string(key), make([]byte, 100)))
	}
	s.emptyLogDirs(1)
	s.start(1)
	s.awaitRefusals()
	s.partialPoint(1)
	s.klamm("bucket fill --yes", 1, "the backup of t-0 is unknown")
	for key, data := range sound {
		s.check(s.store.Put(t.Context(), key, data))
	}
	s.partialPoint(1)
	s.klamm("bucket fill --yes", 0, "elected leaders")
	s.wantEnds("t", 3)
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
			s.stop(2, 1)
			s.s3.Inject(nil)
			s.check(os.Remove(s.dirs(1, "t-0/*.log")[segment]))
			s.emptyLogDirs(2)
			s.start(1, 2)
			tools := s.tools()
			s.await("both replicas", func() bool {
				plan, err := tools.PlanFill(t.Context(), klammapi.BucketFill{Topic: "t"})
				return err == nil && len(plan) == 1 && len(plan[0].Brokers) == 2
			})
			s.klamm("bucket fill --yes", 0, "elected leaders")
			s.wantRecords("t", want...)
			if p := s.point(); len(p.Kept) > 0 {
				t.Errorf("it keeps %+v", p.Kept)
			}
		})
	}
}
