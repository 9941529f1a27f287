package acl

import (
	"fmt"
	"testing"

	"klamm/internal/testkit/growth"
)

func TestAChangeCostsTheSameBesideManyRules(t *testing.T) {
	reads := []Entry{{Principal: "User:a", Host: Wildcard, Operation: Read, Permission: Allow}}
	growth.Flat(t, 1000, func(others int) func(int) {
		all := map[Pattern][]Entry{}
		for i := range others {
			all[Pattern{Topic, fmt.Sprint("topic-", i), Literal + PatternType(i%2)}] = reads
		}
		rules := new(Rules).With(all)
		return func(round int) {
			for _, kind := range []PatternType{Literal, Prefixed} {
				p := Pattern{Topic, fmt.Sprint("new-", round), kind}
				rules = rules.With(map[Pattern][]Entry{p: reads})
				if found := rules.Find(Filter{Type: Topic, Name: &p.Name, Kind: kind, Operation: AnyOperation, Permission: AnyPermission}); len(found) != 1 {
					t.Fatalf("found %v", found)
				}
				rules = rules.With(map[Pattern][]Entry{p: nil})
			}
		}
	})
}

func TestAPrefixOutlastsAnotherOfTheSameLength(t *testing.T) {
	reads := []Entry{{Principal: "User:a", Host: Wildcard, Operation: Read, Permission: Allow}}
	a, b := Pattern{Topic, "a-", Prefixed}, Pattern{Topic, "b-", Prefixed}
	both := new(Rules).With(map[Pattern][]Entry{a: reads, b: reads})
	one := both.With(map[Pattern][]Entry{a: nil}).With(map[Pattern][]Entry{a: nil})
	none := one.With(map[Pattern][]Entry{b: nil})
	for i, want := range [][2]Verdict{{Allowed, Allowed}, {NoRules, Allowed}, {NoRules, NoRules}} {
		r := []*Rules{both, one, none}[i]
		if got := [2]Verdict{r.Decide("User:a", "", Read, Topic, "a-1"), r.Decide("User:a", "", Read, Topic, "b-1")}; got != want {
			t.Errorf("after %d removals: %v, want %v", i, got, want)
		}
	}
}
