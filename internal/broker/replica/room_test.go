package replica

import (
	"slices"
	"testing"

	"klamm/internal/protocol/cluster"
)

func TestFullReplicasOnlyLeaveTheISRIfEnoughRemain(t *testing.T) {
	type ids = []cluster.BrokerID
	for _, c := range []struct {
		isr, full ids
		minISR    int
		takes     bool
		next      ids
	}{
		{ids{1, 2, 3}, nil, 2, true, nil},
		{ids{1}, ids{2}, 2, true, nil},
		{ids{1, 2, 3}, ids{3}, 2, true, ids{1, 2}},
		{ids{1, 2, 3}, ids{1}, 2, false, ids{2, 3}},
		{ids{1, 2, 3}, ids{2, 3}, 2, false, nil},
		{ids{1, 2, 3}, ids{1, 2}, 2, false, nil},
		{ids{1, 2, 3}, ids{1, 2}, 1, false, ids{3, 1}},
		{ids{1, 2, 3}, ids{1, 2, 3}, 1, false, nil},
		{ids{1}, ids{1}, 1, false, nil},
	} {
		takes, next := fullReplicas{leader: 1, isr: c.isr, full: c.full, minISR: c.minISR}.decide()
		if takes != c.takes || !slices.Equal(next, c.next) {
			t.Errorf("%+v: takes records %v, with the next ISR %v", c, takes, next)
		}
	}
}
