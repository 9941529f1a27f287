package ops

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/base/spelling"
	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/protocol/wire"
)

// clientsTimeout limits the wait for all pages of one broker.
const clientsTimeout = 3 * time.Second

// Clients returns the applications that the brokers have seen, with their problems.
func (c *Client) Clients(ctx context.Context) (klammapi.Clients, error) {
	return c.clients(ctx, klammapi.ClientsQuery{})
}

// FailingClients returns those of Clients that have a problem. It reads no others while all is well.
func (c *Client) FailingClients(ctx context.Context) (klammapi.Clients, error) {
	return c.clients(ctx, klammapi.ClientsQuery{Troubled: true})
}

func (c *Client) clients(ctx context.Context, q klammapi.ClientsQuery) (klammapi.Clients, error) {
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return klammapi.Clients{}, err
	}
	facts, gaps := c.clientFacts(ctx, cluster.Brokers, q)
	hasSigns := func(page klammapi.ClientsPage) bool { return len(page.Clients)+len(page.Lookalikes) > 0 }
	if q.Troubled && slices.ContainsFunc(facts.Reports, hasSigns) { // the other rows show whether it is a problem
		facts, gaps = c.clientFacts(ctx, cluster.Brokers, klammapi.ClientsQuery{})
	}
	if lacksTopic(facts.Reports) { // without these, the next step is only less exact
		facts.Topics, _ = c.TopicNames(ctx)
		trash, _ := c.DeletedTopics(ctx)
		for _, t := range trash {
			facts.Trash = append(facts.Trash, t.Topic)
		}
	}
	all := finding.JudgeClients(facts)
	all.Silent, all.Unaware, all.Older = gaps.silent, gaps.unaware, gaps.older
	if q.Troubled {
		all.Clients = slices.DeleteFunc(all.Clients, func(c klammapi.Client) bool { return len(c.Problems) == 0 })
	}
	return all, nil
}

// reportGaps has the brokers whose reports are missing or incomplete, as in klammapi.Clients.
type reportGaps struct{ silent, unaware, older klammapi.Brokers }

func (c *Client) clientFacts(ctx context.Context, brokers []int32, q klammapi.ClientsQuery) (f finding.ClientFacts,
	gaps reportGaps) {
	ctx, cancel := context.WithTimeout(ctx, clientsTimeout)
	defer cancel()
	brokers = slices.Sorted(slices.Values(brokers))
	pages, errs := make([]klammapi.ClientsPage, len(brokers)), make([]error, len(brokers))
	var asking sync.WaitGroup
	for i, id := range brokers {
		asking.Go(func() { pages[i], errs[i] = c.clientPages(ctx, id, q) })
	}
	asking.Wait()
	for i, err := range errs {
		switch {
		case err == nil:
			if f.Reports = append(f.Reports, pages[i]); !pages[i].HasStreaks {
				gaps.older = append(gaps.older, brokers[i])
			}
		case isNotKlamm(err):
			gaps.unaware = append(gaps.unaware, brokers[i])
		default:
			gaps.silent = append(gaps.silent, brokers[i])
		}
	}
	f.Complete = len(f.Reports) == len(brokers)
	return f, gaps
}

// clientPages returns all pages of a broker as one.
func (c *Client) clientPages(ctx context.Context, broker int32, q klammapi.ClientsQuery) (all klammapi.ClientsPage, _ error) {
	for {
		body, _ := json.Marshal(q) // a string and a bool have no errors
		var page klammapi.ClientsPage
		if err := c.Conn.Send(ctx, broker, &wire.OwnRequest{Path: klammapi.ClientsPath, Body: body}, &page); err != nil {
			return all, err
		}
		page.Clients = append(all.Clients, page.Clients...)
		if all, q.After = page, page.Next; page.Next == "" {
			return all, nil
		}
	}
}

func lacksTopic(pages []klammapi.ClientsPage) bool {
	for _, page := range pages {
		for _, r := range page.Clients {
			if slices.ContainsFunc(r.Symptoms, func(s klammapi.Symptom) bool { return s.Kind == klammapi.TopicMissing }) {
				return true
			}
		}
	}
	return false
}

// streamsSuffix matches what Kafka Streams appends to its client.id for each of its clients.
var streamsSuffix = regexp.MustCompile(`-(admin|global-consumer|(StreamThread|StateUpdater)-.*)$`)

// ClientsNamed returns the clients with a user, a client id or a host. A client id may be that of one instance, or the
// part before what varies, such as till for till-*, or the client.id of a Streams application.
func ClientsNamed(all klammapi.Clients, name string) ([]klammapi.Client, error) {
	var named []klammapi.Client
	var names []string
	for _, c := range all.Clients {
		own := append([]string{c.ID, strings.TrimRight(c.ID, "-_.*"), c.User(), c.Principal, c.Address}, c.Hosts...)
		if m := streamsSuffix.FindStringIndex(c.ID); m != nil {
			own = append(own, c.ID[:m[0]], strings.TrimRight(c.ID[:m[0]], "-_.*"))
		}
		if name != "" && slices.Contains(own, name) || isInstanceOf(c.ID, name) {
			named = append(named, c)
		}
		names = append(names, own...)
	}
	if len(named) > 0 {
		return named, nil
	}
	next := "klamm client list shows all. A client that never reached a broker is not listed: check its " +
		"bootstrap.servers."
	if nearest := spelling.Nearest(name, names); nearest != "" {
		next = "Did you mean: " + shell.Command("klamm client describe", nearest)
	}
	return nil, &Error{Kind: NotFound,
		Text: fmt.Sprintf("the brokers have seen no client with the user, client id or host %q", name),
		Next: strings.Join(append(ClientGaps(all), next), " ")}
}

// isInstanceOf reports whether a client id fits a pattern with *, which needs a fixed part.
func isInstanceOf(pattern, id string) bool {
	parts := strings.Split(pattern, "*")
	rest, fits := strings.CutPrefix(id, parts[0])
	if len(parts) == 1 || !fits || strings.Trim(pattern, "*") == "" {
		return false
	}
	for _, part := range parts[1 : len(parts)-1] {
		if _, rest, fits = strings.Cut(rest, part); !fits {
			return false
		}
	}
	return strings.HasSuffix(rest, parts[len(parts)-1])
}

// ClientsOfTopic returns the clients that write or read a topic, or fail to.
func ClientsOfTopic(all []klammapi.Client, topic string) []klammapi.Client {
	failsAt := func(p klammapi.Problem) bool {
		return p.Resource == "topic" && p.Subject == topic ||
			p.Resource == klammapi.SubjectResource && (p.Subject == topic+"-key" || p.Subject == topic+"-value")
	}
	return slices.DeleteFunc(slices.Clone(all), func(c klammapi.Client) bool {
		uses := slices.Contains(c.Writes, topic) || slices.Contains(c.Reads, topic)
		return !uses && !slices.ContainsFunc(c.Problems, failsAt)
	})
}

// ClientNotes returns sentences about what a list of clients may lack.
func ClientNotes(all klammapi.Clients) (notes []string) {
	if all.Known > 0 && all.Known.Duration() < 24*time.Hour {
		notes = append(notes,
			fmt.Sprintf("A broker only lists the clients since its start. The latest start was %s ago.", all.Known))
	} else if all.Known > 0 {
		notes = append(notes, "These are the clients of the last day.")
	}
	return append(notes, ClientGaps(all)...)
}

// ClientGaps returns a sentence for each reason why a client may have a problem that is not in a list.
func ClientGaps(all klammapi.Clients) (notes []string) {
	if len(all.Silent) > 0 {
		notes = append(notes, fmt.Sprintf("No response from broker %s, whose clients may be missing.", all.Silent))
	}
	if len(all.Unaware) > 0 {
		notes = append(notes,
			fmt.Sprintf("No reports from broker %s: Kafka does not report clients.", all.Unaware))
	}
	if len(all.Older) > 0 {
		notes = append(notes,
			fmt.Sprintf("The release of broker %s is too old to report requests that keep failing.", all.Older))
	}
	if all.OnlyOwn {
		notes = append(notes, "Without DESCRIBE on the cluster, you only see the clients of your own user.")
	}
	return notes
}

// DescribeNoProblem returns the sentences about a client of a list that has no problem. It only says that there is none
// if every broker has reported, and the client works now. No broker sees why one that sends nothing does so.
func DescribeNoProblem(all klammapi.Clients, c klammapi.Client) string {
	const unseen = " If it should be active, check its log: it may be unable to reach the advertised listeners, or " +
		"an external schema registry may refuse it."
	switch {
	case len(c.Recent) > 0:
		return "Some of its requests were refused recently, but not for long enough to count as a problem."
	case len(c.Suspected) > 0:
		return "The brokers do not refuse it, but the schema registry may."
	case !all.IsComplete():
		return "No problem is known, but not all brokers report everything."
	case len(c.Writes)+len(c.Reads)+len(c.Groups) == 0:
		return "No problem is known, but it has not written or read." + unseen
	case c.Connections == 0:
		return "No problem is known, but it is not connected." + unseen
	case c.In+c.Out == 0 && len(c.Reads)+len(c.Groups) == 0:
		return "No problem is known, but it has not written in the last minute." + unseen
	case len(c.Groups) > 0:
		return "The brokers see no problem with its requests. " + shell.Command("klamm group describe", c.Groups[0]) +
			" shows whether it makes progress."
	}
	return "The brokers see no problem."
}

// SuspectedNote introduces the refusals of the schema registry that may be those of a client.
const SuspectedNote = "The schema registry refused these requests from the same user and host, possibly from this client:"

// SuspectedBeside returns the suspected problems of c, except those already listed for a client in shown.
func SuspectedBeside(shown []klammapi.Client, c klammapi.Client) []klammapi.Problem {
	return slices.DeleteFunc(slices.Clone(c.Suspected), func(p klammapi.Problem) bool {
		isSame := func(own klammapi.Problem) bool { return own.SymptomKey == p.SymptomKey && own.First == p.First }
		return slices.ContainsFunc(shown, func(other klammapi.Client) bool {
			return slices.ContainsFunc(other.Problems, isSame) || slices.ContainsFunc(other.Recent, isSame)
		})
	})
}

// DescribeConnections returns a sentence about where a user is connected, or "" if it is not.
func DescribeConnections(all []klammapi.Client, principal string) string {
	var where []string
	for _, c := range all {
		if c.Principal == principal && c.Connections > 0 {
			where = append(where, shell.Word(c.ID)+" at "+strings.Join(c.Hosts, ", "))
		}
	}
	const most = 5
	switch {
	case len(where) == 0:
		return ""
	case len(where) > most:
		where = append(where[:most], fmt.Sprint(len(where)-most, " more"))
	}
	return "It is connected now: " + strings.Join(where, "; ") + "."
}

// FirstAndMore returns a list for a cell: "orders +2".
func FirstAndMore(list []string) string {
	switch len(list) {
	case 0:
		return "-"
	case 1:
		return list[0]
	}
	return fmt.Sprintf("%s +%d", list[0], len(list)-1)
}
