package controller

import (
	"fmt"
	"testing"

	"klamm/internal/protocol/cluster"
)

func TestTheAssignmentOfARestoredPartition(t *testing.T) {
	type ids = []cluster.BrokerID
	open := []cluster.BrokerRack{{ID: 1, Rack: "a"}, {ID: 2, Rack: "a"}, {ID: 3, Rack: "b"}}
	for _, c := range []struct {
		name          string
		replicas, isr ids
		factor        int
		want          string // replicas, adding, removing
	}{
		{"as it was", ids{2, 1}, ids{1}, 0, "[2 1] [] []"},
		{"during a reassignment", ids{3, 1, 2}, ids{1, 2}, 2, "[1 2 3] [] [3]"},
		{"only on a retired broker", ids{4}, ids{4}, 0, "[1 4] [1] [4]"},
		{"into another rack", ids{4, 1}, ids{4, 1}, 0, "[1 3 4] [3] [4]"},
		{"during a decommission", ids{2, 1, 4}, ids{4, 1}, 2, "[1 2 4] [] [4]"},
		{"without another broker", ids{1, 3, 2, 4}, ids{1, 2, 3, 4}, 0, "[1 3 2 4] [] []"},
		{"without a state", ids{4}, nil, 0, "[1] [] []"},
	} {
		r := Restoration{Replicas: c.replicas, State: cluster.LeaderAndISR{ISR: c.isr}}
		a := r.Assignment(cluster.DeletedPartition{Replicas: c.replicas, ISR: c.isr, ReplicationFactor: c.factor}, open, ids{4})
		if got := fmt.Sprint(a.Replicas, a.Adding, a.Removing); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}
