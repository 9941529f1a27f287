package recovery_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// The command rm -r DIR/* leaves the files whose names begin with a dot. With these the replicas counted as complete.
func TestALogDirThatLostAllButItsHiddenFilesCostsNoRecords(t *testing.T) {
	t.Parallel()
	s := newStores(t, 3)
	s.create("t", 1, 2, 3)
	two := "2"
	if _, err := kadm.NewClient(s.client()).AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "min.insync.replicas", Value: &two}}, "t"); err != nil {
		t.Fatal(err)
	}
	s.produce("t", 10)
	s.stop()
	names, _ := filepath.Glob(filepath.Join(s.dir, "broker-1", "[^.]*"))
	for _, name := range names {
		if err := os.RemoveAll(name); err != nil {
			t.Fatal(err)
		}
	}
	s.start()
	if end := s.end("t"); end != 10 {
		t.Errorf("the partition ends at %d, want 10", end)
	}
}
