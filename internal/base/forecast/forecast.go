// Package forecast says how large logs get, and when they fill their disk. It has no IO and no clock.
//
// Project is the model: logs with a rate and a retention, on one disk. Meter measures the rates, and Disk chooses
// among them.
package forecast

import (
	"math"
	"time"
)

// Horizon is the longest time for which a full disk is predicted.
const Horizon = 2 * 365 * 24 * time.Hour

// Keeps is the retention of a log.
type Keeps struct {
	Ms, Bytes int64 // negative for no limit
	// Compacted is set if the keys decide about the size. Only the rest of a segment then counts as growth.
	Compacted    bool
	SegmentBytes int64
	SegmentAge   time.Duration
}

// Log is a replica.
type Log struct {
	Keeps
	Size int64
	Age  time.Duration // of the last record in its oldest segment
	Rate float64       // bytes a second
}

// Projection is the future of some logs.
type Projection struct {
	// FullIn is the time until they have grown by the room; 0 if they do not within the Horizon.
	FullIn time.Duration
	Logs   []Growth
}

// Growth is the future of one log.
type Growth struct {
	// Peak is the largest size once the present records have expired; +Inf if the log grows without a limit.
	Peak float64
	// Taken is the growth until the disk is full, or 0.
	Taken float64
}

// Project returns the future of logs that go on at their rates, on a disk with room for some more bytes.
func Project(logs []Log, room int64) Projection {
	p, curves := Projection{Logs: make([]Growth, len(logs))}, make([]curve, len(logs))
	var rate, most float64
	for i, l := range logs {
		c := curveOf(l)
		curves[i], p.Logs[i].Peak = c, c.peak()
		rate, most = rate+c.rate, most+max(c.highest()-c.size, 0)
	}
	if rate == 0 || most <= float64(room) {
		return p
	}
	// Expiring records can make the sum fall and rise again, so the search goes forward. It cannot rise faster than rate.
	for t := 1.0; t <= Horizon.Seconds(); {
		left := float64(room)
		for _, c := range curves {
			left -= c.at(t) - c.size
		}
		if left < 1 {
			p.FullIn = time.Duration(t * float64(time.Second))
			for i, c := range curves {
				p.Logs[i].Taken = max(c.at(t)-c.size, 0)
			}
			break
		}
		t += max(left/rate, t/100)
	}
	return p
}

// curve is the size of a log over time, in bytes and seconds. New records stay for life. The present ones expire
// evenly between first and life. All together never exceed limit.
type curve struct{ size, rate, first, life, limit float64 }

// curveOf allows for a segment beyond the retention, because only whole ones are removed.
func curveOf(l Log) curve {
	never := math.Inf(1)
	c := curve{size: float64(l.Size), rate: l.Rate, first: never, life: never, limit: never}
	segment := min(float64(l.SegmentBytes), l.Rate*l.SegmentAge.Seconds())
	if l.Compacted {
		c.limit = c.size + segment
		return c
	}
	if l.Bytes >= 0 {
		c.limit = float64(l.Bytes) + segment
	}
	if l.Ms >= 0 {
		c.life = float64(l.Ms) / 1000
		c.first = max(c.life-max(l.Age, 0).Seconds(), 0)
		if l.Rate > 0 {
			c.life += segment / l.Rate
		}
	}
	return c
}

func (c curve) at(t float64) float64 {
	present := c.size
	if t >= c.life && !math.IsInf(c.life, 1) {
		present = 0
	} else if t > c.first {
		present *= (c.life - t) / (c.life - c.first)
	}
	return min(present+c.written(min(t, c.life)), c.limit)
}

func (c curve) written(seconds float64) float64 {
	if c.rate == 0 { // also in an endless time
		return 0
	}
	return c.rate * seconds
}

func (c curve) peak() float64 { return c.at(math.Inf(1)) }

// highest returns a size that the log never exceeds.
func (c curve) highest() float64 { return min(max(c.size+c.written(c.first), c.peak()), c.limit) }
