package finding

import (
	"fmt"
	"testing"

	"klamm/internal/klammapi"
)

// streakOf returns a broker's page with a streak that began and was last seen some seconds ago.
func streakOf(first, last klammapi.Age, holds bool) klammapi.ClientsPage {
	s := klammapi.Streak{Holds: holds, Symptom: klammapi.Symptom{Count: 5, First: 1000 * first, Last: 1000 * last,
		SymptomKey: klammapi.SymptomKey{Kind: klammapi.Refused, Cause: klammapi.DiskFull, Resource: "topic", Subject: "orders"}}}
	return klammapi.ClientsPage{Clients: []klammapi.ClientReport{{ClientKey: klammapi.ClientKey{ID: "till"}, Connected: 1,
		Streaks: []klammapi.Streak{s}}}}
}

func TestARefusalLastsAcrossBrokers(t *testing.T) {
	type pages = []klammapi.ClientsPage
	for name, c := range map[string]struct {
		reports pages
		want    string // the age of each problem
	}{
		"the leader has moved":          {pages{streakOf(40, 20, false), streakOf(19, 1, true)}, "[40 s]"},
		"it restarts at other leaders":  {pages{streakOf(60, 60, true), streakOf(20, 20, true)}, "[1 min]"},
		"the new leader takes batches":  {pages{streakOf(400, 20, false), {}}, "[]"},
		"it has worked between the two": {pages{streakOf(100, 40, false), streakOf(19, 1, true)}, "[]"},
		"leaders move one after another": {pages{streakOf(37, 36, false), streakOf(28, 27, false), streakOf(19, 18, false),
			streakOf(9, 1, true)}, "[]"},
	} {
		var ages []klammapi.Age
		for _, p := range JudgeClients(ClientFacts{Reports: c.reports}).Clients[0].Problems {
			ages = append(ages, p.First)
		}
		if got := fmt.Sprint(ages); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestARefusalOfTheRegistryIsSuspectedOfTheClientsOfItsUserAndHost(t *testing.T) {
	client := func(principal, id, host string) klammapi.ClientReport {
		return klammapi.ClientReport{ClientKey: klammapi.ClientKey{Principal: principal, ID: id}, Connected: 50_000,
			ClientActivity: klammapi.ClientActivity{Hosts: []string{host}}}
	}
	refused := client("User:shop", klammapi.RegistryClientID, "a")
	refused.Streaks = streakOf(40, 1, true).Clients[0].Streaks
	page := klammapi.ClientsPage{Clients: []klammapi.ClientReport{refused, client("User:shop", "till", "a"),
		client("User:shop", "elsewhere", "b"), client("User:billing", "other", "a")}}
	var got []string
	for _, c := range JudgeClients(ClientFacts{Reports: []klammapi.ClientsPage{page}}).Clients {
		got = append(got, fmt.Sprint(c.ID, " ", len(c.Problems), len(c.Suspected)))
	}
	if want := "[(registry) 1 0 other 0 0 elsewhere 0 0 till 0 1]"; fmt.Sprint(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
