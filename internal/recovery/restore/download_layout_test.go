package restore

import (
	"fmt"
	"strings"
	"testing"

	"klamm/internal/storage/commitlog"
)

func TestLogsArePlacedByTheirSizes(t *testing.T) {
	two := []commitlog.Space{{Dirs: []string{"a"}, Room: 80}, {Dirs: []string{"b"}, Room: 80}}
	sized := func(sizes ...int64) (needs []need) {
		for _, n := range sizes {
			needs = append(needs, need{Bytes: n})
		}
		return needs
	}
	for _, c := range []struct {
		needs  []need
		spaces []commitlog.Space
		want   string
	}{
		{sized(35, 35, 35, 35), two, "[a b a b] 4 <nil>"},
		{sized(40, 40, 26, 26, 26), two, "[a a b b b] 4 <nil>"}, // they do not fit evenly
		{sized(5, 9, 5), []commitlog.Space{{Dirs: []string{"a", "b"}, Room: 80}}, "[b a b] 4 <nil>"},
		{[]need{{Bytes: 70}, {Bytes: 20, dir: "a"}}, two, "[b a] 4 <nil>"},
		{[]need{{Bytes: 55, extra: 100}}, two, "[a] 1 <nil>"},
		{sized(90, 1), two, "need 91 B, the largest partition 90 B, and there is room for 80 B in a and 80 B in b"},
	} {
		l, err := layOut(c.needs, c.spaces)
		if got := fmt.Sprint(l.dirs, l.atOnce, err); !strings.HasSuffix(got, c.want) {
			t.Errorf("%v: got %s, want %s", c.needs, got, c.want)
		}
	}
}
