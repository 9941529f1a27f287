package clock

import (
	"math"
	"testing"
	"time"
)

func TestSumsOfTimesSaturate(t *testing.T) {
	for _, c := range [][3]int64{{1, 2, 3}, {1, -2, -1}, {1, math.MaxInt64, math.MaxInt64}, {-2, math.MinInt64, math.MinInt64}, {math.MaxInt64, 0, math.MaxInt64}} {
		if got := Add(c[0], c[1]); got != c[2] {
			t.Errorf("%d + %d = %d, want %d", c[0], c[1], got, c[2])
		}
	}
	if Times(3, time.Second) != 3*time.Second || Times(0, time.Second) != 0 || Times(11, math.MaxInt32*time.Second) != math.MaxInt64 {
		t.Error("a product is wrong")
	}
	if s := NewSteady(); s.Wall(math.MaxInt64) < math.MaxInt64-1000 {
		t.Errorf("the latest time is %d on the wall clock", s.Wall(math.MaxInt64))
	}
}
