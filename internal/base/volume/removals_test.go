package volume

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/vfs"
)

// lateDisk is 86 % full, and has a large trash. Only the test changes its free space.
func lateDisk() (*Volume, *vfs.Usage) {
	u := &vfs.Usage{Total: 10 * gib, Usable: 10 * gib * 14 / 100, FreesLate: true}
	v := New("/data", func() (vfs.Usage, error) { return *u, nil }, func() Settings { return Settings{Floor: -1, TrashPercent: 85} })
	v.SetContents(Contents{Trash: 5 * gib})
	v.Refresh()
	return v, u
}

func remove(v *Volume, bytes int64, result error) {
	_ = v.Remove(func() int64 { return bytes }, func() error { return result })
}

func TestPendingSpaceSparesRecordsButAdmitsNone(t *testing.T) {
	v, u := lateDisk()
	u.Usable = mib
	remove(v, 2*gib, syscall.EIO)
	if s := v.Refresh(); s.Pending != 0 || !s.Short {
		t.Errorf("after a failed removal: %+v", s)
	}
	remove(v, 2*gib, nil)
	if s := v.Refresh(); s.TrashExcess != 0 || s.Shortfall != 0 || s.Short || !s.Full || v.HasRoom(Produce) {
		t.Errorf("before the space shows: %+v", s)
	}
	u.Usable += 2 * gib
	if s := v.Refresh(); s.Pending != 0 || s.Full {
		t.Errorf("afterwards: %+v", s)
	}
}

func TestOnlyAPurgeThatFreesNothingStopsTheNext(t *testing.T) {
	for name, c := range map[string]struct {
		isPurge, stops bool
		freed, written int
	}{
		"under a snapshot":              {true, true, 0, 0},
		"under a snapshot, with writes": {true, true, 0, 300 * mib},
		"compressed":                    {true, false, 20 * mib, 0},
		"hidden by writes":              {true, false, 200 * mib, 300 * mib},
		"expired segments":              {false, false, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			v, u := lateDisk()
			remove(v, 200*mib, nil)
			if c.isPurge {
				v.NotePurge()
			}
			v.Admit(Produce, c.written)
			u.Usable += int64(c.freed - c.written)
			time.Sleep(showsLate) // simulated time
			if s := v.Refresh(); s.Pending != 0 || s.Shortfall == 0 || (s.TrashExcess == 0) != c.stops {
				t.Errorf("%s: %+v", name, s)
			}
			u.Usable += 60 * mib
			if s := v.Refresh(); s.TrashExcess == 0 {
				t.Errorf("%s, after some space has returned: %+v", name, s)
			}
		})
	}
}

func TestNoFreeInodeIsOnlyBelievedIfThereWereSome(t *testing.T) {
	v, u := lateDisk()
	for i, free := range []int64{0, 500_000, 0} {
		u.Inodes, u.FreeInodes = 1_000_000, free
		if s := v.Refresh(); s.Full != (i == 2) {
			t.Errorf("reading %d: %+v", i, s)
		}
	}
}
