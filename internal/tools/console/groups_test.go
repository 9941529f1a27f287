package console

import (
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

func TestAGroupShowsHowItsUnreadRecordsAreSpread(t *testing.T) {
	for want, behind := range map[string][]klammapi.Count{
		"": {1, 0, 2}, "partition 1 of orders has most of the lag": {100, 900, 50}, "spread evenly: no hot partition": {300, 310, 290, 280},
		"some partitions have more than others": {400, 10, 20, 390, 30, 10},
	} {
		g := &ops.GroupReport{}
		for i, n := range behind {
			g.Offsets = append(g.Offsets, ops.GroupOffset{Topic: "orders", Partition: int32(i), Behind: n})
			g.Behind += n
		}
		if got := spread(g); got != want {
			t.Errorf("%v: got %q, want %q", behind, got, want)
		}
	}
}
