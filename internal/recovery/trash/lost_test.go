package trash

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"klamm/internal/coord"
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
