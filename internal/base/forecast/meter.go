package forecast

import (
	"iter"
	"slices"
	"time"
)

// A rate only counts as far as it was kept in each of three periods in a row. So an import that has ended is no rate,
// and a nightly one is.
const periods = 3

// span is a length of periods.
type span struct {
	period time.Duration
	// reach is the time for which a rate that has lasted so long is relied on.
	reach time.Duration
}

// SampleEvery is the interval at which a Meter needs samples.
const SampleEvery = 10 * time.Second

const day = 24 * time.Hour

var spans = [...]span{{SampleEvery, 15 * time.Minute}, {5 * time.Minute, 6 * time.Hour}, {time.Hour, 3 * day}, {day, 14 * day}}

// Written has the rates of a log in the last periods of each span, in bytes a second.
type Written [len(spans)][periods]float32

// Meter measures how fast logs are written. It keeps about 150 bytes for each log that has been. The zero value is
// ready. It is not safe for concurrent use.
type Meter[Key comparable] struct {
	began  [len(spans)]time.Time // the running periods
	ended  [len(spans)]int       // the number of periods
	counts map[Key]*count
}

type count struct {
	before  [len(spans)]int64 // the total at the start of the running periods
	written Written
}

// Sample takes the bytes that each log has got since it was opened. It forgets all other logs.
func (m *Meter[Key]) Sample(now time.Time, totals iter.Seq2[Key, int64]) {
	var seconds [len(spans)]float64 // of the periods that end
	isFirst := m.counts == nil
	for i, s := range spans {
		if passed := now.Sub(m.began[i]); isFirst {
			m.began[i] = now
		} else if passed >= s.period-SampleEvery/2 {
			seconds[i], m.began[i] = passed.Seconds(), now
			m.ended[i]++
		}
	}
	counts := make(map[Key]*count, len(m.counts))
	for key, total := range totals {
		if total == 0 {
			continue
		}
		c := m.counts[key]
		if c == nil {
			c = new(count)
		}
		for i := range spans {
			if seconds[i] > 0 {
				copy(c.written[i][:], c.written[i][1:])
				c.written[i][periods-1] = float32(float64(total-c.before[i]) / seconds[i])
			}
			if seconds[i] > 0 || isFirst {
				c.before[i] = total
			}
		}
		counts[key] = c
	}
	m.counts = counts
}

// Written returns the rates of a log.
func (m *Meter[Key]) Written(key Key) Written {
	if c := m.counts[key]; c != nil {
		return c.written
	}
	return Written{}
}

// Measured returns the longest time over which rates are known, or 0.
func (m *Meter[Key]) Measured() time.Duration {
	for i, s := range slices.Backward(spans[:]) {
		if m.ended[i] >= periods {
			return periods * s.period
		}
	}
	return 0
}
