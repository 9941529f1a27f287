package bucket

import (
	"testing"
	"time"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/retention"
)

// restored is a cluster that was restored from a bucket, and has no bucket.url.
func restored(cfg *config.Broker, stored *coord.Bucket) {
	cfg.Bucket.URL, stored.Rebuild = "", &coord.Rebuild{}
}

// The Service never runs here: the first retention may come before it does.
func TestARestoredClusterKeepsExpiredRecordsFromOpenUntilItsAdoption(t *testing.T) {
	r := newRig(t, restored)
	log, hold := r.produce("t"), retention.Hold{Reason: retention.BackupNotAdopted}
	r.wantHolds(log, hold)

	r.announce(cluster.NoBroker) // its broker may still download, and would stop that after an adoption
	wantError(t, r.Adopt(t.Context()), "partition t-0 has no leader")
	r.wantHolds(log, hold)

	r.announce(1)
	r.must(r.Adopt(t.Context()))
	r.wantHolds(log)
}

func TestTheBucketOfAClusterThatStillWritesIsNotAdopted(t *testing.T) {
	r := newRig(t, nil)
	for age, want := range map[time.Duration]string{2 * r.cfg.Interval: "would lose its backup", 4 * r.cfg.Interval: ""} {
		wantError(t, r.checkAbandoned(archive.NewPointKey(1, 0, time.Now().Add(-age), true)), want)
	}
}
