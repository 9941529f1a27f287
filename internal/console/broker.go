package console

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/ops"
)

// brokerPage is the page of one broker. For a broker that is away, the data comes from the others.
type brokerPage struct {
	brokerCard
	Runs     string // the release, such as "klamm 1.0"
	Behind   int    // copies on this broker that are not in sync
	Waits    []brokerWait
	Stored   ops.Storage
	Settings []ops.Setting
	Clients  []ops.Connections
	Loggers  []ops.Logger
	Problems []string // why some of it is missing
}

// Gone reports whether the broker is down.
func (b brokerPage) Gone() bool { return b.Away() }

// brokerWait is something that waits until the broker is back, or has caught up.
type brokerWait struct {
	Bad       bool // data cannot be read or written until then
	What      string
	Means     string
	Link, Act string
}

const namesShown = 5

func broker(r *request) (any, error) {
	id, err := r.brokerID()
	if err != nil {
		return nil, err
	}
	var list []ops.Broker
	var waiting ops.Waiting
	var deletions []ops.Deletion
	var leftovers []ops.Leftover
	var deleted []ops.DeletedTopic
	var t traffic
	var errs [2]error
	together(
		func() { list, errs[0] = r.client.BrokerList(r) },
		func() { waiting, errs[1] = r.client.WaitingFor(r, id) },
		func() { deletions, _ = r.client.Deletions(r.part) }, // only klamm's controllers know them
		func() { leftovers, _ = r.client.Leftovers(r.part) },
		func() { deleted, _ = r.client.DeletedTopics(r.part) },
		func() { t = r.traffic() },
	)
	if err := errors.Join(errs[:]...); err != nil {
		return nil, err
	}
	leftovers = slices.DeleteFunc(leftovers, func(l ops.Leftover) bool { return l.Broker != id })
	at := slices.IndexFunc(list, func(b ops.Broker) bool { return b.ID == id })
	if at < 0 && len(leftovers) == 0 {
		return nil, &ops.Error{Kind: ops.NotFound, Text: fmt.Sprintf("there is no broker %d", id), Next: "No partition has a copy on it, and nothing waits for it."}
	}
	p := brokerPage{brokerCard: brokerCard{Broker: ops.Broker{ID: id, Address: ops.AwayAddress, Bytes: -1, Free: -1, Total: -1}}}
	if at >= 0 {
		p.brokerCard = cards(list[at:at+1], t, deleted)[0]
	}
	p.Behind, p.Waits = waiting.Behind.Count, waitsFor(id, waiting, deletions, leftovers)
	if !p.Away() {
		p.ask(r)
	}
	return p, nil
}

// ask fills in the answers of the broker itself.
func (p *brokerPage) ask(r *request) {
	var errs [2]error
	together(
		func() { p.Runs = r.client.Runs(r.part, p.ID) },
		func() { p.Clients = r.client.Connections(r.part, p.ID) },
		func() { p.Loggers, _ = r.client.Loggers(r.part, p.ID) }, // the settings have the same error
		func() { p.Stored, errs[0] = r.client.Storage(r.part, p.ID) },
		func() { p.Settings, errs[1] = r.client.ChangedBrokerSettings(r.part, p.ID) },
	)
	for _, err := range errs {
		if err != nil {
			p.Problems = append(p.Problems, sentence(err))
		}
	}
}

// waitsFor returns the things that wait for a broker, those with data that cannot be read first.
func waitsFor(id int32, partitions ops.Waiting, deletions []ops.Deletion, leftovers []ops.Leftover) []brokerWait {
	offline, missing := partitions.Offline, partitions.Behind
	var deleting, removing []string
	for _, d := range deletions {
		if slices.ContainsFunc(d.Reasons, func(r ops.DeletionReason) bool { return r.Broker != nil && *r.Broker == id }) {
			deleting = append(deleting, d.Topic)
		}
	}
	for _, l := range leftovers {
		removing = append(removing, l.Topic)
	}
	var out []brokerWait
	add := func(names []string, count int, w brokerWait) {
		if len(names) > 0 {
			w.Means += " " + firstNames(names, count) + "."
			out = append(out, w)
		}
	}
	add(offline.First, offline.Count, brokerWait{true, ops.Plural(offline.Count, "partition") + " without a leader", "They cannot be read or written until a broker with a complete copy is back. This broker has one.", "/topics", "Topics"})
	add(missing.First, missing.Count, brokerWait{false, ops.Plural(missing.Count, "partition") + " with a copy that is not in sync", "They can be read and written. The copy is completed when the broker is back.", "/topics", "Topics"})
	add(deleting, len(deleting), brokerWait{false, ops.Plural(len(deleting), "deletion") + " waiting", "They continue when the broker answers.", "/deletions", "See why"})
	add(removing, len(removing), brokerWait{false, ops.Plural(len(removing), "deleted topic") + " with files on this broker", "The broker removes the files when it is back.", "/deletions", "Deletions"})
	return out
}

// some lists the first of many names.
func some(names []string) string { return someNames(names) + "." }

// someNames is some without the full stop.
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
