package clock

import (
	"math"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// Tolerance is the largest difference between two clocks that agree.
	Tolerance = settledSlack
	// Unknown is how far a clock may be ahead that was never compared.
	Unknown = time.Duration(math.MaxInt64)
)

// Reading is what the clock of a machine has shown. It runs on with this process's monotonic clock, so it stays valid
// while that machine is away, and when the wall clock here is set.
type Reading struct {
	At   int64 // by Millis
	Wall int64 // in milliseconds since 1970
	// Jump is the last large step of the wall clock, for a day or until it is taken back or confirmed.
	Jump time.Duration
}

// Ahead returns how far the wall clock is ahead of that of another reading.
func (r Reading) Ahead(of Reading) time.Duration {
	limit := Unknown.Milliseconds()
	return time.Duration(min(max((r.Wall-r.At)-(of.Wall-of.At), -limit), limit)) * time.Millisecond
}

// Local describes the wall clock of this machine. The zero value is the system's, which is taken to be right.
type Local struct {
	Wall  func() int64  // in milliseconds since 1970; nil for the system's
	Doubt time.Duration // how far it may be ahead of the other machines
}

func (l Local) wallAt(now time.Time) int64 {
	if l.Wall == nil {
		return now.UnixMilli()
	}
	return l.Wall()
}

// Compared is the clock of a machine whose deletions also take effect on others. It is safe for concurrent use.
type Compared struct {
	own    *Settled
	others atomic.Pointer[others]
}

// others has the clocks of the other machines, as differences to Millis. It is immutable.
type others struct {
	walls  []int64 // sorted
	steady []int64 // those that have not jumped
	doubt  time.Duration
}

// NewCompared returns a clock that knows no others yet. NewSettled explains last and onStep.
func NewCompared(local Local, last time.Time, onStep func(step time.Duration)) *Compared {
	c := &Compared{own: newSettled(local, last, onStep)}
	c.Compare(nil, local.Doubt)
	return c
}

// Compare replaces the readings of the other machines. doubt is how far this clock may be ahead of further ones.
func (c *Compared) Compare(readings []Reading, doubt time.Duration) {
	o := &others{doubt: doubt}
	for _, r := range readings {
		o.walls = append(o.walls, r.Wall-r.At)
		if r.Jump == 0 {
			o.steady = append(o.steady, r.Wall-r.At)
		}
	}
	slices.Sort(o.walls)
	c.others.Store(o)
}

// Read returns this machine's own clock.
func (c *Compared) Read() Reading {
	r, _ := c.read()
	return r
}

// read also returns the time of Settled. A jump to the time of a clock that has not jumped was a correction, and
// counts at once.
func (c *Compared) read() (r Reading, settled int64) {
	now := time.Now()
	r = Reading{At: Millis(), Wall: c.own.local.wallAt(now)}
	settled, r.Jump = c.own.at(now, r.Wall), c.own.lastJump()
	confirms := func(wall int64) bool { return agree(r.Wall, r.At+wall) }
	if r.Jump != 0 && slices.ContainsFunc(c.others.Load().steady, confirms) {
		c.own.accept(now, r.Wall)
		settled, r.Jump = r.Wall, 0
	}
	return r, settled
}

func agree(a, b int64) bool { return max(a-b, b-a) <= Tolerance.Milliseconds() }

// Millis returns the time for deletions by age: that of Settled, but no later than any other machine shows.
func (c *Compared) Millis() int64 {
	o := c.others.Load()
	r, settled := c.read()
	ms := min(settled, r.Wall-o.doubt.Milliseconds())
	if len(o.walls) > 0 {
		ms = min(ms, r.At+o.walls[0]+roundingMs)
	}
	return max(ms, 0)
}

// roundingMs is what a Reading can lose because it has whole milliseconds.
const roundingMs = 2

// Stamp returns the time to store with something that expires, in milliseconds since 1970. It is that of the wall
// clock, unless most machines are ahead of that or behind it. Otherwise a clock that is behind would store times that
// have expired as soon as it is corrected. Stamp takes no lock.
func (c *Compared) Stamp() int64 {
	wall, walls := c.own.local.wallAt(time.Now()), c.others.Load().walls
	most := (len(walls)+1)/2 + 1
	if most > len(walls) {
		return wall
	}
	now := Millis()
	if median := min(max(wall, now+walls[len(walls)-most]), now+walls[most-1]); !agree(wall, median) {
		return median
	}
	return wall
}

// Now returns Stamp as a time.
func (c *Compared) Now() time.Time { return time.UnixMilli(c.Stamp()) }
