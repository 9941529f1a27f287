package console

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/ops"
)

// brokerPage is the page of one broker. A broker that is away has only what the others know about it.
type brokerPage struct {
	brokerCard
	Runs     string // the release, such as "klamm 1.0"
	Behind   int    // copies on this broker that are not in sync
	Waits    []brokerWait
	Dirs     []ops.LogDir
	Largest  []ops.StoredPartition
	Leads    []ledTopic
	Topics   int // with a partition that this broker leads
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

// ledTopic is a topic with the partitions that a broker leads.
type ledTopic struct {
	Topic      string
	Partitions ops.Brokers
	Bytes      ops.Bytes
}

const (
	largestShown = 10
	namesShown   = 5
)

func broker(r *request) (any, error) {
	id, err := r.brokerID()
	if err != nil {
		return nil, err
	}
	var list []ops.Broker
	var parts []ops.PartitionState
	var deletions []ops.Deletion
	var leftovers []ops.Leftover
	var deleted []ops.DeletedTopic
	var t traffic
	var errs [2]error
	together(
		func() { list, errs[0] = r.client.BrokerList(r) },
		func() { parts, errs[1] = r.client.Partitions(r, "") },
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
	for _, x := range parts {
		if slices.Contains(x.Copies, id) && !slices.Contains(x.InSync, id) {
			p.Behind++
		}
	}
	p.Waits = waitsFor(id, parts, deletions, leftovers)
	if !p.Away() {
		p.ask(r, parts)
	}
	return p, nil
}

// ask fills in the answers of the broker itself.
func (p *brokerPage) ask(r *request, parts []ops.PartitionState) {
	var stored []ops.StoredPartition
	var errs [2]error
	together(
		func() { p.Runs = r.client.Runs(r.part, p.ID) },
		func() { p.Clients = r.client.Connections(r.part, p.ID) },
		func() { p.Loggers, _ = r.client.Loggers(r.part, p.ID) }, // the settings have the same error
		func() { p.Dirs, stored, errs[0] = r.client.Stored(r.part, p.ID) },
		func() { p.Settings, errs[1] = r.client.BrokerSettings(r.part, p.ID) },
	)
	for _, err := range errs {
		if err != nil {
			p.Problems = append(p.Problems, sentence(err))
		}
	}
	p.Settings = slices.DeleteFunc(p.Settings, func(s ops.Setting) bool { return s.Source == "default" })
	p.Leads = led(p.ID, parts, stored)
	p.Topics = len(p.Leads)
	p.Leads = p.Leads[:min(len(p.Leads), rowsShown)]
	p.Largest = stored[:min(len(stored), largestShown)]
	p.Largest = slices.DeleteFunc(p.Largest, func(s ops.StoredPartition) bool { return s.Bytes == 0 })
}

// led returns the topics with partitions that a broker leads, the largest first.
func led(id int32, parts []ops.PartitionState, stored []ops.StoredPartition) []ledTopic {
	type key struct {
		topic     string
		partition int32
	}
	sizes := map[key]ops.Bytes{}
	for _, s := range stored {
		sizes[key{s.Topic, s.Partition}] = s.Bytes
	}
	at := map[string]int{}
	var out []ledTopic
	for _, x := range parts {
		if x.Leader != id {
			continue
		}
		i, ok := at[x.Topic]
		if !ok {
			i = len(out)
			at[x.Topic] = i
			out = append(out, ledTopic{Topic: x.Topic})
		}
		out[i].Partitions = append(out[i].Partitions, x.Partition)
		out[i].Bytes += sizes[key{x.Topic, x.Partition}]
	}
	slices.SortFunc(out, func(a, b ledTopic) int { return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Topic, b.Topic)) })
	return out
}

// waitsFor returns the things that wait for a broker, those with data that cannot be read first.
func waitsFor(id int32, parts []ops.PartitionState, deletions []ops.Deletion, leftovers []ops.Leftover) []brokerWait {
	var offline, missing, deleting, removing []string
	for _, x := range parts {
		name := fmt.Sprintf("%s-%d", x.Topic, x.Partition)
		switch {
		case x.Leader < 0 && slices.Contains(x.InSync, id):
			offline = append(offline, name)
		case slices.Contains(x.Copies, id) && !slices.Contains(x.InSync, id):
			missing = append(missing, name)
		}
	}
	for _, d := range deletions {
		if slices.ContainsFunc(d.Reasons, func(r ops.DeletionReason) bool { return r.Broker != nil && *r.Broker == id }) {
			deleting = append(deleting, d.Topic)
		}
	}
	for _, l := range leftovers {
		removing = append(removing, l.Topic)
	}
	var out []brokerWait
	add := func(names []string, w brokerWait) {
		if len(names) > 0 {
			w.Means += " " + some(names)
			out = append(out, w)
		}
	}
	add(offline, brokerWait{true, ops.Plural(len(offline), "partition") + " without a leader", "They cannot be read or written until a broker with a complete copy is back. This broker has one.", "/topics", "Topics"})
	add(missing, brokerWait{false, ops.Plural(len(missing), "partition") + " with a copy that is not in sync", "They can be read and written. The copy is completed when the broker is back.", "/topics", "Topics"})
	add(deleting, brokerWait{false, ops.Plural(len(deleting), "deletion") + " waiting", "They go on when the broker answers.", "/deletions", "See why"})
	add(removing, brokerWait{false, ops.Plural(len(removing), "deleted topic") + " with files on this broker", "The broker removes the files when it is back.", "/deletions", "Deletions"})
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
