package wire

import (
	"testing"
	"time"
)

func TestQuantilesAreWithinAnEighth(t *testing.T) {
	var h Durations
	for i := 1; i <= 1000; i++ {
		h.add(time.Duration(i)*time.Millisecond, 0)
	}
	for i, got := range h.Quantiles(0.5, 0.95, 0.999) {
		want := []time.Duration{500 * time.Millisecond, 950 * time.Millisecond, 999 * time.Millisecond}[i]
		if got < want || got > want+want/7 {
			t.Errorf("quantile %d is %v, want %v to an eighth more", i, got, want)
		}
	}
	if h.Count() != 1000 || h.Sum() != 500500*time.Millisecond {
		t.Errorf("%d durations of %v", h.Count(), h.Sum())
	}
}

// Every duration is below the end of its bucket, and not below the end of the previous one.
func TestBucketsFollowEachOther(t *testing.T) {
	for d := time.Duration(1); d < 20*time.Minute; d += d/50 + 1 {
		b := bucketOf(d)
		if d > upperBound(b) || b > 0 && d < upperBound(b-1)-1024 {
			t.Fatalf("%v is in bucket %d, which ends at %v", d, b, upperBound(b))
		}
	}
}

// Quantiles cover the last minutes, not the time since the start.
func TestOldDurationsAreForgotten(t *testing.T) {
	var h Durations
	minute := int64(time.Minute)
	h.add(time.Hour/4, 0)
	h.add(time.Millisecond, minute)
	if got := h.Quantiles(1)[0]; got < time.Hour/4 {
		t.Errorf("the minute before does not count: %v", got)
	}
	h.add(time.Millisecond, 2*minute)
	if got := h.Quantiles(1)[0]; got > 2*time.Millisecond {
		t.Errorf("two minutes later %v still counts", got)
	}
	h.add(time.Second, 3*minute)
	h.add(time.Millisecond, 9*minute)
	if got := h.Quantiles(1)[0]; got > 2*time.Millisecond {
		t.Errorf("a minute long ago counts as the one before: %v", got)
	}
}

func TestTheHistogramCountsFromTheStart(t *testing.T) {
	var h Durations
	for i, d := range []time.Duration{0, time.Millisecond, time.Millisecond + 1, time.Hour} {
		h.add(d, int64(i)*int64(time.Hour))
	}
	if upTo, count := h.Histogram(); upTo != [...]int64{1, 2, 3, 3, 3, 3, 3, 3, 3} || count != 4 {
		t.Errorf("%v of %d", upTo, count)
	}
}

func TestTheQuantilesOfASumOmitAPartThatHasEnded(t *testing.T) {
	var old, a, b Durations
	old.add(time.Minute, 0)
	a.add(time.Millisecond, 5*windowNanos)
	b.add(time.Second, 6*windowNanos)
	for _, parts := range [][]*Durations{{&old, &a, &b}, {&b, &a, &old}} {
		var sum Durations
		for _, part := range parts {
			sum.Include(part)
		}
		if q := sum.Quantiles(0.5, 1); q[0] > 2*time.Millisecond || q[1] < time.Second || q[1] > 2*time.Second || sum.Count() != 3 {
			t.Errorf("the quantiles of %d durations are %v", sum.Count(), q)
		}
	}
}
