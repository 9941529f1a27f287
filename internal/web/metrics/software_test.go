package metrics

import (
	"maps"
	"strconv"
	"testing"
	"time"

	"klamm/internal/protocol/wire"
)

func TestClientsCannotCreateSeriesWithoutBound(t *testing.T) {
	names, now := &softwareNames{seen: map[wire.Software]time.Time{}}, time.Now()
	common, other := wire.Software{Name: "common"}, wire.Software{Name: otherSoftware, Version: otherSoftware}
	counts := map[wire.Software]int{common: 7}
	for i := range 500 {
		counts[wire.Software{Name: strconv.Itoa(i)}] = 1
	}
	if got := names.bound(counts, now); len(got) != softwareInMetrics+1 || got[common] != 7 || got[other] != 401 {
		t.Errorf("%d series, %d connections of the common software, %d of other", len(got), got[common], got[other])
	}
	later := map[wire.Software]int{common: 7, {Name: "new"}: 9}
	if got := names.bound(later, now.Add(time.Minute)); !maps.Equal(got, map[wire.Software]int{common: 7, other: 9}) {
		t.Errorf("after a minute: %v", got)
	}
	if got := names.bound(later, now.Add(2*time.Hour)); !maps.Equal(got, later) {
		t.Errorf("after two hours: %v", got)
	}
}
