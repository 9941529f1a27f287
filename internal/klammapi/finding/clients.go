package finding

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// ClientFacts are the input of JudgeClients.
type ClientFacts struct {
	// Reports has all pages of each broker that has responded.
	Reports []klammapi.ClientsPage
	// Complete is set if that is every broker. Otherwise a client may have worked with another one.
	Complete bool
	// Topics and Trash have the names that the viewer may describe. Only a missing topic needs them.
	Topics, Trash []string
}

const (
	// missingFor gives whoever creates a topic at the start of an application the time to do so.
	missingFor = 30 * time.Second

	// A client may not reach the brokers if it has looked for them lookupsMin times over lookupsSpan, still does so, and
	// has sent them nothing else.
	lookupsMin  = 10
	lookupsSpan = 15 * time.Second

	// retriesWithin is longer than the pause after which clients try a failed connection again.
	retriesWithin = 35 * time.Second

	// lastingFrom is the time after which rejected batches and denied requests are a warning.
	lastingFrom = 5 * time.Minute
)

// JudgeClients joins the reports of the brokers, and finds the problems of each client. It is pure.
func JudgeClients(f ClientFacts) klammapi.Clients {
	out := klammapi.Clients{Clients: []klammapi.Client{}}
	for i, page := range f.Reports {
		if i == 0 || page.Known < out.Known {
			out.Known = page.Known
		}
		out.OnlyOwn = out.OnlyOwn || page.OnlyOwn
	}
	all := joinReports(f.Reports)
	j := clientJudge{ClientFacts: f, known: out.Known, all: all}
	j.unread = j.unreadLookalikes()
	var ofRegistry []klammapi.Client
	for _, r := range all {
		c := klammapi.Client{ClientKey: r.ClientKey, ClientActivity: r.ClientActivity}
		c.Problems, c.Recent = j.problems(r)
		// A failed login that has ended is no client, and one that the registry serves has a row for Kafka, too.
		if len(c.Problems)+len(c.Recent) == 0 && (r.Connected == 0 || r.IsOfRegistry()) {
			continue
		}
		if out.Clients = append(out.Clients, c); c.IsOfRegistry() {
			ofRegistry = append(ofRegistry, c)
		}
	}
	for i := range out.Clients {
		addSuspects(&out.Clients[i], ofRegistry)
	}
	slices.SortStableFunc(out.Clients, func(a, b klammapi.Client) int {
		return cmp.Compare(min(len(b.Problems), 1), min(len(a.Problems), 1))
	})
	return out
}

// joinReports returns one report for each client, in the order of their keys.
func joinReports(pages []klammapi.ClientsPage) (all []*klammapi.ClientReport) {
	byKey := map[string]*klammapi.ClientReport{}
	for _, page := range pages {
		for _, r := range page.Clients {
			key := r.SortKey()
			if byKey[key] == nil {
				byKey[key] = &klammapi.ClientReport{ClientKey: r.ClientKey}
			}
			joinReport(byKey[key], r)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		all = append(all, byKey[key])
	}
	return all
}

func joinReport(to *klammapi.ClientReport, r klammapi.ClientReport) {
	to.Hosts, to.Listeners = union(to.Hosts, r.Hosts), union(to.Listeners, r.Listeners)
	to.Software = union(to.Software, r.Software)
	to.Groups, to.Writes, to.Reads = union(to.Groups, r.Groups), union(to.Writes, r.Writes), union(to.Reads, r.Reads)
	to.MoreTopics = to.MoreTopics || r.MoreTopics
	to.Connections, to.In, to.Out = to.Connections+r.Connections, to.In+r.In, to.Out+r.Out
	to.Reported = to.Reported.Join(r.Reported)
	to.FirstSeen, to.LastSeen = max(to.FirstSeen, r.FirstSeen), latest(to.LastSeen, r.LastSeen)
	to.Connected, to.Worked = latest(to.Connected, r.Connected), latest(to.Worked, r.Worked)
	if r.Lookups != nil {
		joined := *r.Lookups
		if to.Lookups != nil {
			joined.Ages = slices.Concat(to.Lookups.Ages, joined.Ages)
		}
		to.Lookups = &joined
	}
	to.Streaks = append(to.Streaks, r.Streaks...)
	for _, s := range r.Symptoms {
		at := slices.IndexFunc(to.Symptoms, func(other klammapi.Symptom) bool { return other.SymptomKey == s.SymptomKey })
		if at < 0 {
			to.Symptoms = append(to.Symptoms, s)
			continue
		}
		newer, older := s, to.Symptoms[at]
		if older.Last < newer.Last {
			newer, older = older, newer
		}
		newer.Count, newer.Records = newer.Count+older.Count, newer.Records+older.Records
		newer.First, newer.Value = max(newer.First, older.First), max(newer.Value, older.Value)
		newer.Hosts, newer.Looking = union(newer.Hosts, older.Hosts), newer.Looking && older.Looking
		to.Symptoms[at] = newer
	}
}

// union returns a sorted list that is not nil.
func union(a, b []string) []string {
	all := append(append([]string{}, a...), b...)
	slices.Sort(all)
	return slices.Compact(all)
}

// latest returns the lower of two ages, of which 0 means never.
func latest(a, b klammapi.Age) klammapi.Age {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// clientJudge decides which symptoms are problems.
type clientJudge struct {
	ClientFacts
	known  klammapi.Age // by all brokers
	all    []*klammapi.ClientReport
	unread []klammapi.Lookalike
}

func (j clientJudge) problems(r *klammapi.ClientReport) (problems, recent []klammapi.Problem) {
	refused, recent := j.refusals(r)
	problems = append([]klammapi.Problem{}, refused...)
	for _, s := range r.Symptoms {
		if j.isProblem(r, s) {
			p := klammapi.Problem{SymptomKey: s.SymptomKey, Count: s.Count, First: s.First, Last: s.Last}
			p.What, p.Next = j.explain(r, s)
			problems = append(problems, p)
		}
	}
	// A client with another problem has a reason to ask again and again. Records given up are only an effect.
	if !slices.ContainsFunc(problems, func(p klammapi.Problem) bool { return p.Kind != klammapi.GivesUp }) {
		problems = append(problems, j.unreachable(r)...)
	}
	problems = append(problems, j.misspelt(r)...)
	kinds := klammapi.ProblemKinds()
	slices.SortFunc(problems, func(a, b klammapi.Problem) int {
		return cmp.Or(slices.Index(kinds, a.Kind)-slices.Index(kinds, b.Kind), cmp.Compare(b.Count, a.Count),
			cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Operation, b.Operation))
	})
	return problems, recent
}

func (j clientJudge) isProblem(r *klammapi.ClientReport, s klammapi.Symptom) bool {
	switch {
	case s.Kind == klammapi.WrongProtocol || s.Kind == klammapi.LoginFailed:
		return !j.isCured(r, s)
	case s.Kind == klammapi.TopicMissing:
		// Some clients only ask every five minutes. One that has asked and gone has only looked.
		return s.First.Duration() >= missingFor && (r.Connections > 0 || (s.First-s.Last).Duration() >= missingFor)
	case s.Operation == "idempotent-write": // the ACL for a topic cures that, too
		isOfTopic := func(other klammapi.Symptom) bool { return other.Kind == s.Kind && other.Resource == "topic" }
		return !slices.ContainsFunc(r.Symptoms, isOfTopic)
	}
	return true
}

func (j clientJudge) isCured(r *klammapi.ClientReport, s klammapi.Symptom) bool {
	return slices.ContainsFunc(j.all, func(other *klammapi.ClientReport) bool { return isCuredBy(other, r, s) })
}

// isCuredBy reports whether a client that was refused at TLS or SASL has since connected as another row. Several
// applications can share an address and a client id. So unless the user is the same, it must also have stopped trying.
func isCuredBy(other, refused *klammapi.ClientReport, s klammapi.Symptom) bool {
	switch {
	case other.Connected == 0 || other.Connected >= s.Last, other.IsOfRegistry() != refused.IsOfRegistry():
		return false
	case refused.ID != "" && other.ID != refused.ID, refused.Principal != "" && other.Principal != refused.Principal:
		return false
	}
	return sharesHost(s.Hosts, other.Hosts) && (refused.Principal != "" || s.Last.Duration() >= retriesWithin)
}

// unreachable returns the problem of a client that keeps asking for brokers, and sends them nothing. No broker sees a
// connection that fails elsewhere.
func (j clientJudge) unreachable(r *klammapi.ClientReport) []klammapi.Problem {
	if !j.Complete || r.Lookups == nil || !r.IsIdle() {
		return nil
	}
	// While a broker restarts, healthy clients ask often, and that broker forgets what they have sent it.
	ages := slices.DeleteFunc(slices.Clone(r.Lookups.Ages), func(age klammapi.Age) bool { return age > j.known })
	if len(ages) < lookupsMin {
		return nil
	}
	first, last := slices.Max(ages), slices.Min(ages)
	if (first-last).Duration() < lookupsSpan || last.Duration() > retriesWithin {
		return nil
	}
	listener, address := r.Lookups.Listener, r.Lookups.Advertised
	key := klammapi.SymptomKey{Kind: klammapi.Unreachable, Cause: klammapi.MayNotReach, Resource: "listener",
		Subject: listener}
	return []klammapi.Problem{{SymptomKey: key, Count: int64(len(ages)), First: first, Last: last,
		What: fmt.Sprintf("It keeps looking up leaders or its coordinator, but sends them no requests. Listener %s tells "+
			"it to connect to %s, which it may not reach. A monitoring tool can look the same.", listener, address),
		Next: say("Try %s from the client's host. If that fails, give %s an address in advertised.listeners that the "+
			"client reaches, and restart the broker.", address, listener)}}
}

// isLasting reports whether a client has lost batches or commits, or was denied or refused, for so long that somebody
// should look. Other problems are no warning, so that a port scanner raises no alert.
func isLasting(p klammapi.Problem) bool {
	isSerious := p.Kind == klammapi.Rejected || p.Kind == klammapi.GivesUp || p.Kind == klammapi.Denied ||
		p.Kind == klammapi.StalePosition || p.Kind == klammapi.Refused ||
		p.Kind == klammapi.RegistryRefuses && p.Cause != klammapi.RegistryLoginFails && p.Cause != klammapi.RegistryClosed
	return isSerious && (p.First-p.Last).Duration() >= lastingFrom
}

// clientsNamed is the number of clients that get a finding of their own, for each severity.
const clientsNamed = 5

func (s State) clientFindings() (out []Finding) {
	bySeverity := map[Severity][]Finding{}
	for _, c := range s.Clients {
		if len(c.Problems) == 0 {
			continue
		}
		f := Finding{Code: "client-failing", Severity: Info, Subject: "client " + strings.TrimPrefix(c.Name(), "a client "),
			Means: "The application may not work.", Ends: "This clears at most five minutes after the last failure.",
			Next: DescribeClientCommand(c.ClientKey)}
		p := c.Problems[0]
		if at := slices.IndexFunc(c.Problems, isLasting); at >= 0 {
			f.Severity, p = Warning, c.Problems[at]
		}
		switch p.Kind {
		case klammapi.TopicMisspelt:
			f.Means = "The consumers of the other topic do not get these records."
			f.Ends = "This clears when the topic is read or deleted, or a day after its creation."
		case klammapi.Rejected:
			f.Means = "These records are not stored, and many producers do not report that."
		case klammapi.Refused, klammapi.RegistryRefuses:
			f.Means = "The application waits, or fails. A producer may lose records."
			f.Ends = "This clears when the client succeeds, or five minutes after its last attempt."
		case klammapi.StalePosition:
			f.Means = "It may skip records until it is restarted. It then resumes at the committed offsets."
		case klammapi.GivesUp:
			f.Means = "These records are lost, unless the application sends them again."
		}
		f.What = "C" + f.Subject[1:] + " has a problem. " + p.What
		bySeverity[f.Severity] = append(bySeverity[f.Severity], f)
	}
	for _, severity := range []Severity{Warning, Info} {
		all, named := bySeverity[severity], clientsNamed
		if s.HidesClients {
			named = 0
		}
		if len(all) <= named {
			out = append(out, all...)
			continue
		}
		rest := Finding{Code: "client-failing", Severity: severity, Subject: "clients",
			What:  fmt.Sprintf("%s with a problem.", klammapi.Plural(len(all), "client")),
			Means: "These applications may not work.", Ends: all[0].Ends, Next: "klamm client list --failing"}
		if named > 0 {
			rest.What = fmt.Sprintf("%s with a problem.", klammapi.Plural(len(all)-named, "more client"))
		}
		out = append(append(out, all[:named]...), rest)
	}
	return out
}

// DescribeClientCommand returns the command that shows a client, with others of the same name.
func DescribeClientCommand(c klammapi.ClientKey) string {
	return shell.Command("klamm client describe", c.ShortName())
}
