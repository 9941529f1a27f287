package finding

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"klamm/internal/klammapi"
)

func age(d time.Duration) klammapi.Age { return klammapi.Age(d.Milliseconds()) }

var till = klammapi.ClientKey{Principal: "User:shop", ID: "till-*"}

// reportsOf returns the pages of brokers that have run for a day, and that have each seen one client.
func reportsOf(all ...klammapi.ClientReport) (pages []klammapi.ClientsPage) {
	for _, r := range all {
		pages = append(pages, klammapi.ClientsPage{Clients: []klammapi.ClientReport{r}, Known: age(24 * time.Hour)})
	}
	return pages
}

// symptomOf returns a report with a symptom that concerns a topic, and has lasted for some time.
func symptomOf(kind klammapi.ProblemKind, topic string, lasted time.Duration) klammapi.ClientReport {
	return klammapi.ClientReport{ClientKey: till, Connected: age(time.Hour), Symptoms: []klammapi.Symptom{{Count: 10, Last: 1,
		First: 1 + age(lasted), SymptomKey: klammapi.SymptomKey{Kind: kind, Resource: "topic", Subject: topic,
			Operation: "write"}}}}
}

func TestTheReportsOfAllBrokersAreOneClient(t *testing.T) {
	first, second := symptomOf(klammapi.Denied, "orders", time.Minute), symptomOf(klammapi.Denied, "orders", 12*time.Minute)
	first.ClientActivity = klammapi.ClientActivity{Hosts: []string{"b"}, Connections: 1, In: 100, FirstSeen: 5, LastSeen: 4}
	second.ClientActivity = klammapi.ClientActivity{Hosts: []string{"a", "b"}, Connections: 2, In: 50, FirstSeen: 9,
		LastSeen: 7}
	all := JudgeClients(ClientFacts{Reports: reportsOf(first, second)}).Clients
	c := all[0]
	got := fmt.Sprint(len(all), c.Hosts, c.Connections, int(c.In), int(c.FirstSeen), int(c.LastSeen), len(c.Problems),
		" ", c.Problems[0].When())
	if want := "1 [a b] 3 150 9 4 1 20 times in 12 min, last just now"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAClientIsOnlyUnreachableByTheWordOfAllBrokers(t *testing.T) {
	asks := klammapi.ClientReport{ClientKey: till, Connected: 1, Lookups: &klammapi.Lookups{}}
	for n := range time.Duration(5) {
		asks.Lookups.Ages = append(asks.Lookups.Ages, age(time.Second+n*5*time.Second))
	}
	works := klammapi.ClientReport{ClientKey: till, Connected: 1, Worked: age(time.Minute)}
	restarted := reportsOf(asks, asks)
	restarted[1].Known = age(10 * time.Second)
	for name, c := range map[string]struct {
		facts ClientFacts
		want  int
	}{
		"it asks two brokers":      {ClientFacts{Reports: reportsOf(asks, asks), Complete: true}, 1},
		"it has asked five times":  {ClientFacts{Reports: reportsOf(asks), Complete: true}, 0},
		"it works with a third":    {ClientFacts{Reports: reportsOf(asks, asks, works), Complete: true}, 0},
		"a third does not respond": {ClientFacts{Reports: reportsOf(asks, asks)}, 0},
		"one has just restarted":   {ClientFacts{Reports: restarted, Complete: true}, 0},
	} {
		if got := JudgeClients(c.facts).Clients[0].Problems; len(got) != c.want {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestAMissingTopicLeadsToTheTrashOrTheNearestName(t *testing.T) {
	for topic, want := range map[string]string{
		"payments": "[klamm undo payments]",
		"ordres":   "[If it means orders, correct the name in the client. Otherwise: klamm topic create ordres]",
		"invoices": "[klamm topic create invoices]",
		"a b":      "[Correct the name in the client.]",
	} {
		facts := ClientFacts{Reports: reportsOf(symptomOf(klammapi.TopicMissing, topic, time.Minute)),
			Topics: []string{"orders"},
			Trash:  []string{"payments"}}
		if got := fmt.Sprint(JudgeClients(facts).Clients[0].Problems[0].Next); got != want {
			t.Errorf("%s: got %s, want %s", topic, got, want)
		}
	}
}

func TestOnlyLastingRejectionsAndDenialsAreWarnings(t *testing.T) {
	for _, kind := range []klammapi.ProblemKind{klammapi.Denied, klammapi.Rejected, klammapi.TopicMissing,
		klammapi.LoginFailed} {
		for _, lasted := range []time.Duration{4 * time.Minute, 5 * time.Minute} {
			want := Info
			if lasted == 5*time.Minute && (kind == klammapi.Denied || kind == klammapi.Rejected) {
				want = Warning
			}
			s := State{Clients: JudgeClients(ClientFacts{Reports: reportsOf(symptomOf(kind, "orders", lasted))}).Clients}
			got := s.clientFindings()
			if len(got) != 1 || got[0].Severity != want || got[0].Next != "klamm client describe 'till-*'" {
				t.Errorf("%s for %v: %+v", kind, lasted, got)
			}
		}
	}
}

func TestFindingsNameFewClientsAndNoneWithoutALogin(t *testing.T) {
	var reports []klammapi.ClientReport
	for n := range 100 {
		r := symptomOf(klammapi.Denied, "orders", time.Hour)
		r.ID = fmt.Sprint("till", n)
		reports = append(reports, r)
	}
	s := State{Clients: JudgeClients(ClientFacts{Reports: reportsOf(reports...)}).Clients}
	if got := s.clientFindings(); len(got) != clientsNamed+1 || !strings.HasPrefix(got[clientsNamed].What, "95 more clients") {
		t.Errorf("got %d findings, and the last is %+v", len(got), got[len(got)-1])
	}
	s.HidesClients = true
	if got := fmt.Sprintf("%+v", s.clientFindings()); strings.Contains(got, "till") || strings.Contains(got, "orders") {
		t.Errorf("got %s", got)
	}
}
