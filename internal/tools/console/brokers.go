package console

import (
	"cmp"
	"slices"

	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/tools/ops"
)

// brokerCard is a broker with its work.
type brokerCard struct {
	klammapi.Broker
	Late    bool // it has not reported its status yet
	Written []float64
	Trash   klammapi.Bytes // of deleted topics
}

// Dot returns the class of the dot before the broker's name; "" for a healthy one.
func (b brokerCard) Dot() string {
	switch {
	case b.Dirs != "" || b.DiskState() != "":
		return "bad"
	case b.Silent || b.Away():
		return "warn"
	case b.Late:
		return "off"
	}
	return ""
}

// Departure returns the stage of a broker that leaves.
func (b brokerCard) Departure() ops.Departure { return ops.Departure{Broker: b.ID, Stage: b.Leaving} }

// brokerParts has a part for each broker, so that a silent one does not hide the status of the others.
type brokerParts struct {
	known    []klammapi.Broker
	statuses []*part[klammapi.Broker]
}

// beginBrokers asks the brokers for their status; only those with the given ids if there are any.
func (r *request) beginBrokers(only ...int32) (brokerParts, error) {
	known, err := r.client.KnownBrokers(r)
	b := brokerParts{known: slices.DeleteFunc(known, func(b klammapi.Broker) bool { return only != nil && !slices.Contains(only, b.ID) })}
	for _, one := range b.known {
		b.statuses = append(b.statuses, optional(r, "brokers", func() klammapi.Broker { return r.client.WithStatus(r, one) }))
	}
	return b, err
}

// wait returns the brokers when all have answered, or their time is over.
func (b brokerParts) wait() []klammapi.Broker {
	out := make([]klammapi.Broker, len(b.statuses))
	for i, s := range b.statuses {
		out[i], _ = s.wait()
	}
	return out
}

// list returns the brokers to a builder. Late ones have no status.
func (b brokerParts) list() []klammapi.Broker {
	out := slices.Clone(b.known)
	for i, s := range b.statuses {
		if !s.late {
			out[i] = s.data
		}
	}
	return out
}

func (b brokerParts) cards(t traffic, deleted []klammapi.DeletedTopic) []brokerCard {
	out := make([]brokerCard, len(b.known))
	for i, one := range b.list() {
		out[i] = brokerCard{Broker: one, Late: b.statuses[i].late, Written: t.Brokers[one.ID]}
		for _, d := range deleted {
			out[i].Trash += d.On[one.ID]
		}
	}
	return out
}

func (r *request) beginTrash() *part[[]klammapi.DeletedTopic] {
	return begin(r, "trash", func() ([]klammapi.DeletedTopic, error) { return r.client.DeletedTopics(r.part) })
}

func (r *request) beginTrashRules() *part[klammapi.TrashRules] {
	return optional(r, "rules", func() klammapi.TrashRules { return r.client.TrashRules(r.part) })
}

type brokersPage struct {
	Brokers    []brokerCard
	Rules      klammapi.TrashRules
	Partitions *klammapi.PartitionCounts // nil if they are unknown
	Backup     *klammapi.Bucket          // nil if no broker has reported one
}

// Denied returns why the user gets no status of the brokers, or "".
func (p brokersPage) Denied() string { return statusDenied(p.Brokers...) }

// Unreported returns why the status of some broker is not known, or "".
func (p brokersPage) Unreported() string {
	if !slices.ContainsFunc(p.Brokers, func(b brokerCard) bool { return b.Started.IsZero() }) {
		return ""
	}
	return cmp.Or(p.Denied(), "Not all brokers have reported their status.")
}

// beginLastAddresses asks for the addresses of the brokers that are down.
func (r *request) beginLastAddresses(known []klammapi.Broker) *part[map[int32]string] {
	return optional(r, "addresses", func() map[int32]string {
		addresses := map[int32]string{}
		for _, b := range known {
			if b.Away() {
				addresses[b.ID] = r.client.LastAddress(r.part, b.ID)
			}
		}
		return addresses
	})
}

// beginDepartures asks which brokers leave the cluster.
func (r *request) beginDepartures(known []klammapi.Broker) *part[map[int32]klammapi.Stage] {
	return optional(r, "departures", func() map[int32]klammapi.Stage { return r.client.Departures(r.part, known) })
}

func brokers(r *request) builder {
	t, deleted, rules := r.beginTraffic(), r.beginTrash(), r.beginTrashRules()
	all, err := r.beginBrokers()
	addresses, stages := r.beginLastAddresses(all.known), r.beginDepartures(all.known)
	return func() (any, error) {
		p := brokersPage{Brokers: all.cards(t.value(), deleted.value()), Rules: rules.value()}
		for i, b := range p.Brokers {
			p.Brokers[i].LastAddress, p.Brokers[i].Leaving = addresses.value()[b.ID], stages.value()[b.ID]
		}
		p.Backup = finding.State{Brokers: all.list()}.Bucket()
		if counts, err := r.counts.get(); err == nil {
			p.Partitions = counts
		}
		return p, err
	}
}
