package controller

import (
	"fmt"
	"testing"

	"klamm/internal/protocol/cluster"
)

func TestTheLogsInTheTrashElectTheLeaderOfARestoredPartition(t *testing.T) {
	type held = cluster.HeldReplica
	log := func(end int64, missing cluster.MissingRecords) held {
		h := held{Live: true, HighWatermark: end, Log: &cluster.ReplicaLog{Missing: missing, Epoch: 7, End: end}}
		if end == 0 {
			h.Log.Epoch = cluster.NoLeaderEpoch
		}
		return h
	}
	has := func(end int64) held { return log(end, cluster.NothingMissing) }
	down := func(h held) held { h.Live = false; return h }
	forgotten := func(h held) held { h.Live, h.Forgotten = false, true; return h }
	none, lost, silent, away := has(0), log(0, cluster.AllMissing), held{Live: true}, held{}
	later := held{Live: true, Log: &cluster.ReplicaLog{Epoch: 9, End: 12}}
	for name, c := range map[string]struct {
		held     [3]held // 1 and 2 are in the ISR, and 2 was the leader
		restored bool
		minISR   int
		want     string
	}{
		"the last leader leads":                      {held: [3]held{has(9), has(9), has(5)}, want: "[1 2 3] 2 [2 1] 1007"},
		"the last leader is away":                    {held: [3]held{has(9), away, silent}, want: "[1 2 3] 1 [1] 1007"},
		"the last leader has lost its records":       {held: [3]held{has(9), lost, has(5)}, want: "[1 2 3] 1 [1] 1007"},
		"it does not know that":                      {held: [3]held{has(9), none, has(5)}, want: "[1 2 3] 1 [1] 1007"},
		"nobody ever wrote":                          {held: [3]held{none, none, away}, want: "[1 2 3] 2 [2 1] 1007"},
		"only a replica outside the ISR has records": {held: [3]held{lost, none, has(5)}, want: "[1 2 3] 3 [3] 1007 incomplete"},
		"that replica is away":                       {held: [3]held{lost, lost, away}, want: "silent [] away [3]"},
		"it has reported before it went away":        {held: [3]held{none, none, down(has(5))}, want: "silent [] away [3]"},
		"it has not reported yet":                    {held: [3]held{lost, lost, silent}, want: "silent [3] away []"},
		"it was forgotten":                           {held: [3]held{lost, lost, forgotten(away)}, want: "[1 2 4] 2 [2] 1007 recovering incomplete"},
		"a member that is away may have records":     {held: [3]held{lost, away, has(5)}, want: "silent [] away [2]"},
		"both members were forgotten":                {held: [3]held{forgotten(has(9)), forgotten(away), has(5)}, want: "[3 4] 3 [3] 1007 incomplete"},
		"a forgotten member had no more":             {held: [3]held{forgotten(has(9)), forgotten(away), has(9)}, want: "[3 4] 3 [3] 1007"},
		"absent members have reported none":          {held: [3]held{down(none), down(none), none}, want: "[1 2 3] 3 [3] 1007 recovering"},
		"all are away":                               {held: [3]held{down(none), down(none), down(none)}, want: "silent [] away [2 1]"},
		"a power cut has shortened the members":      {held: [3]held{log(4, cluster.EndMissing), log(3, cluster.EndMissing), has(5)}, want: "[1 2 3] 3 [3] 1007 incomplete"},
		"one has the end that it had reported":       {held: [3]held{log(9, cluster.EndUnproven), log(9, cluster.EndMissing), has(5)}, want: "[1 2 3] 1 [1] 1007"},
		"the store was put back":                     {held: [3]held{has(9), lost, later}, restored: true, want: "[1 2 3] 3 [3] 1009"},
		"equal logs stay in the ISR":                 {held: [3]held{has(9), has(9), has(9)}, restored: true, want: "[1 2 3] 2 [2 1] 1007"},
		"so do empty ones":                           {held: [3]held{none, none, none}, restored: true, want: "[1 2 3] 2 [2 1] 1007"},
		"a shorter one does not":                     {held: [3]held{has(8), has(9), none}, restored: true, want: "[1 2 3] 2 [2] 1007"},
		"nor one of an earlier epoch":                {held: [3]held{has(12), later, none}, restored: true, want: "[1 2 3] 2 [2] 1009"},
		"nor one in doubt":                           {held: [3]held{has(9), log(9, cluster.EndMissing), none}, restored: true, want: "[1 2 3] 1 [1] 1007"},
		"reports in a backup prove nothing":          {held: [3]held{has(9), has(9), down(none)}, restored: true, want: "silent [] away [3]"},
		"two of three have every record":             {held: [3]held{has(9), away, later}, restored: true, minISR: 2, want: "[1 2 3] 3 [3] 1009"},
	} {
		p := cluster.DeletedPartition{Replicas: []cluster.BrokerID{1, 2, 3}, Leader: 2, LeaderEpoch: 7, ISR: []cluster.BrokerID{1, 2}, Restored: c.restored}
		r := RestorePartition(p, func(id cluster.BrokerID) held { return c.held[id-1] }, c.minISR, []cluster.BrokerID{4})
		got := fmt.Sprint(r.Replicas, r.State.Leader, r.State.ISR, r.State.LeaderEpoch)
		if r.State.Recovery == cluster.Recovering {
			got += " recovering"
		}
		if r.Incomplete {
			got += " incomplete"
		}
		if len(r.Silent)+len(r.Away) > 0 {
			got = fmt.Sprint("silent ", r.Silent, " away ", r.Away)
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
