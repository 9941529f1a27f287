package etcdstore

import (
	"testing"

	"go.etcd.io/etcd/server/v3/storage/wal"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testsize"
)

func TestMain(m *testing.M) {
	testcluster.Budget(2)
	wal.SegmentSizeBytes = testsize.Pick(1<<20, wal.SegmentSizeBytes) // each etcd allocates four such files
	BypassProxies()
	m.Run()
}
