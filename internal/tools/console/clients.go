package console

import (
	"fmt"
	"net/url"
	"slices"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

const clientsPath = "/clients"

type clientsPage struct {
	Name, Topic string // that select clients; "" for all
	Lead        string
	None        string            // the sentence for an empty list
	Detailed    []klammapi.Client // those with a problem, or with the name
	Others      []klammapi.Client
	Notes       []string
	Scope       string // of what clients report
	all         klammapi.Clients
}

// NoProblem returns the sentences about a client without a problem.
func (p clientsPage) NoProblem(c klammapi.Client) string { return ops.DescribeNoProblem(p.all, c) }

// Suspected returns the problems that a client may have, unless the page has them elsewhere.
func (p clientsPage) Suspected(c klammapi.Client) []klammapi.Problem {
	return ops.SuspectedBeside(p.Detailed, c)
}

// SuspectedNote introduces them.
func (clientsPage) SuspectedNote() string { return ops.SuspectedNote }

// clientsDetailed limits the clients whose problems a page shows. A port scanner can cause hundreds.
const clientsDetailed = 20

func clients(r *request) (any, error) {
	all, err := r.client.Clients(r)
	if err != nil {
		return nil, err
	}
	p := clientsPage{Name: r.url.Query().Get("name"), Topic: r.url.Query().Get("topic"), Notes: ops.ClientNotes(all),
		Scope: ops.ReportedScope, all: all}
	if p.Topic != "" {
		all.Clients = ops.ClientsOfTopic(all.Clients, p.Topic)
	}
	if p.Name != "" {
		if all.Clients, err = ops.ClientsNamed(all, p.Name); err != nil {
			return nil, err
		}
	}
	failing := slices.IndexFunc(all.Clients, func(c klammapi.Client) bool { return len(c.Problems) == 0 })
	if failing < 0 {
		failing = len(all.Clients)
	}
	detailed := failing
	if p.Name != "" {
		detailed = len(all.Clients)
	}
	p.Detailed, p.Others = all.Clients[:min(detailed, clientsDetailed)], all.Clients[min(detailed, clientsDetailed):]
	p.Lead, p.None = clientsSentence(all, failing), noClients(all, p.Topic)
	return p, nil
}

func clientsSentence(all klammapi.Clients, failing int) string {
	text := klammapi.Plural(len(all.Clients), "application")
	if all.OnlyOwn {
		text += " of your own user"
	}
	switch {
	case all.Known == 0:
		return "No broker has reported its clients."
	case failing > 0:
		return fmt.Sprintf("%s, %s with a problem.", text, klammapi.Count(failing))
	case len(all.Clients) > 0: // the page of each says whether there is none
		return text + ". No problem is known."
	}
	return text + "."
}

// noClients returns what an empty list means.
func noClients(all klammapi.Clients, topic string) string {
	who, what := "No application", " has reached a broker."
	if all.OnlyOwn {
		who += " of your own user"
	}
	switch {
	case all.Known == 0:
		return "Not known."
	case topic != "":
		what = " is known to use this topic."
	case len(all.Silent)+len(all.Unaware) > 0:
		what = " has reached a broker that reports its clients."
	}
	return who + what + " The console and klamm's commands are left out."
}

// clientAddress returns the page of a client, which also shows the others of its name.
func clientAddress(c klammapi.ClientKey) string {
	return clientsPath + "?" + url.Values{"name": {c.ShortName()}}.Encode()
}
