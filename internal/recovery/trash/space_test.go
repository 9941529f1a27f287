package trash

import (
	"slices"
	"testing"

	"klamm/internal/base/vfs"
	"klamm/internal/base/volume"
	"klamm/internal/storage/retention"
)

func TestWhichDeletedTopicsGiveWay(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	limit := func(percent float64) volume.Settings { return volume.Settings{Floor: -1, TrashPercent: percent} }
	defaults := limit(100)
	for name, c := range map[string]struct {
		free     int64
		settings volume.Settings
		sizes    []int64
		want     []int
	}{
		"with room":                {2 * gib, defaults, []int64{60 * gib}, nil},
		"below a limit":            {16 * gib, limit(85), []int64{60 * gib}, nil},
		"above a limit":            {12 * gib, limit(85), []int64{200, gib}, []int{0, 1}},
		"only as many as needed":   {12 * gib, limit(85), []int64{2 * gib, 2 * gib, 2 * gib}, []int{0, 1}},
		"tiny ones are the last":   {600 * mib, defaults, []int64{200, 20 * gib}, []int{1}},
		"near the floor":           {600 * mib, defaults, []int64{5 * mib}, []int{0}},
		"one record helps no disk": {0, defaults, []int64{200}, nil},
	} {
		f := volume.Facts{Usage: vfs.Usage{Total: 100 * gib, Usable: c.free}}
		var topics []retention.Candidate
		for _, size := range c.sizes {
			f.Trash += size
			topics = append(topics, retention.Candidate{Reason: retention.Trash, Bytes: size})
		}
		if got := retention.Choose(topics, needOf(volume.Judge(f, c.settings))); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
