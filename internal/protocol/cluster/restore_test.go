package cluster

import (
	"reflect"
	"testing"
)

func TestARestoredPartitionIsLedByAMemberOfItsISRThatHasTheRecords(t *testing.T) {
	has := func(hw int64) HeldReplica {
		return HeldReplica{Live: true, Known: true, HasRecords: true, HighWatermark: hw}
	}
	none, silent, away := HeldReplica{Live: true, Known: true}, HeldReplica{Live: true}, HeldReplica{}
	p := DeletedPartition{Replicas: []BrokerID{1, 2, 3, 4}, Leader: 2, LeaderEpoch: 7, ISR: []BrokerID{1, 2, 3}}
	state := func(leader BrokerID, isr ...BrokerID) Restored {
		return Restored{State: LeaderAndISR{Leader: leader, LeaderEpoch: 8, ISR: isr}}
	}
	for name, c := range map[string]struct {
		held [4]HeldReplica
		want Restored
	}{
		"the last leader leads":                        {[4]HeldReplica{has(9), has(5), has(9), has(9)}, state(2, 1, 2, 3)},
		"the last leader has no records":               {[4]HeldReplica{has(5), none, has(9), has(99)}, state(3, 1, 3)},
		"the last leader is away":                      {[4]HeldReplica{has(9), away, silent, has(99)}, state(1, 1)},
		"nobody ever wrote":                            {[4]HeldReplica{none, none, none, none}, state(1, 1, 2, 3)},
		"only a broker that is away may have records":  {[4]HeldReplica{none, away, none, has(9)}, Restored{Away: []BrokerID{2}}},
		"a broker that is away has reported none":      {[4]HeldReplica{none, {Known: true}, none, none}, state(1, 1, 3)},
		"a broker that is away has reported records":   {[4]HeldReplica{none, {Known: true, HasRecords: true}, none, none}, Restored{Away: []BrokerID{2}}},
		"all are away and have reported none":          {[4]HeldReplica{{Known: true}, {Known: true}, {Known: true}, none}, Restored{Away: []BrokerID{1, 2, 3}}},
		"a broker has still to say what it has":        {[4]HeldReplica{none, silent, away, has(9)}, Restored{Silent: []BrokerID{2}, Away: []BrokerID{3}}},
		"a replica outside of the ISR does not matter": {[4]HeldReplica{none, none, none, has(9)}, state(1, 1, 2, 3)},
	} {
		if got := p.RestoredState(func(id BrokerID) HeldReplica { return c.held[id-1] }); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
	if got := (DeletedPartition{Replicas: []BrokerID{1}}).RestoredState(nil); !reflect.DeepEqual(got, Restored{}) {
		t.Errorf("a partition without a state: %+v", got)
	}
}
