package console

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/tools/ops"
)

type controllerView struct {
	ops.ControllerReport
	Problem       string        // the reason why the controller's report is missing
	All           bool          // also events without a change
	Most, Longest time.Duration // of an event, with and without its waiting time
	Half          time.Duration // median
	MostWaited    time.Duration
	Took          []moment // milliseconds of the events, oldest first
	Waited        []moment
	PerWrite      []moment  // milliseconds for each operation of the store
	Since         time.Time // of the first event
	Partitions    *klammapi.PartitionCounts
	Leaders       []leaderRow
	MostLeads     int
	Terms         []term
	Succession    string                 // what happens if the controller stops; "" if that is not known
	LastLoss      *klammapi.MemberChange // the last broker that left; nil for none
}

type leaderRow struct {
	Broker         int32
	Leads, Prefers int
}

func controllerPage(r *request) builder {
	report := begin(r, "report", func() (*ops.ControllerReport, error) { return r.client.Controller(r.part) })
	t, standings := r.beginTraffic(), r.beginStandings()
	cluster, unknown := r.client.Conn.Cluster(r)
	return func() (any, error) {
		counts, err := r.counts.get()
		if err := cmp.Or(unknown, err); err != nil {
			return nil, err
		}
		p := controllerView{All: r.query("all") != "", Partitions: counts}
		if c, err := report.get(); err == nil {
			p.ControllerReport = *c
		} else { // the rest of the page is still shown
			p.Controller, p.Problem = cluster.Controller, sentence(err)
		}
		p.addMembers(t.value().members, r.o.Now())
		p.Succession = succession(finding.State{Standings: standings.value()}, len(cluster.Brokers))
		p.measure()
		p.addLeaders()
		return p, nil
	}
}

func succession(s finding.State, brokers int) string {
	switch v := s.Voters(); {
	case len(s.Standings) == 0:
		return ""
	case s.StoreLost():
		return "No broker can take over, because the coordination store is lost."
	case brokers < 2:
		return "It is the only broker that runs."
	case v.All() > 0 && v.Spare() == 0:
		return "If another broker with an etcd member stops, etcd loses its quorum, and no broker can take over."
	}
	return "If it stops, another broker takes over."
}

// addMembers adds the former controllers, and the last broker that left.
func (p *controllerView) addMembers(members []klammapi.MemberChange, now time.Time) {
	p.Terms = termsOf(members, now)
	for i, m := range members {
		if m.Kind == klammapi.Left && m.Leaders > 0 {
			p.LastLoss = &members[i]
		}
	}
}

// measure fills in the figures about events.
func (p *controllerView) measure() {
	if !p.All { // most events are answers of brokers
		p.Events = slices.DeleteFunc(slices.Clone(p.Events), func(e ops.ControllerEvent) bool { return e.Writes == 0 })
	}
	var took []time.Duration
	for _, e := range slices.Backward(p.Events) {
		p.Most = max(p.Most, e.Waited+e.Worked)
		p.MostWaited = max(p.MostWaited, e.Waited)
		took = append(took, e.Worked)
		p.Took = append(p.Took, moment{e.At, milliseconds(e.Worked)})
		p.Waited = append(p.Waited, moment{e.At, milliseconds(e.Waited)})
		if e.Writes > 0 {
			p.PerWrite = append(p.PerWrite, moment{e.At, milliseconds(e.Worked) / float64(e.Writes)})
		}
	}
	if len(took) > 0 {
		p.Since = p.Events[len(p.Events)-1].At
		slices.Sort(took)
		p.Half, p.Longest = took[len(took)/2], took[len(took)-1]
	}
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// addLeaders adds the number of partitions that each broker leads.
func (p *controllerView) addLeaders() {
	for _, id := range slices.Sorted(maps.Keys(p.Partitions.Brokers)) {
		n := p.Partitions.Brokers[id]
		if n.Leads+n.Prefers > 0 {
			p.Leaders = append(p.Leaders, leaderRow{id, n.Leads, n.Prefers})
			p.MostLeads = max(p.MostLeads, n.Leads, n.Prefers)
		}
	}
}
