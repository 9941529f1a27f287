package replica

import (
	"testing"
	"time"

	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
)

func TestVersionsFollowTheInterBrokerProtocol(t *testing.T) {
	for _, tc := range []struct {
		protocol string
		want     Versions
	}{
		{"3.9-IV0", Versions{17, 9, 4, 3, true, false}},
		{"3.7-IV4", Versions{16, 7, 4, 3, true, false}},
		{"3.3-IV0", Versions{13, 7, 4, 2, true, false}},
		{"2.8-IV0", Versions{12, 6, 4, 0, true, false}},
		{"2.7-IV2", Versions{12, 5, 3, 0, true, false}},
		{"2.7-IV1", Versions{12, 5, 3, 0, true, true}},
		{"2.7-IV0", Versions{11, 5, 3, 0, false, true}},
		{"2.6-IV0", Versions{11, 5, 3, 0, false, true}},
		{"0.10.0-IV0", Versions{4, 1, 0, 0, false, true}},
	} {
		if got := VersionsFor(protocol(t, tc.protocol)); got != tc.want {
			t.Errorf("%v: %+v, want %+v", tc.protocol, got, tc.want)
		}
	}
}

// currentVersions are those of the newest protocol.
var currentVersions = VersionsFor(config.Default().InterBrokerProtocol)

func protocol(t *testing.T, text string) config.ProtocolVersion {
	t.Helper()
	v, err := config.ParseProtocolVersion(text)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// settings returns the defaults for a broker with another replica.lag.time.max.ms.
func settings(id cluster.BrokerID, lag time.Duration) *config.Broker {
	c := config.Default().WithID(id)
	c.ReplicaLagTimeMax = lag
	return c
}
