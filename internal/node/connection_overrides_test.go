package node

import (
	"log/slog"
	"testing"

	"klamm/internal/protocol/wire"
)

func TestConnectionLimitsApplyToNamesAndToJavasSpellingOfAddresses(t *testing.T) {
	set := wire.Limits{MaxConnectionsPerIPOverrides: map[string]int{"localhost": 3, "0:0:0:0:0:0:0:1": 5, "FD00::07": 0}}
	got := withResolvedOverrides(set, slog.New(slog.DiscardHandler)).MaxConnectionsPerIPOverrides
	for address, want := range map[string]int{"127.0.0.1": 3, "::1": 5, "fd00::7": 0} {
		if limit, ok := got[address]; !ok || limit != want {
			t.Errorf("the limits are %v, want %d for %s", got, want, address)
		}
	}
}
