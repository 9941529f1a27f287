package klammapi

import (
	"strings"
	"testing"
)

func TestWhichPartitionsDependOnOneRack(t *testing.T) {
	for _, c := range []struct {
		name, racks              string // the first brokers have the replicas; ! marks a retired one
		replicas, inSync, minISR int
		misplaced, unavoidable   int
	}{
		{"no racks", ",,", 3, 3, 2, 0, 0},
		{"one rack", "a,a,a", 3, 3, 2, 0, 0},
		{"spread", "a,b,c", 3, 3, 2, 0, 0},
		{"one replica", "a,b,c", 1, 1, 1, 0, 0},
		{"no spare replica", "a,b,c", 3, 3, 3, 0, 0},
		{"all in one rack", "a,a,b", 2, 2, 2, 1, 0},
		{"one left is too few", "a,a,b,c", 3, 3, 2, 1, 0},
		{"one left is enough", "a,a,b,c", 3, 3, 1, 0, 0},
		{"two racks", "a,a,b,b", 3, 3, 2, 0, 1},
		{"a reassignment in two racks", "a,a,b,a,b", 4, 3, 2, 0, 0},
		{"the third rack is retired", "a,a,b,c!", 3, 3, 2, 0, 1},
		{"the first broker has got its rack", ",,,a", 3, 3, 2, 0, 0},
		{"the last broker lacks its rack", "a,a,", 2, 2, 1, 1, 0},
	} {
		var racks Racks
		for id, rack := range strings.Split(c.racks, ",") {
			rack, isRetired := strings.CutSuffix(rack, "!")
			racks.AddBroker(int32(id), rack, isRetired)
		}
		racks.AddPartition("t", []int32{0, 1, 2, 3}[:c.replicas], c.inSync, c.minISR)
		if got := racks.Risks; got.Misplaced["t"] != c.misplaced || got.Unavoidable["t"] != c.unavoidable {
			t.Errorf("%s: %+v", c.name, got)
		}
	}
}
