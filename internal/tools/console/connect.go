package console

import (
	"context"
	"net/url"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/tools/connect"
	"klamm/internal/tools/console/fetcher"
	"klamm/internal/tools/ops"
)

const connectPath = "/connect"

type connectPage struct {
	klammapi.Connect
	Name, Topic string // that select a connector and a status topic; "" for all
	Lead        string
}

// Address returns the page of a connector, or the list for "".
func (p connectPage) Address(name string) string { return connectorAddress(name, p.Topic) }

func connectorAddress(name, topic string) string {
	q := url.Values{}
	if name != "" {
		q.Set("name", name)
	}
	if topic != "" {
		q.Set("topic", topic)
	}
	if len(q) == 0 {
		return connectPath
	}
	return connectPath + "?" + q.Encode()
}

func connectors(r *request) (any, error) {
	p := connectPage{Name: r.query("name"), Topic: r.query("topic")}
	groups, groupsErr := r.client.Groups(r, "")
	var err error
	p.Connect, err = r.readConnect(r, groups, p.Topic)
	if ops.LacksMemory(err) {
		return nil, err
	}
	if groupsErr != nil {
		p.Unknown = append(p.Unknown, "The workers and the consumer lag are not known. "+reason(groupsErr))
	}
	if p.Lead = connectSentence(p.Connect); p.Name == "" {
		return p, nil
	}
	p.Connect, err = connect.Named(p.Connect, p.Name)
	return p, err
}

// readConnect reads status topics within the memory of a read, and without the fields of web.mask.
func (r *request) readConnect(ctx context.Context, groups []klammapi.Group, topic string) (klammapi.Connect, error) {
	meter := r.session.newMeter()
	defer meter.Close()
	mask := func(topic string) func(*kgo.Record) {
		hidden := r.hiddenFields(ctx, r.session, topic)
		return func(rec *kgo.Record) { hidden.apply(rec, "") }
	}
	return connect.Reader{Client: r.client, Fetcher: fetcher.Fetcher{Client: r.client, Meter: meter}, Meter: meter,
		Mask: mask, Searches: &r.session.searches}.Read(ctx, groups, topic)
}

// beginConnect asks for the connectors of the overview, if there is a sign of Connect.
func (r *request) beginConnect(groups *part[[]klammapi.Group]) *part[klammapi.Connect] {
	return optional(r, "groups", func() (all klammapi.Connect) {
		usual := r.someTopics(klammapi.TopicQuery{First: []string{connect.DefaultTopic}, OnlyFirst: true})
		if listed, _ := groups.wait(); connect.HasWorkers(listed) || len(usual.Topics) > 0 {
			all, _ = r.readConnect(r.part, listed, "") // Unknown has the reason
		}
		return all
	})
}

func connectSentence(all klammapi.Connect) string {
	n, failed, orphaned := 0, 0, 0
	isOrphaned := func(t klammapi.ConnectTask) bool { return t.Orphaned() }
	for _, cluster := range all.Clusters {
		for _, c := range cluster.Connectors {
			if n++; c.Failure() != nil {
				failed++
			} else if c.Orphaned() || slices.ContainsFunc(c.Tasks, isOrphaned) {
				orphaned++
			}
		}
	}
	switch {
	case n == 0 && len(all.Unknown) > 0:
		return "The connectors are not known."
	case len(all.Clusters) == 0:
		return connect.NoneFound
	}
	text := klammapi.Plural(n, "connector") + "."
	if failed > 0 {
		text += " " + counted(failed, "has", "have") + " a failure."
	}
	if orphaned > 0 {
		text += " " + counted(orphaned, "has", "have") + " lost a worker."
	}
	return text
}
