package etcdmember

import (
	"errors"
	"log/slog"
	"testing"

	"go.etcd.io/etcd/server/v3/storage/wal"

	"klamm/internal/coord"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testsize"
)

func TestMain(m *testing.M) {
	// A test has members without their brokers, and mostly waits for elections.
	testcluster.Budget(1)
	wal.SegmentSizeBytes = testsize.Pick(1<<20, wal.SegmentSizeBytes) // each etcd allocates four such files
	BypassProxies()
	m.Run()
}

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

func (e *Engine) exists(t *testing.T, path string) bool {
	t.Helper()
	_, err := e.Store().Get(t.Context(), path)
	if err != nil && !errors.Is(err, coord.ErrNoNode) {
		t.Fatal(err)
	}
	return err == nil
}

func isDone(s coord.Session) bool {
	select {
	case <-s.Done():
		return true
	default:
		return false
	}
}
