package ops

import (
	"testing"

	"klamm/internal/klammapi"
)

func TestDeliveriesComeFromTheNewestLeaderOrAreUnknown(t *testing.T) {
	g := &GroupReport{Offsets: []GroupOffset{{Topic: "t"}, {Topic: "t", Partition: 1}}}
	newest := klammapi.Deliveries{InFlight: 3, Redelivered: 2, Archived: 1}
	g.setDeliveries([]klammapi.PartitionDeliveries{
		{Topic: "t", LeaderEpoch: 5, Deliveries: newest},
		{Topic: "t", LeaderEpoch: 4},
	})
	unknown := klammapi.Deliveries{InFlight: -1, Redelivered: -1, Archived: -1}
	if *g.Offsets[0].Deliveries != newest || *g.Offsets[1].Deliveries != unknown || *g.Deliveries != unknown {
		t.Errorf("partitions %v and %v, total %v", g.Offsets[0].Deliveries, g.Offsets[1].Deliveries, g.Deliveries)
	}
}
