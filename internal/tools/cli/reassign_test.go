package cli

import (
	"testing"
	"time"

	"klamm/internal/klammapi"
)

// Each repetition of --watch knows the earlier progress.
func TestMovesShowTheirDuration(t *testing.T) {
	start := time.Date(2026, 12, 17, 14, 0, 0, 0, time.UTC)
	p := &pace{}
	for _, c := range []struct {
		after      time.Duration
		partitions int
		left       klammapi.Bytes
		want       string
	}{
		{0, 4, 100e9, "4 partitions moving  ────────────────────  100 GB left"},
		{10 * time.Minute, 3, 75e9, "1 of 4 partitions moved  ━━━━━───────────────  75 GB left, 30 min"},
		{40 * time.Minute, 1, 0, "3 of 4 partitions moved  ━━━━━━━━━━━━━━━━━━━━  0 B left"},
	} {
		if got := p.line(c.partitions, c.left, 100e9, start.Add(c.after)); got != c.want {
			t.Errorf("after %v: %q, want %q", c.after, got, c.want)
		}
	}
}

func TestAPlanEstimatesItsDuration(t *testing.T) {
	if got := estimate(3.2e12); got != " Takes about 9 h at 100 MB/s." {
		t.Errorf("3.2 TB: %q", got)
	}
	if got := estimate(1000); got != "" {
		t.Errorf("1 kB: %q", got)
	}
}
