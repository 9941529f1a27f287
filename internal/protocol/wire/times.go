package wire

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// RequestTimes holds the durations of the requests of one API key, by phase (Kafka: RequestMetrics).
type RequestTimes struct {
	Queue    Durations // from the arrival of the request until a worker takes it
	Local    Durations // until the handler returns or responds
	Remote   Durations // until other brokers, or new data, allow a response
	Ready    Durations // until the connection has sent the earlier responses and takes this one
	Response Durations // until the response is sent
	Total    Durations
}

// Durations counts durations in buckets whose width is an eighth of their lower bound. It is safe for concurrent use
// and takes no lock, so a reader may miss a duration that is being added.
type Durations struct {
	sum    atomic.Int64                           // since the start, in nanoseconds
	totals [len(HistogramBounds) + 1]atomic.Int64 // since the start, by the first bound that is not exceeded

	window atomic.Int64 // the present minute, counted from epoch
	now    [durationBuckets]atomic.Uint32
	before [durationBuckets]atomic.Uint32 // of the previous minute
}

// HistogramBounds are the upper limits of the coarse buckets, which count from the start.
var HistogramBounds = [...]time.Duration{250 * time.Microsecond, time.Millisecond, 5 * time.Millisecond, 25 * time.Millisecond,
	100 * time.Millisecond, 250 * time.Millisecond, time.Second, 5 * time.Second, 30 * time.Second}

const (
	durationBuckets = 232 // up to half an hour
	windowNanos     = int64(time.Minute)
)

// bucketOf returns the bucket of a duration. There is one for each of the first eight microseconds, and then eight for
// each doubling.
func bucketOf(d time.Duration) int {
	n := uint64(max(d, 0)) >> 10
	if n < 8 {
		return int(n)
	}
	octave := bits.Len64(n) - 4
	return min(8+octave*8+int(n>>octave)&7, durationBuckets-1)
}

// upperBound returns the upper limit of a bucket.
func upperBound(bucket int) time.Duration {
	if bucket < 8 {
		return time.Duration(bucket+1) << 10
	}
	octave, part := (bucket-8)/8, (bucket-8)%8
	return time.Duration(8+part+1) << octave << 10
}

// add counts a duration. at is the time of its end, in nanoseconds of a monotonic clock.
func (h *Durations) add(d time.Duration, at int64) {
	coarse := 0
	for coarse < len(HistogramBounds) && d > HistogramBounds[coarse] {
		coarse++
	}
	h.totals[coarse].Add(1)
	h.sum.Add(int64(d))
	if w, last := at/windowNanos, h.window.Load(); w != last && h.window.CompareAndSwap(last, w) {
		for i := range h.now {
			n := h.now[i].Swap(0)
			if w > last+1 {
				n = 0 // the previous minute had no durations
			}
			h.before[i].Store(n)
		}
	}
	h.now[bucketOf(d)].Add(1)
}

// Count returns the number of durations since the start.
func (h *Durations) Count() int64 {
	_, count := h.Histogram()
	return count
}

// Histogram returns the number of durations since the start that do not exceed each of HistogramBounds, and of all.
func (h *Durations) Histogram() (upTo [len(HistogramBounds)]int64, count int64) {
	for i := range upTo {
		count += h.totals[i].Load()
		upTo[i] = count
	}
	return upTo, count + h.totals[len(upTo)].Load()
}

// Include adds the durations of other to h, which is only read afterwards. It omits the quantiles of the one that had
// no durations in the last two minutes of the other.
func (h *Durations) Include(other *Durations) {
	mine, theirs := h.window.Load(), other.window.Load()
	outdated := h.Count() == 0 || mine < theirs-1
	if outdated {
		h.now, h.before = [durationBuckets]atomic.Uint32{}, [durationBuckets]atomic.Uint32{}
		h.window.Store(theirs)
	}
	if outdated || theirs >= mine-1 {
		for i := range h.now {
			h.now[i].Add(other.now[i].Load())
			h.before[i].Add(other.before[i].Load())
		}
	}
	h.sum.Add(other.sum.Load())
	for i := range h.totals {
		h.totals[i].Add(other.totals[i].Load())
	}
}

// Sum returns the sum of all durations since the start.
func (h *Durations) Sum() time.Duration { return time.Duration(h.sum.Load()) }

// Quantiles returns the given quantiles (0 to 1, ascending) of the durations in the last one to two minutes that had
// any.
func (h *Durations) Quantiles(qs ...float64) []time.Duration {
	var counts [durationBuckets]uint64
	total := uint64(0)
	for i := range counts {
		counts[i] = uint64(h.now[i].Load()) + uint64(h.before[i].Load())
		total += counts[i]
	}
	out := make([]time.Duration, len(qs))
	seen, next := uint64(0), 0
	for i, n := range counts {
		seen += n
		for ; n > 0 && next < len(qs) && float64(seen) >= qs[next]*float64(total); next++ {
			out[next] = upperBound(i)
		}
	}
	return out
}

// epoch is the origin of the times in this package, so that they come from the monotonic clock.
var epoch = time.Now()

// Times returns the durations of the key's requests, or nil if there was no request.
func (k *KeyStats) Times() *RequestTimes { return k.byPhase.Load() }

// noteAnswer stores the durations of a request up to its response. countSent adds them to the histograms, so that the
// client does not wait for that.
func (r *Request) noteAnswer(now time.Time) {
	total := now.Sub(r.Received)
	queued := r.busySince().Sub(r.Received)
	local := time.Duration(r.busy.nanos.Load())
	if local == 0 || local > total-queued { // the handler responded before it returned
		local = total - queued
	}
	r.answeredAt, r.queueTime, r.localTime = now, queued, local
}

// countSent records the times of a request whose response the writer has taken and now sent.
func (r *Request) countSent(taken, now time.Time) {
	if r.answeredAt.IsZero() {
		return // the connection is being closed instead
	}
	at := int64(now.Sub(epoch))
	t := orNew(&r.stats().byPhase)
	t.Queue.add(r.queueTime, at)
	t.Local.add(r.localTime, at)
	t.Remote.add(r.answeredAt.Sub(r.Received)-r.queueTime-r.localTime, at)
	t.Ready.add(taken.Sub(r.answeredAt), at)
	t.Response.add(now.Sub(taken), at)
	t.Total.add(now.Sub(r.Received), at)
}
