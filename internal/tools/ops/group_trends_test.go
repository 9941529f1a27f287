package ops

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"klamm/internal/klammapi"
)

func TestTheReasonForALagFollowsTheLastMinutes(t *testing.T) {
	for want, f := range map[string]*klammapi.Falling{
		"read 310 records a second; 1,240 arrive. At that rate, it needs 8 members": {Read: 310, Arrive: 1240},
		"committed nothing for five minutes, while 0.1 records a second arrive":     {Arrive: 0.02},
		"rebalanced 4 times in ten minutes":                                         {Arrive: 5, Rebalances: 4},
	} {
		g := &GroupReport{Members: 2, Behind: 900, State: "stable", Trend: klammapi.GroupTrend{Falling: f}}
		if got := g.Why(); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAGroupWithoutAVerdictSaysWhy(t *testing.T) {
	for want, o := range map[string]GroupOffset{
		"No member reads t-0.":        {Verdict: &klammapi.Verdict{Motion: klammapi.HasNoMember}},
		"committed no offset for t-0": {Next: -1, Verdict: &klammapi.Verdict{Motion: klammapi.MotionUnknown}},
		"whether it makes progress":   {Verdict: &klammapi.Verdict{Motion: klammapi.MotionUnknown}},
	} {
		o.Topic, o.Behind = "t", 5000
		g := &GroupReport{Members: 2, Behind: 5000, State: "stable", Offsets: []GroupOffset{o, {}, {}}}
		if got := g.Why(); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAllNamesOfGroupsFitIntoRequests(t *testing.T) {
	names := append(slices.Repeat([]string{"billing"}, 200_000), slices.Repeat([]string{strings.Repeat("<", 32767)}, 10)...)
	lists := inRequests(names)
	for _, list := range lists {
		if body, _ := json.Marshal(klammapi.TrendQuery{Groups: list}); len(list) == 0 || len(body) > klammapi.BodyMax {
			t.Errorf("%d names take %d bytes", len(list), len(body))
		}
	}
	if !slices.Equal(slices.Concat(lists...), names) || len(inRequests(nil)) != 1 {
		t.Error("names are missing, or nothing is asked without any")
	}
}
