package timeline

import (
	"slices"
	"testing"
	"time"

	"klamm/internal/tools/ops"
)

func TestATimelineHasRoundIntervals(t *testing.T) {
	now := time.Date(2026, 12, 17, 14, 4, 21, 0, time.UTC)
	for _, c := range []struct {
		age  time.Duration
		step time.Duration
		from string
		bars int
	}{
		{10 * time.Second, time.Minute, "2026-12-17 14:04", 1},
		{30 * time.Minute, time.Minute, "2026-12-17 13:34", 31},
		{40 * time.Hour, time.Hour, "2026-12-15 22:00", 41},
		{7 * 24 * time.Hour, 3 * time.Hour, "2026-12-10 12:00", 57},
		{20 * 365 * 24 * time.Hour, 30 * 24 * time.Hour, "", 72},
	} {
		got := emptyTimeline(now.Add(-c.age), now)
		if got.Step != c.step || len(got.Records) != c.bars || c.from != "" && got.From.Format("2006-01-02 15:04") != c.from {
			t.Errorf("%v: %d intervals of %v from %v, want %+v", c.age, len(got.Records), got.Step, got.From, c)
		}
	}
}

// Deleted records do not count, and the last interval ends at the end of the log.
func TestATimelineCountsTheRecordsThatExist(t *testing.T) {
	got := &Counts{Records: make([]int64, 3)}
	parts := []ops.Partition{{Partition: 0, First: 5, Next: 100}, {Partition: 1, First: 0, Next: 7}}
	got.fill(rangesBetween(parts, []map[int32]int64{{0: 0, 1: 0}, {0: 20, 1: 7}, {0: 60, 1: 7}}), nil)
	if want := "up to 102 records"; got.All.String() != want { // no broker has counted them
		t.Errorf("got %v, want %s", got.All, want)
	}
	if want := []int64{15 + 7, 40, 40}; !slices.Equal(got.Records, want) {
		t.Errorf("got %v, want %v", got.Records, want)
	}
}
