package etcdstore

import (
	"flag"
	"testing"
)

// TestMain runs more tests at once than a small machine has cores, because they mostly wait for elections.
func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "16") // the command line overrides it
	m.Run()
}
