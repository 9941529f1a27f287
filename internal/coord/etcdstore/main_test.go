package etcdstore

import (
	"flag"
	"testing"

	"go.etcd.io/etcd/server/v3/storage/wal"

	"klamm/internal/testkit/testsize"
)

// TestMain runs more tests at once than a small machine has cores, because they mostly wait for elections.
// With many more, their starts starve each other until requests time out.
func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "12")                               // the command line overrides it
	wal.SegmentSizeBytes = testsize.Pick(1<<20, wal.SegmentSizeBytes) // each etcd allocates four such files
	BypassProxies()
	m.Run()
}
