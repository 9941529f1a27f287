package console

import (
	"cmp"
	"errors"
	"fmt"
	"html/template"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/config"
	"klamm/internal/klammapi"
	"klamm/internal/tools/console/ownbroker"
	"klamm/internal/tools/ops"
)

// brokerPage is the page of one broker. For a broker that is away, the data comes from the others.
type brokerPage struct {
	brokerCard
	Behind   int // copies on this broker that are not in sync
	Waits    []brokerWait
	Stored   klammapi.Storage
	Settings []ops.Setting
	Clients  []klammapi.Connections
	Loggers  []ops.Logger
	// Unknown has the reasons why answers are missing, and "" for those that have arrived.
	Unknown struct{ Stored, Settings, Clients, Loggers, Waits string }
}

// Gone reports whether the broker is down.
func (b brokerPage) Gone() bool { return b.Away() }

// IsBeingRemoved reports whether the operator has said that the broker will not return.
func (b brokerPage) IsBeingRemoved() bool { return b.Leaving == klammapi.BeingRemoved }

// LedRows returns the rows of the topics that the broker leads. A template would take several times as long.
func (b brokerPage) LedRows() template.HTML {
	var rows strings.Builder
	for _, t := range b.Stored.Leads {
		rows.WriteString(storedRow(t.Topic, "break", t.Partitions.String(), t.Bytes))
	}
	return template.HTML(rows.String())
}

// LargestRows returns the rows of the broker's largest partitions.
func (b brokerPage) LargestRows() template.HTML {
	var rows strings.Builder
	for _, p := range b.Stored.Largest {
		rows.WriteString(storedRow(p.Topic, "n", strconv.Itoa(int(p.Partition)), p.Bytes))
	}
	return template.HTML(rows.String())
}

func storedRow(topic, class, partitions string, size klammapi.Bytes) string {
	esc := template.HTMLEscapeString
	return `<tr><td class="break"><a class="name" href="` + esc(topicAddress(topic)) + `?tab=partitions">` + esc(topic) + `</a></td><td class="` + class + `">` +
		partitions + `</td><td class="n nowrap">` + size.String() + `</td></tr>`
}

// brokerWait is something that waits until the broker is back, or has caught up.
type brokerWait struct {
	Bad       bool // data cannot be read or written until then
	What      string
	Means     string
	Link, Act string
}

const namesShown = 5

func broker(r *request) builder {
	id, err := r.brokerID()
	if err != nil {
		return built(nil, err)
	}
	t, leftovers := r.beginTraffic(), r.beginLeftovers()
	one, err := r.beginBrokers(id)
	waiting, waitingErr := r.waitingFor(id)
	if err := errors.Join(err, waitingErr); err != nil {
		return built(nil, err)
	}
	addresses, stages := r.beginLastAddresses(one.known), r.beginDepartures(one.known)
	answers := optional(r, "answers", func() (p brokerPage) {
		if len(one.known) > 0 && !one.known[0].Away() {
			p.Broker = one.wait()[0]
			p.ask(r)
		}
		return p
	})
	return func() (any, error) {
		left := slices.DeleteFunc(slices.Clone(leftovers.value()), func(l klammapi.Leftover) bool { return l.Broker != id })
		if len(one.known)+len(left) == 0 {
			return nil, r.noBroker(id, leftovers.failure())
		}
		p := answers.value()
		runs := p.Runs
		p.brokerCard = brokerCard{Broker: klammapi.Broker{ID: id, Address: klammapi.AwayAddress, Bytes: -1, Free: -1, Total: -1}}
		if len(one.known) > 0 {
			p.brokerCard = one.cards(t.value(), nil)[0]
		}
		p.Runs, p.LastAddress, p.Leaving = cmp.Or(runs, p.Runs), addresses.value()[id], stages.value()[id]
		p.Behind, p.Waits = waiting.Behind.Count, waitsFor(id, waiting, r.deletions.value(), left) // only klamm's controllers know the deletions
		p.Unknown.Waits = reason(cmp.Or(r.deletions.failure(), leftovers.failure()))
		return p, nil
	}
}

// noBroker returns the error for a broker that does not run, and to which nothing refers that the user has seen.
func (r *request) noBroker(id int32, leftovers error) error {
	e := &ops.Error{Kind: ops.NotFound, Text: fmt.Sprintf("broker %d is not running", id)}
	switch {
	case r.session.user != "":
		e.Next = "It may still have replicas. " + onlyDescribed
	case leftovers != nil:
		e.Next = "No partition has a replica on it. Whether it has files of deleted topics is not known. " + reason(leftovers)
	default:
		e.Text, e.Next = fmt.Sprintf("there is no broker %d", id), "No partition has a replica on it, and nothing waits for it."
	}
	return e
}

// waitingFor returns the partitions that wait for a broker. It asks only if the counts show that any wait.
func (r *request) waitingFor(id int32) (klammapi.Waiting, error) {
	counts, err := r.client.Counts(r)
	if err != nil || counts.NotInSync+counts.Leaderless == 0 {
		return klammapi.Waiting{}, err
	}
	return ownbroker.Of(r.client).WaitingFor(r, id)
}

// ask fills in the answers of the broker itself.
func (p *brokerPage) ask(r *request) {
	var clients, loggers, stored, settings error
	together(
		func() {
			if p.Runs == "" || p.Runs == "Kafka" { // the status has no release
				p.Runs = r.client.Runs(r.part, p.ID)
			}
		},
		func() { p.Clients, clients = ops.ConnectionsOf(r.part, r.client.Conn, p.ID) },
		func() { p.Loggers, loggers = r.client.Loggers(r.part, p.ID) },
		func() { p.Stored, stored = r.client.Storage(r.part, p.ID) },
		func() { p.Settings, settings = r.client.ChangedBrokerSettings(r.part, p.ID) },
	)
	p.Unknown.Clients, p.Unknown.Loggers = reason(clients), reason(loggers)
	p.Unknown.Stored, p.Unknown.Settings = reason(stored), reason(settings)
}

// waitsFor returns the things that wait for a broker, those with data that cannot be read first.
func waitsFor(id int32, partitions klammapi.Waiting, deletions []klammapi.Deletion, leftovers []klammapi.Leftover) []brokerWait {
	offline, missing := partitions.Offline, partitions.Behind
	var deleting, removing []string
	for _, d := range deletions {
		if slices.ContainsFunc(d.Reasons, func(r klammapi.DeletionReason) bool { return r.Broker != nil && *r.Broker == id }) {
			deleting = append(deleting, d.Topic)
		}
	}
	for _, l := range leftovers {
		removing = append(removing, l.Topic)
	}
	var out []brokerWait
	add := func(names []string, count int, w brokerWait) {
		if len(names) > 0 {
			w.Means += " Affected: " + firstNames(names, count) + "."
			out = append(out, w)
		}
	}
	add(offline.First, offline.Count, brokerWait{true, klammapi.Plural(offline.Count, "partition") + " offline", "They cannot be read or written until an in-sync replica is back. This broker has one.", "/topics", "Topics"})
	add(missing.First, missing.Count, brokerWait{false, klammapi.Plural(missing.Count, "partition") + " under-replicated", "They can be read and written. The replica catches up when the broker is back.", "/topics", "Topics"})
	add(deleting, len(deleting), brokerWait{false, klammapi.Plural(len(deleting), "deletion") + " waiting", "They continue when the broker answers.", "/deletions", "See why"})
	add(removing, len(removing), brokerWait{false, klammapi.Plural(len(removing), "deleted topic") + " with files on this broker", "The broker removes the files when it is back.", "/deletions", "Deletions"})
	return out
}

// someNames lists the first of many names.
func someNames(names []string) string { return firstNames(names, len(names)) }

// firstNames lists the first names of a list with the given length.
func firstNames(names []string, length int) string {
	shown := names[:min(len(names), namesShown)]
	text := strings.Join(shown, ", ")
	if more := length - len(shown); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// About describes a setting. It returns "" for one that klamm does not know.
func (brokerPage) About(key string) string {
	if d, ok := config.LookupBroker(key); ok {
		return d.Doc
	}
	return ""
}
