package ops

import (
	"slices"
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
		named, err := ClientsNamed(all, name)
		var got []string
		for _, c := range named {
			got = append(got, c.ID)
		}
		if !slices.Equal(got, want) || NotFound.Is(err) != (want == nil) {
			t.Errorf("%q names %q with the error %v, want %q", name, got, err, want)
		}
	}
}
