package ops

import (
	"slices"
	"strings"
	"testing"

	"klamm/internal/klammapi"
)

func TestAClientIsFoundByItsPatternAnInstanceOrTheNameBeforeThem(t *testing.T) {
	var all []klammapi.Client
	tally := []string{"tally-admin", "tally-StreamThread-*-consumer", "tally-StreamThread-*-producer",
		"tally-StateUpdater-*-restore-consumer", "tally-global-consumer"}
	app := []string{"app-*-admin", "app-*-StreamThread-*-consumer"}
	for _, id := range slices.Concat(tally, app, []string{"tally-ho", "till-*", "till-report-*", "worker*", "*", ""}) {
		all = append(all, klammapi.Client{ClientKey: klammapi.ClientKey{ID: id}})
	}
	for name, want := range map[string][]string{
		"till-*":      {"till-*"},
		"till-7":      {"till-*"},
		"till":        {"till-*"},
		"till-report": {"till-*", "till-report-*"}, // it could also be an instance of the first
		"worker":      {"worker*"},
		"tally":       tally,
		"app":         app,
		"til":         nil,
		"":            nil,
	} {
		named, err := ClientsNamed(klammapi.Clients{Clients: all}, name)
		var got []string
		for _, c := range named {
			got = append(got, c.ID)
		}
		if !slices.Equal(got, want) || NotFound.Is(err) != (want == nil) {
			t.Errorf("%q names %q with the error %v, want %q", name, got, err, want)
		}
	}
}

func TestNoProblemIsOnlySaidWhereItIsKnown(t *testing.T) {
	working := klammapi.Client{ClientActivity: klammapi.ClientActivity{Writes: []string{"orders"}, Connections: 1, In: 1}}
	const known = "The brokers see no problem."
	if got := DescribeNoProblem(klammapi.Clients{}, working); got != known {
		t.Errorf("got %q", got)
	}
	one, problem := klammapi.Brokers{2}, []klammapi.Problem{{}}
	for want, change := range map[string]func(*klammapi.Clients, *klammapi.Client){
		"not all brokers":          func(all *klammapi.Clients, _ *klammapi.Client) { all.Silent = one },
		"not all brokers report":   func(all *klammapi.Clients, _ *klammapi.Client) { all.Unaware = one },
		"report everything":        func(all *klammapi.Clients, _ *klammapi.Client) { all.Older = one },
		"refused recently":         func(_ *klammapi.Clients, c *klammapi.Client) { c.Recent = problem },
		"the schema registry may":  func(_ *klammapi.Clients, c *klammapi.Client) { c.Suspected = problem },
		"external schema registry": func(_ *klammapi.Clients, c *klammapi.Client) { c.Writes = nil },
		"is not connected":         func(_ *klammapi.Clients, c *klammapi.Client) { c.Connections = 0 },
		"not written in the last ": func(_ *klammapi.Clients, c *klammapi.Client) { c.In = 0 },
	} {
		all, c := klammapi.Clients{}, working
		change(&all, &c)
		if got := DescribeNoProblem(all, c); !strings.Contains(got, want) || strings.Contains(got, "see no problem") {
			t.Errorf("got %q, want %q in it", got, want)
		}
	}
}
