//go:build linux || darwin

package vfs

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestReservedSpaceDoesNotCountAsUsed(t *testing.T) {
	for name, c := range map[string]struct {
		blocks, free, available uint64
		want                    float64
	}{
		"without a reserve":       {blocks: 200, free: 50, available: 50, want: 75},
		"with a large reserve":    {blocks: 1000, free: 950, available: 50, want: 50},
		"only the reserve left":   {blocks: 100, free: 5, available: 0, want: 100},
		"everything is reserved":  {blocks: 100, free: 100, available: 0, want: 100},
		"a volume without a size": {want: 0},
	} {
		u := usageOf(&unix.Statfs_t{Bsize: 4096, Blocks: c.blocks, Bfree: c.free, Bavail: c.available})
		if got := u.UsedPercent(); got != c.want {
			t.Errorf("%s: %v %% used, want %v %%", name, got, c.want)
		}
	}
}
