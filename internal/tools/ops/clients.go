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
	facts, silent, unaware := c.clientFacts(ctx, cluster.Brokers, q)
	hasSigns := func(page klammapi.ClientsPage) bool { return len(page.Clients)+len(page.Lookalikes) > 0 }
	if q.Troubled && slices.ContainsFunc(facts.Reports, hasSigns) { // the other rows show whether it is a problem
		facts, silent, unaware = c.clientFacts(ctx, cluster.Brokers, klammapi.ClientsQuery{})
	}
	if lacksTopic(facts.Reports) { // without these, the next step is only less exact
		facts.Topics, _ = c.TopicNames(ctx)
		trash, _ := c.DeletedTopics(ctx)
		for _, t := range trash {
			facts.Trash = append(facts.Trash, t.Topic)
		}
	}
	all := finding.JudgeClients(facts)
	all.Silent, all.Unaware = silent, unaware
	if q.Troubled {
		all.Clients = slices.DeleteFunc(all.Clients, func(c klammapi.Client) bool { return len(c.Problems) == 0 })
	}
	return all, nil
}

func (c *Client) clientFacts(ctx context.Context, brokers []int32, q klammapi.ClientsQuery) (f finding.ClientFacts,
	silent, unaware klammapi.Brokers) {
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
			f.Reports = append(f.Reports, pages[i])
		case isNotKlamm(err):
			unaware = append(unaware, brokers[i])
		default:
			silent = append(silent, brokers[i])
		}
	}
	f.Complete = len(f.Reports) == len(brokers)
	return f, silent, unaware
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
func ClientsNamed(all []klammapi.Client, name string) ([]klammapi.Client, error) {
	var named []klammapi.Client
	var names []string
	for _, c := range all {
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
	next := "klamm client list shows all."
	if nearest := spelling.Nearest(name, names); nearest != "" {
		next = "Did you mean: " + shell.Command("klamm client describe", nearest)
	}
	return nil, &Error{Kind: NotFound,
		Text: fmt.Sprintf("the brokers have seen no client with the user, client id or host %q", name), Next: next}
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
	failsAt := func(p klammapi.Problem) bool { return p.Resource == "topic" && p.Subject == topic }
	return slices.DeleteFunc(slices.Clone(all), func(c klammapi.Client) bool {
		uses := slices.Contains(c.Writes, topic) || slices.Contains(c.Reads, topic)
		return !uses && !slices.ContainsFunc(c.Problems, failsAt)
	})
}

// ClientNotes returns sentences about what a list of clients may lack.
func ClientNotes(all klammapi.Clients) (notes []string) {
	if all.Known > 0 && all.Known.Duration() < 24*time.Hour {
		notes = append(notes,
			fmt.Sprintf("A broker forgets its clients when it restarts. The last one has started %s ago.", all.Known))
	} else if all.Known > 0 {
		notes = append(notes, "These are the clients of the last day.")
	}
	if len(all.Silent) > 0 {
		notes = append(notes, fmt.Sprintf("No response from broker %s, whose clients may be missing.", all.Silent))
	}
	if len(all.Unaware) > 0 {
		notes = append(notes,
			fmt.Sprintf("No reports from broker %s: Kafka does not report clients.", all.Unaware))
	}
	if all.OnlyOwn {
		notes = append(notes, "Without DESCRIBE on the cluster, you only see the clients of your own user.")
	}
	return notes
}

// DescribeNoProblem returns the sentences about a client without a problem. Some libraries ask for metadata once, and
// then only try the advertised address, so one that has done nothing may still fail.
func DescribeNoProblem(c klammapi.Client) string {
	if len(c.Writes)+len(c.Reads)+len(c.Groups) > 0 {
		return "The brokers see no problem."
	}
	return "The brokers see no problem, but it has not written or read. If it should have, check that it reaches the " +
		"advertised addresses of its listener."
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
