package quota

import (
	"time"

	"klamm/internal/base/clock"
)

// rate sums amounts over windows (Kafka: SampledStat and Rate of the client library's metrics). Times are offsets from
// a common start. Like Kafka, it keeps one sample more than configured, so that all samples of a window are complete.
type rate struct {
	samples []sample
	current int
}

type sample struct {
	start, last time.Duration
	sum         float64
	events      int64
}

// record adds an amount, which may be negative to take one back.
func (r *rate) record(w Windows, amount float64, now time.Duration) {
	if len(r.samples) == 0 {
		r.samples = append(r.samples, sample{start: now, last: now})
	}
	s := &r.samples[r.current]
	if now-s.start >= w.Length {
		s = r.advance(w, now)
	}
	s.sum += amount
	s.events++
	s.last = now
}

func (r *rate) advance(w Windows, now time.Duration) *sample {
	r.current = (r.current + 1) % (w.Samples + 1)
	if r.current >= len(r.samples) {
		r.samples = append(r.samples, sample{})
		r.current = len(r.samples) - 1
	}
	r.samples[r.current] = sample{start: now, last: now}
	return &r.samples[r.current]
}

// total returns the sum of the samples in the window, and the start of the oldest one. It empties older samples.
func (r *rate) total(w Windows, now time.Duration) (sum float64, events int64, oldest time.Duration) {
	oldest = now
	for i := range r.samples {
		s := &r.samples[i]
		if now-s.last >= w.total() {
			*s = sample{start: now, last: now}
		}
		sum += s.sum
		events += s.events
		oldest = min(oldest, s.start)
	}
	return sum, events, oldest
}

// perSecond returns the rate over the window, and the window's length. The window has at least all complete samples but
// one, also at the beginning. Otherwise a first burst would count as a high rate (Kafka: Rate.windowSize).
func (r *rate) perSecond(w Windows, now time.Duration) (float64, time.Duration) {
	sum, _, oldest := r.total(w, now)
	elapsed := now - oldest
	if full, least := int(elapsed/w.Length), w.Samples-1; full < least {
		elapsed = clock.Add(elapsed, clock.Times(least-full, w.Length))
	}
	elapsed = max(elapsed, w.Length)
	return sum / elapsed.Seconds(), elapsed
}

// perSecondSimple returns the rate since the oldest sample, or over one window if that is longer (Kafka: SimpleRate).
func (r *rate) perSecondSimple(w Windows, now time.Duration) float64 {
	sum, _, oldest := r.total(w, now)
	return sum / max(now-oldest, w.Length).Seconds()
}

// average returns the mean of the recorded amounts, or 0 if there are none.
func (r *rate) average(w Windows, now time.Duration) float64 {
	sum, events, _ := r.total(w, now)
	if events == 0 {
		return 0
	}
	return sum / float64(events)
}
