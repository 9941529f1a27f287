package lag

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"klamm/internal/broker/group"
	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/protocol/cluster"
)

func at(topic string, partition int32, next, end int) Offset {
	return Offset{cluster.TopicPartition{Topic: topic, Partition: partition}, int64(next), int64(end)}
}

var chartsOnly = cmpopts.IgnoreFields(klammapi.GroupTrend{}, "Rests")

func all(string) bool { return true }

// 300 records in each interval are 10 a second.
func TestAGroupFallsBehindIfItReadsTooLittleForFiveMinutes(t *testing.T) {
	for name, c := range map[string]struct {
		samples    int
		offsets    func(i int) (next, end int)
		rebalances bool
		want       *klammapi.Falling
	}{
		"it keeps up":             {30, func(i int) (int, int) { return 300*i - 20, 300 * i }, false, nil},
		"it commits every 90 s":   {30, func(i int) (int, int) { return 900 * (i / 3), 300 * i }, false, nil},
		"it catches up":           {30, func(i int) (int, int) { return 400 * i, 90_000 + 300*i }, false, nil},
		"a burst has just come":   {30, func(i int) (int, int) { return 99, 100 + 5000*(i/29) }, false, nil},
		"only a marker is unread": {30, func(int) (int, int) { return 99, 100 }, false, nil},
		"it is too early to know": {10, func(i int) (int, int) { return 0, 300 * i }, false, nil},
		"it is slow":              {11, func(i int) (int, int) { return 60 * i, 300 * i }, false, &klammapi.Falling{For: 300_000, Read: 2, Arrive: 10}},
		"it has stopped":          {35, func(i int) (int, int) { return 300 * min(i, 20), 300 * i }, false, &klammapi.Falling{For: 420_000, Arrive: 10}},
		"it keeps rebalancing":    {11, func(i int) (int, int) { return 0, 300 * i }, true, &klammapi.Falling{For: 300_000, Arrive: 10, Rebalances: 10}},
	} {
		h := &History{}
		for i := range c.samples {
			next, end := c.offsets(i)
			g := Group{Name: "g", Offsets: []Offset{at("t", 0, next, end)}}
			if c.rebalances {
				g.Generation = int32(i)
			}
			h.add([]Group{g}, true)
		}
		if diff := cmp.Diff(c.want, h.Trends(klammapi.TrendQuery{}, all, all)["g"].Falling); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}

func TestRatesDoNotJumpWhenThePartitionsChange(t *testing.T) {
	h := &History{}
	for i, other := range [][]Offset{nil, nil, {at("t", 1, 9000, 9000)}, {at("t", 1, 9000, -1)}, {at("t", 1, 9000, 9000)}} {
		h.add([]Group{{Name: "g", Offsets: append(other, at("t", 0, 30*i, 60*i))}}, true)
	}
	want := klammapi.GroupTrend{Behind: []float64{0, 30, 60, 90, 120}, Read: []float64{1, 1, 1, 1}, Arrive: []float64{2, 2, 2, 2}}
	if diff := cmp.Diff(want, h.Trends(klammapi.TrendQuery{Groups: []string{"g"}, Rates: true}, all, all)["g"], chartsOnly); diff != "" {
		t.Error(diff)
	}
}

func TestATrendNeedsThePermissionsForTheGroupAndAllItsTopics(t *testing.T) {
	h, q := &History{}, klammapi.TrendQuery{Groups: []string{"g"}}
	but := func(hidden string) func(string) bool { return func(name string) bool { return name != hidden } }
	h.add([]Group{{Name: "g", Offsets: []Offset{at("open", 0, 0, 1), at("secret", 0, 0, 500)}}}, true)
	if len(h.Trends(q, all, all)) != 1 || len(h.Trends(q, but("g"), all)) != 0 || len(h.Trends(q, all, but("secret"))) != 0 {
		t.Error("the permissions do not decide")
	}
	h.add([]Group{{Name: "g", Offsets: []Offset{at("open", 0, 0, 1)}}}, true)
	if got := h.Trends(q, all, but("secret"))["g"].Behind; !cmp.Equal(got, []float64{1}) {
		t.Errorf("after the group has left the hidden topic: %v", got)
	}
}

func TestTheHistoryHasTheLastHourOfThePresentGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := 0
		h := &History{read: func(context.Context) ([]Group, bool) {
			if n++; n < 100 {
				return []Group{{Name: "g", Offsets: []Offset{at("t", 0, 0, n)}}, {Name: "moved", Offsets: []Offset{at("t", 0, 0, n)}}}, true
			}
			return []Group{{Name: "g", Offsets: []Offset{at("t", 0, 0, n)}}}, true
		}, readUnready: func(context.Context) []unready { return nil }}
		go func() { _ = h.Run(t.Context()) }()
		time.Sleep(2*time.Hour + time.Second) // fake time
		for rates, values := range map[bool]int{true: 120, false: 30} {
			got := h.Trends(klammapi.TrendQuery{Groups: []string{"moved", "g"}, Rates: rates}, all, all)
			if behind := got["g"].Behind; len(got) != 1 || len(behind) != values || behind[values-1] != 240 {
				t.Errorf("rates %t: %v", rates, got)
			}
		}
	})
}

func TestAGroupKeepsItsHistoryOverAFewIncompleteSamples(t *testing.T) {
	h, q := &History{}, klammapi.TrendQuery{Groups: []string{"g"}, Rates: true}
	h.add([]Group{{Name: "g", Offsets: []Offset{at("t", 0, 0, 0)}}}, true)
	h.add(nil, false)
	h.add(nil, false)
	h.add([]Group{{Name: "g", Offsets: []Offset{at("t", 0, 90, 180)}}}, true)
	want := klammapi.GroupTrend{Behind: []float64{0, 90, 90, 90}, Read: []float64{1, 1, 1}, Arrive: []float64{2, 2, 2}}
	if diff := cmp.Diff(want, h.Trends(q, all, all)["g"], chartsOnly); diff != "" {
		t.Error(diff)
	}
	for misses := 1; misses <= missesMax+1; misses++ {
		h.add(nil, false)
		if kept := len(h.Trends(q, all, all)) == 1; kept != (misses <= missesMax) {
			t.Errorf("after %d misses it is kept: %t", misses, kept)
		}
	}
}

func TestTheLastSampleYieldsTheFindingsAboutGroups(t *testing.T) {
	h := &History{}
	for i := range 11 {
		h.add([]Group{{Name: "left", Offsets: []Offset{at("secret", 0, 0, 3000*i)}}, {Name: "slow", Members: 2, Offsets: []Offset{at("t", 0, 60*i, 300*i)}},
			{Name: "well", Members: 1, Offsets: []Offset{at("t", 0, 300*i, 300*i)}}}, true)
	}
	for hidden, want := range map[string][]string{
		"":       {"group-without-members group left", "group-falls-behind group slow"},
		"secret": {"group-falls-behind group slow"},
		"slow":   {"group-without-members group left"},
	} {
		sees := func(name string) bool { return name != hidden }
		var got []string
		for _, f := range (finding.State{Brokers: []klammapi.Broker{{Controller: true}}, Groups: h.Behind(sees, sees)}).Findings() {
			got = append(got, f.Code+" "+f.Subject)
		}
		if !cmp.Equal(got, want) {
			t.Errorf("without %q: %q", hidden, got)
		}
	}
}

func TestAGroupWithoutMembersIsJudgedAtItsCommits(t *testing.T) {
	for name, c := range map[string]struct {
		every, reads int // samples between its commits, and records of the 3000 in each sample
		want         []string
	}{
		"it commits every three minutes": {6, 3000, nil},
		"it commits every ten minutes":   {20, 3000, nil},
		"it is slow":                     {20, 2000, []string{"group-falls-behind"}},
		"it repeats its offset":          {1, 0, []string{"group-falls-behind"}},
		"it has stopped":                 {1000, 3000, []string{"group-without-members"}},
	} {
		h := &History{}
		for i := range 80 {
			since := i % c.every
			committed := committedOf(group.Overview{SinceCommit: group.Time(since*30_000 + 1)})
			h.add([]Group{{Name: "g", Committed: committed, Offsets: []Offset{at("t", 0, c.reads*(i-since), 3000*i)}}}, true)
			state := finding.State{Brokers: []klammapi.Broker{{Controller: true}}, Groups: h.Behind(all, all)}
			var got []string
			for _, f := range state.Findings() {
				got = append(got, f.Code)
			}
			if (i >= 40 || c.want == nil) && !cmp.Equal(got, c.want) {
				t.Fatalf("%s: sample %d has the findings %q, want %q", name, i, got, c.want)
			}
		}
	}
}

func TestTheReasonOfAnUnreadyGroupNeedsAllItsTopics(t *testing.T) {
	h := &History{readUnready: func(context.Context) []unready {
		return []unready{{name: "g", topics: []string{"in", "secret"}, reason: &klammapi.NotReady{Cause: klammapi.SourceMissing}}}
	}}
	h.sampleUnready(t.Context())
	for hidden, want := range map[string]int{"": 1, "g": 0, "secret": 0} {
		sees := func(name string) bool { return name != hidden }
		if got := h.Behind(sees, sees); len(got) != want {
			t.Errorf("without %q: %+v", hidden, got)
		}
	}
}
