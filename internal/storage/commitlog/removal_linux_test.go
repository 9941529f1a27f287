package commitlog

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/base/volume"
)

// slowRemovals takes a millisecond of simulated time for each MiB.
type slowRemovals struct{ vfs.Guard }

func (slowRemovals) Remove(size func() int64, remove func() error) error {
	time.Sleep(time.Duration(size()>>20) * time.Millisecond)
	return remove()
}

func TestARemovalOnlyPausesForClientsAndWhileThereIsSpace(t *testing.T) {
	const mebibytes = 100
	for name, tc := range map[string]struct{ idle, otherIsFull, behind, pauses bool }{
		"clients write":        {pauses: true},
		"nobody writes":        {idle: true},
		"another disk is full": {otherIsFull: true},
		"retention is behind":  {behind: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "segment")
			dir, err := vfs.OpenOS(filepath.Dir(path))
			if err := errors.Join(err, os.WriteFile(path, nil, vfs.FilePerm), os.Truncate(path, mebibytes<<20)); err != nil {
				t.Fatal(err)
			}
			defer dir.Close()
			dir.SetGuard(slowRemovals{})
			full := volume.New("/full", func() (vfs.Usage, error) { return vfs.Usage{Total: 1 << 30}, nil }, nil)
			if tc.otherIsFull {
				full.Refresh()
			}
			d := &logDir{m: &Manager{dirs: []*logDir{{volume: full}}}, fs: dir, volume: volume.New("/data", nil, nil)}
			d.marksMoved.Store(!tc.idle)
			began := time.Now()
			err = (&pacer{ctx: t.Context(), isBehind: tc.behind}).remove(d, "segment")
			if took := time.Since(began); err != nil || (took > mebibytes*time.Millisecond) != tc.pauses {
				t.Errorf("%s: it takes %v; error: %v", name, took, err)
			}
		})
	}
}
