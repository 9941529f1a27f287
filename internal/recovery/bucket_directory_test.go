package recovery_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"klamm/internal/klammapi"
)

func TestAnEmptyDirectoryOnlyGetsABackupIfItIsNewOrAdopted(t *testing.T) {
	s := &bucketSite{site: newSite(t)}
	awaitPoint := func() {
		now := time.Now()
		s.awaitStatus("a restore point", func(b *klammapi.Bucket) bool { return b.Point.After(now) })
	}
	var dir string
	for range 2 {
		dir = t.TempDir()
		s.Settings = map[string]string{"bucket.url": "file://" + dir, "bucket.interval.ms": "100"}
		s.Start(1)
		awaitPoint()
		s.Stop(1)
	}

	s.Check(os.RemoveAll(dir))
	s.Check(os.Mkdir(dir, 0o700))
	s.Start(1)
	s.awaitStatus("the advice", func(b *klammapi.Bucket) bool { return strings.Contains(b.Error, "mount") })
	if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		t.Fatalf("the bare mount point has %v: %v", entries, err)
	}
	s.klamm("backup adopt --yes", 0, "now writes")
	awaitPoint()
}
