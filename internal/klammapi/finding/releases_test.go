package finding

import (
	"strings"
	"testing"

	"klamm/internal/klammapi"
)

func TestMixedReleasesAreReported(t *testing.T) {
	newer := klammapi.BrokerVersion{ID: 1, Supports: 4, Release: "0.3.0", Running: true}
	for name, test := range map[string]struct {
		version int32
		other   klammapi.BrokerVersion
		want    string
	}{
		"equal":                 {4, klammapi.BrokerVersion{ID: 2, Supports: 4, Running: true}, ""},
		"held for the way back": {3, klammapi.BrokerVersion{ID: 2, Supports: 4, Running: true}, ""},
		"during an upgrade": {3, klammapi.BrokerVersion{ID: 2, Supports: 3, Running: true},
			"klamm 0.3.0 runs on broker 2"},
		"downgraded behind a version": {4, klammapi.BrokerVersion{ID: 2, Supports: 3, Running: true},
			"klamm 0.3.0 runs on broker 2"},
		"away": {3, klammapi.BrokerVersion{ID: 2, Supports: 3}, "waits for broker 2"},
	} {
		found := State{Version: klammapi.ClusterVersion{Version: test.version, Brokers: []klammapi.BrokerVersion{newer, test.other}}}.releaseFindings()
		if len(found) != min(len(test.want), 1) || len(found) == 1 && !strings.Contains(found[0].What, test.want) {
			t.Errorf("%s: %+v", name, found)
		}
		if len(found) == 1 && strings.Contains(found[0].Means, "can misread") != (test.other.Supports < test.version) {
			t.Errorf("%s: %s", name, found[0].Means)
		}
	}
}
