package finding

import (
	"testing"

	"klamm/internal/klammapi"
)

func TestEachVolumeIsJudgedAlone(t *testing.T) {
	for name, c := range map[string]struct {
		volume klammapi.Volume
		want   string
	}{
		"filled by other files": {klammapi.Volume{Free: 2}, "disk-nearly-full"},
		"without inodes":        {klammapi.Volume{Free: 90, Inodes: 100, FreeInodes: 5}, "disk-nearly-full"},
		"it keeps filling":      {klammapi.Volume{Free: 40, FullInSeconds: 3600, Sustained: true}, "disk-nearly-full"},
		"a burst":               {klammapi.Volume{Free: 40, FullInSeconds: 60}, ""},
		"at its floor":          {klammapi.Volume{Free: 40, State: klammapi.VolumeFull}, "disk-full"},
		"it has just hung":      {klammapi.Volume{Free: 90, State: klammapi.VolumeUnsteady}, "disk-hangs"},
	} {
		c.volume.Total = 100
		b := klammapi.Broker{Bytes: 1, Free: 5000, Total: 5100, Volumes: []klammapi.Volume{{Total: 5000, Free: 5000}, c.volume}}
		got := ""
		for _, f := range (State{Brokers: []klammapi.Broker{b}}).diskFindings() {
			got += f.Code
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
