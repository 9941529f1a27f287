package volume

import (
	"testing"
	"time"
)

func TestAnImportIsNoSustainedRate(t *testing.T) {
	for name, until := range map[string]time.Duration{"an import": 6 * time.Minute, "a producer": trendWindow} {
		var samples trend
		var sustained bool
		for at := time.Duration(0); at <= trendWindow; at += trendStep {
			free := 1000*mib - int64(min(at, until).Seconds())*mib
			_, sustained = samples.add(time.Unix(0, 0).Add(at), free, free)
		}
		if want := until == trendWindow; sustained != want {
			t.Errorf("%s: sustained is %v", name, sustained)
		}
	}
}
