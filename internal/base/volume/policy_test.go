package volume

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"klamm/internal/base/vfs"
)

const gib = 1 << 30

var defaults = Settings{Floor: -1, TrashPercent: 100}

func disk(size, free, logs, trash int64) Facts {
	u := vfs.Usage{Total: size, Usable: free}
	return Facts{Usage: u, Reserve: reserveSize(u), Contents: Contents{logs, trash}}
}

func TestTheFloorFollowsTheSize(t *testing.T) {
	for size, want := range map[int64]int64{160 * mib: 10 * mib, gib: 32 * mib, 5000 * mib: 100 * mib, 4000 * gib: 512 * mib} {
		if got := Judge(disk(size, size, 0, 0), defaults).Floor; got != want {
			t.Errorf("%d MiB: the floor is %d, want %d", size/mib, got, want)
		}
	}
}

func TestWhichClassesHaveRoom(t *testing.T) {
	for name, c := range map[string]struct {
		free   int64
		change func(*Facts)
		first  Class // that has room
	}{
		"half empty":                  {50 * gib, nil, Copy},
		"95 % of its own records":     {5 * gib, nil, Produce},
		"95 % of other files":         {5 * gib, func(f *Facts) { f.Logs = 0 }, Copy},
		"just above the floor":        {513 * mib, nil, Produce},
		"the same, after it was full": {513 * mib, func(f *Facts) { f.WasFull = true }, Upkeep},
		"the same, without a reserve": {513 * mib, func(f *Facts) { f.Reserve = 0 }, Upkeep},
		"well above it again":         {700 * mib, func(f *Facts) { f.WasFull = true }, Produce},
		"without a free byte":         {0, nil, Upkeep},
		"with half of the reserve":    {0, func(f *Facts) { f.Reserve /= 2 }, Internal},
		"with a quarter of it":        {0, func(f *Facts) { f.Reserve /= 4 }, classes},
		"with few inodes":             {50 * gib, func(f *Facts) { f.Inodes, f.FreeInodes = 1e6, 999 }, Upkeep},
		"at a quota":                  {50 * gib, func(f *Facts) { f.Refused = true }, Upkeep},
		"of an unknown size":          {0, func(f *Facts) { f.Usage = unknown }, Copy},
	} {
		f := disk(100*gib, c.free, 100*gib-c.free, 0)
		if c.change != nil {
			c.change(&f)
		}
		v := Judge(f, defaults)
		for class := range classes {
			if has := v.Room[class] > 0; has != (class >= c.first) {
				t.Errorf("%s: class %d has room for %d bytes", name, class, v.Room[class])
			}
		}
	}
}

func TestAHigherClassNeverHasLessRoom(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 100_000 {
		size := mib + r.Int64N(1<<(20+r.IntN(25)))
		f := disk(size, r.Int64N(size)>>r.IntN(12), r.Int64N(size), r.Int64N(size))
		f.Reserve, f.WasFull = r.Int64N(f.Reserve+1), r.IntN(2) == 0
		s := Settings{Floor: r.Int64N(1<<r.IntN(63)) - 1, TrashPercent: float64(1 + r.IntN(100))}
		v := Judge(f, s)
		ordered := slices.IsSorted(v.Room[:]) && v.Room[Copy] >= 0 && v.Room[Internal] <= f.Available()
		if !ordered || v.Full != (v.Room[Produce] == 0) || v.Full && f.Trash > trifle && v.TrashExcess == 0 {
			t.Fatalf("%+v with %+v: %+v", f, s, v)
		}
	}
}

func TestTheRoomOfTheTrash(t *testing.T) {
	settings := Settings{Floor: -1, TrashPercent: 75}
	for name, c := range map[string]struct {
		facts Facts
		want  int64
	}{
		"up to the limit":    {disk(100*gib, 40*gib, 55*gib, 5*gib), 15 * gib},
		"above the limit":    {disk(100*gib, 20*gib, 75*gib, 5*gib), 0},
		"of an unknown size": {Facts{Usage: unknown}, Unlimited},
	} {
		if got := TrashRoom(c.facts, settings); got != c.want {
			t.Errorf("%s: %d bytes, want %d", name, got, c.want)
		}
	}
}

func TestTheTrashOnlyGivesWayToWritesThatWouldSoonFillTheVolume(t *testing.T) {
	for name, c := range map[string]struct {
		size, free, written, want int64
	}{
		"at 88 %":                     {gib, 125 * mib, 30 * mib, 0},
		"at 99 % of a large volume":   {1000 * gib, 10 * gib, 100 * mib, 0},
		"the same, with fast writers": {1000 * gib, 10 * gib, 10 * gib, 512 * mib},
		"after a burst":               {1000 * gib, 30 * gib, 100 * gib, 0},
		"near the floor":              {gib, 60 * mib, 0, 4 * mib},
	} {
		f := disk(c.size, c.free, c.size/2, c.size/10)
		f.Written = c.written
		if got := Judge(f, defaults).TrashExcess; got != c.want {
			t.Errorf("%s: the trash has to free %d bytes, want %d", name, got, c.want)
		}
	}
}

func TestOnlyRecentWritesCount(t *testing.T) {
	var p pace
	for second := range int64(60) {
		written := p.add(time.Unix(second, 0), min(second, 30))
		if second >= 5 && second <= 30 && (written < 5 || written > 10) || second >= 40 && written != 0 {
			t.Errorf("after %d s: %d bytes", second, written)
		}
	}
}

func TestTheTimeUntilAVolumeIsFull(t *testing.T) {
	var samples trend
	now, free := time.Unix(0, 0), int64(10_000)
	after := func(seconds, perSecond int64) (fullIn time.Duration, sustained bool) {
		for range seconds {
			now, free = now.Add(time.Second), free-perSecond
			fullIn, sustained = samples.add(now, free, free)
		}
		return fullIn, sustained
	}
	if fullIn, sustained := after(100, 2); fullIn != 4900*time.Second || sustained {
		t.Errorf("at first: %v, %v", fullIn, sustained)
	}
	if fullIn, sustained := after(1000, 1); fullIn != 8800*time.Second || !sustained {
		t.Errorf("at another rate: %v, %v", fullIn, sustained)
	}
	if fullIn, _ := after(1000, 0); fullIn != 0 || len(samples) > 200 {
		t.Errorf("without writes: %v, from %d samples", fullIn, len(samples))
	}
}
