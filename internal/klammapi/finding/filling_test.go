package finding

import (
	"strings"
	"testing"

	"klamm/internal/klammapi"
)

// The doctor printed "full in 2 min 19 s", and then "Nothing found".
func TestATimeUntilADiskIsFullComesWithAFinding(t *testing.T) {
	const hour, day = 3600, 86400
	for name, c := range map[string]struct {
		volume    klammapi.Volume
		use, want string
	}{
		"a burst":   {klammapi.Volume{Free: 20, FullInSeconds: 139}, "", ""},
		"far ahead": {klammapi.Volume{Free: 90, Filling: &klammapi.Filling{InSeconds: 30 * day}}, "", ""},
		"days ahead": {klammapi.Volume{Free: 90, Filling: &klammapi.Filling{InSeconds: 2 * day, Over: 3000 * hour, Firm: true}},
			"2 days at the rates of the last 3 h", "disk-will-fill warning"},
		"a new rate": {klammapi.Volume{Free: 90, Filling: &klammapi.Filling{InSeconds: 2 * day, Over: 900_000}},
			"2 days at the rates of the last 15 min", "disk-will-fill info"},
		"both measures": {klammapi.Volume{Free: 20, FullInSeconds: 50 * 60, Sustained: true,
			Filling: &klammapi.Filling{InSeconds: hour, Over: 900_000, Firm: true}},
			"1 h at the rates of the last 15 min", "disk-nearly-full warning"},
		"another program": {klammapi.Volume{Free: 20, FullInSeconds: hour, Sustained: true,
			Filling: &klammapi.Filling{InSeconds: 2 * day}}, "1 h at the recent rate", "disk-nearly-full warning"},
	} {
		c.volume.Total = 100
		_, use, _ := strings.Cut(c.volume.Use(), "full in ")
		got := ""
		for _, f := range volumeFindings(c.volume, "broker 1") {
			if got += f.Code + " " + string(f.Severity); !strings.Contains(f.What, c.volume.Use()) {
				t.Errorf("%s: the finding has other figures: %s", name, f.What)
			}
		}
		if use != c.use || got != c.want {
			t.Errorf("%s: full in %q with %q, want %q with %q", name, use, got, c.use, c.want)
		}
	}
}
