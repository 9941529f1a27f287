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
	Detailed    []klammapi.Client // those with a problem, or with the name
	Others      []klammapi.Client
	Notes       []string
	Scope       string // of what clients report
}

// clientsDetailed limits the clients whose problems a page shows. A port scanner can cause hundreds.
const clientsDetailed = 20

func clients(r *request) (any, error) {
	all, err := r.client.Clients(r)
	if err != nil {
		return nil, err
	}
	p := clientsPage{Name: r.url.Query().Get("name"), Topic: r.url.Query().Get("topic"), Notes: ops.ClientNotes(all),
		Scope: ops.ReportedScope}
	if p.Topic != "" {
		all.Clients = ops.ClientsOfTopic(all.Clients, p.Topic)
	}
	if p.Name != "" {
		if all.Clients, err = ops.ClientsNamed(all.Clients, p.Name); err != nil {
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
	p.Lead = klammapi.Plural(len(all.Clients), "application") + "."
	if failing > 0 {
		p.Lead = fmt.Sprintf("%s, %s with a problem.", klammapi.Plural(len(all.Clients), "application"), klammapi.Count(failing))
	} else if len(all.Clients) > 0 {
		p.Lead += " The brokers see no problem."
	}
	return p, nil
}

// clientAddress returns the page of a client, which also shows the others of its name.
func clientAddress(c klammapi.ClientKey) string {
	return clientsPath + "?" + url.Values{"name": {c.ShortName()}}.Encode()
}
