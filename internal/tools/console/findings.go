package console

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
)

// Finding is a problem with a link to its page.
type Finding struct {
	finding.Finding
	Link, Act string
	Step      string    // Next, if no page can take that step
	Since     time.Time // zero if it is not known
	Effects   []Finding // of a broker that is down
}

// Bad reports whether data cannot be read or written. Other findings are less urgent.
func (f Finding) Bad() bool {
	return f.Severity == finding.Error || slices.ContainsFunc(f.Effects, Finding.Bad)
}

// withEffects puts the broker that is down first, and the findings that follow from it below it.
func withEffects(all, effects []Finding) []Finding {
	at := slices.IndexFunc(all, func(f Finding) bool { return f.Code == "broker-down" })
	if at < 0 || len(effects) == 0 {
		return all
	}
	cause := all[at]
	cause.Effects = effects
	all = slices.Delete(all, at, at+1)
	at = 0
	for at < len(all) && all[at].Bad() && !cause.Bad() { // worse problems stay above it
		at++
	}
	return slices.Insert(all, at, cause)
}

// findingsOfAKind limits the findings with the same code on the overview. A client can cause one for each of its
// groups, and these must not hide the others.
const findingsOfAKind = 10

func firstOfEachKind(all []finding.Finding) (first []finding.Finding) {
	seen := map[string]int{}
	for _, f := range all {
		if seen[f.Code]++; seen[f.Code] <= findingsOfAKind {
			first = append(first, f)
		}
	}
	return first
}

// aboutBrokers are findings about the whole cluster whose cause the list of brokers shows.
var aboutBrokers = []string{"mixed-releases", "new-groups-not-offered", "rack-missing", "defaults-differ", "no-response"}

// linked adds the links to findings.
func linked(all []finding.Finding) []Finding {
	out := make([]Finding, len(all))
	for i, f := range all {
		out[i] = Finding{Finding: f, Link: "/topics", Act: "Topics"}
		kind, name, _ := strings.Cut(f.Subject, " ")
		switch {
		case f.Code == "deletion-waits":
			out[i].Link, out[i].Act = "/deletions", "See why"
		case f.Code == "throttle-left", f.Code == "reassignment-waits-for-space":
			out[i].Link, out[i].Act = "/moves", "Reassignments"
		case strings.HasPrefix(f.Code, "store-") && kind == "cluster":
			out[i].Link, out[i].Act = "/brokers", "Brokers"
		case f.Code == "client-failing":
			out[i].Link, out[i].Act = clientsPath, "Clients"
		case strings.HasPrefix(f.Code, "backup-"), f.Code == "records-only-in-backup", f.Code == "records-after-point":
			out[i].Link, out[i].Act = "/deletions", "Undo and backup"
		case f.Code == "connector-failed":
			out[i].Link, out[i].Act, out[i].Step = connectorAddress(name, ""), "Show the connector", f.Next
		case f.Code == "connect-without-workers":
			out[i].Link, out[i].Act = connectPath, "Kafka Connect"
		case f.Code == "no-controller":
			out[i].Link, out[i].Act = "/controller", "Controller"
		case kind == "broker":
			out[i].Link, out[i].Act = "/brokers/"+url.PathEscape(name), "Broker "+name
		case kind == "group":
			out[i].Link, out[i].Act = groupAddress(name), "Show the group"
		case slices.Contains(aboutBrokers, f.Code):
			out[i].Link, out[i].Act = "/brokers", "Brokers"
		}
	}
	return out
}

// nameOffline adds the topics to the finding about partitions without a leader.
func nameOffline(all []Finding, offline klammapi.TopicSelection) {
	var names []string
	for _, t := range offline.Topics {
		names = append(names, t.Name)
	}
	for i, f := range all {
		nameOffline(f.Effects, offline)
		if f.Code != "no-leader" || len(names) == 0 {
			continue
		}
		all[i].What = strings.TrimSuffix(f.What, ".") + ", in " + firstNames(names, offline.Matches) + "."
		if all[i].Link = "/topics?only=incomplete&all=1"; offline.Matches == 1 {
			all[i].Link, all[i].Act = topicAddress(names[0])+"?tab=partitions", "Show the topic"
		}
	}
}

// addTimes sets when the problems began, as far as the brokers remember it.
func addTimes(all []Finding, members []klammapi.MemberChange, s finding.State, now time.Time) {
	for i, f := range all {
		for _, m := range members { // the oldest first
			if f.Code == "broker-down" && m.Kind == klammapi.Left && f.Subject == fmt.Sprint("broker ", m.Broker) {
				all[i].Since = m.At
			}
		}
		for _, d := range s.Deletions {
			if f.Code == "deletion-waits" && f.Subject == "topic "+d.Topic {
				all[i].Since = d.QueuedAt
			}
		}
		for _, g := range s.Groups {
			if f.Code == "group-falls-behind" && g.Falling != nil && strings.TrimPrefix(f.Subject, "group ") == g.Name {
				all[i].Since = now.Add(-g.Falling.For.Duration()).Truncate(time.Minute)
			}
		}
	}
}

var numbers = []string{"No", "One", "Two", "Three", "Four", "Five", "Six", "Seven", "Eight", "Nine"}

// counted returns a number at the start of a sentence, and the words for one or for several behind it.
func counted(n int, one, several string) string {
	switch {
	case n == 1:
		return "One " + one
	case n < len(numbers):
		return numbers[n] + " " + several
	}
	return klammapi.Count(n).String() + " " + several
}

// headline returns the first sentence of the overview.
func headline(all []finding.Finding) string {
	if len(all) == 0 {
		return "All is well"
	}
	return counted(len(all), "problem needs attention", "problems need attention")
}
