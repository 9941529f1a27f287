package recovery_test

import (
	"net/http"
	"strings"
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/storage/archive"
	"klamm/internal/testkit/tests3"
)

// refuseReadsOf makes the bucket refuse to read the objects with a text in their keys.
func (s *bucketSite) refuseReadsOf(text, code string) {
	s.s3.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, text) {
			tests3.Refuse(http.StatusForbidden, code)(w, r, server)
		} else {
			server.ServeHTTP(w, r)
		}
	})
}

func TestABackupThatCannotBeReadIsNotHealthy(t *testing.T) {
	s := newBucketSite(t, 1)
	s.Create("t", []int32{1})
	object := string(s.point().Topics["t"].Partitions[0].Extents[0].Object)
	s.Stop(1) // a new controller checks at once
	s.refuseReadsOf(archive.Tails, "AccessDenied")
	s.Start(1)
	s.AwaitFinding("backup-unchecked", true)
	s.klamm("backup status", 1, "AccessDenied")

	s.refuseReadsOf(object, "InvalidObjectState")
	s.awaitStatus("the repair", func(b *klammapi.Bucket) bool { return b.Damaged == 1 && b.DamagedInNewest == 0 })
	s.AwaitFinding("backup-damaged", true)
	s.klamm("backup status", 1, object)
	s.First().AwaitPage(t, "/metrics", "klamm_bucket_damaged_objects 1")
	s.klamm("backup restore t --as back --wait --yes", 0, "Restored")
	s.klamm("backup prune --yes", 0, "Removed all")
	s.klamm("backup status", 0, "found no damage")
}

func TestABackupOnTheDiskOfTheLogsIsAWarning(t *testing.T) {
	s := &bucketSite{site: newSite(t)}
	s.Settings = map[string]string{"bucket.url": "file://" + t.TempDir(), "bucket.interval.ms": "100"}
	s.Start(1)
	s.AwaitFinding("backup-on-log-disk", true)
	s.klamm("backup status", 0, "shares a disk")
}
