package trash

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

func TestRecordsAreLostOnlyIfTheirLogDirIsOnline(t *testing.T) {
	had := func(lost []int32, partitions ...int32) coord.TrashReport {
		r := coord.TrashReport{Whole: true, Partitions: map[int32]int64{}, Lost: lost}
		for _, p := range partitions {
			r.Partitions[p] = 7
		}
		return r
	}
	offline := had(nil, 1)
	offline.Whole = false
	for name, tc := range map[string]struct {
		before, now coord.TrashReport
		want        []int32
	}{
		"all are there":                {had(nil, 0, 1), had(nil, 0, 1), nil},
		"one is gone":                  {had(nil, 0, 1), had(nil, 1), []int32{0}},
		"a log dir is offline":         {had(nil, 0, 1), offline, nil},
		"lost before":                  {had([]int32{0}, 1), had(nil, 1), []int32{0}},
		"lost before, and a dir fails": {had([]int32{0}, 1), offline, []int32{0}},
		"the disk is back":             {had([]int32{0}, 1), had(nil, 0, 1), nil},
	} {
		got := tc.now.After(tc.before).Lost
		if len(got) == 0 {
			got = nil
		}
		if d := cmp.Diff(tc.want, got); d != "" {
			t.Errorf("%s: %s", name, d)
		}
	}
}

func TestAnEarlierReportProvesThatAPowerCutHasTakenNothing(t *testing.T) {
	report := func(epoch cluster.LeaderEpoch, end int64, missing cluster.MissingRecords) coord.TrashReport {
		r := coord.TrashReport{Whole: true, Partitions: map[int32]int64{},
			Logs: map[int32]cluster.ReplicaLog{0: {Epoch: epoch, End: end, Missing: missing}}}
		if end > 0 {
			r.Partitions[0] = end
		}
		return r
	}
	const proven, doubted = cluster.EndUnproven, cluster.EndMissing
	complete, cut := report(3, 9, cluster.NothingMissing), report(3, 9, doubted)
	empty := report(cluster.NoLeaderEpoch, 0, doubted)
	otherDeletion := complete
	otherDeletion.Marker++
	for name, tc := range map[string]struct {
		before, now coord.TrashReport
		want        cluster.MissingRecords
	}{
		"the same end":           {complete, cut, proven},
		"a second power cut":     {cut.After(complete), cut, proven},
		"it was always empty":    {coord.TrashReport{Whole: true}, empty, proven},
		"a shorter log":          {complete, report(3, 8, doubted), doubted},
		"an empty log":           {complete, empty, doubted},
		"another leader epoch":   {complete, report(2, 9, doubted), doubted},
		"it was in doubt before": {cut, cut, doubted},
		"a log dir was offline":  {coord.TrashReport{}, empty, doubted},
		"it was lost before":     {coord.TrashReport{Whole: true, Lost: []int32{0}}, empty, doubted},
		"another deletion":       {otherDeletion, cut, doubted},
		"a segment is lost":      {complete, report(3, 9, cluster.SegmentsMissing), cluster.SegmentsMissing},
	} {
		if got := tc.now.After(tc.before).Logs[0].Missing; got != tc.want {
			t.Errorf("%s: %s, want %s", name, got, tc.want)
		}
	}
}
