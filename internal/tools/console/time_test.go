package console

import (
	"testing"
	"time"

	"klamm/internal/tools/ops"
)

func TestATimeOfAPageIsTheSameMomentInAnyZone(t *testing.T) {
	broker, laptop := time.FixedZone("JST", 9*3600), time.FixedZone("EST", -5*3600)
	now := time.Date(2026, 1, 1, 2, 30, 0, 0, time.UTC).In(broker)
	for _, age := range []time.Duration{-time.Hour, -time.Second, time.Hour, 3 * time.Hour, 400 * 24 * time.Hour} {
		at := now.Add(-age)
		for _, text := range []string{when(now, at), millis(at), at.In(laptop).Format(time.DateTime + " MST")} {
			if got, err := ops.ParseTime(text, now.In(laptop)); err != nil || !got.Equal(at) {
				t.Errorf("%q is %v, %v; want %v", text, got, err, at)
			}
		}
	}
	if got, err := ops.ParseTime("14:30 XYZ", now); err == nil {
		t.Errorf("an unknown zone gives %v", got)
	}
}
