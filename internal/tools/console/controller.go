package console

import (
	"cmp"
	"fmt"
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
	Succession    string  // what happens if the controller stops; "" if that is not known
	Candidates    []int32 // the brokers in the chart of the terms

	lastLoss   *klammapi.MemberChange // the last broker that left; nil for none
	unreported klammapi.Brokers       // live brokers that have not reported their history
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
		p.addCandidates(cluster.Brokers)
		p.unreported = t.value().Without
		return p, nil
	}
}

func succession(s finding.State, brokers int) string {
	switch v := s.Voters(); {
	case len(s.Standings) == 0:
		return ""
	case s.StoreLost():
		return "No broker can take over, because the metadata store is unavailable."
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
		if m.Kind == klammapi.Left {
			p.lastLoss = &members[i]
		}
	}
}

// addCandidates lists the brokers that run, have replicas, or have been the controller.
func (p *controllerView) addCandidates(live []int32) {
	p.Candidates = slices.AppendSeq(slices.Clone(live), maps.Keys(p.Partitions.Brokers))
	for _, t := range p.Terms {
		p.Candidates = append(p.Candidates, t.Broker)
	}
	slices.Sort(p.Candidates)
	p.Candidates = slices.Compact(p.Candidates)
}

// Lead returns the term of the controller and the state of its queue.
func (p controllerView) Lead(now time.Time) string {
	if p.Problem != "" {
		return "It has not reported its state."
	}
	text := fmt.Sprintf("Epoch %d.", p.Epoch)
	if n := len(p.Terms); n > 0 && p.Terms[n-1].Epoch == p.Epoch {
		text = fmt.Sprintf("Since %s, epoch %d.", when(now, p.Terms[n-1].From), p.Epoch)
	}
	if p.Queue > 0 {
		return text + " " + klammapi.Plural(p.Queue, "event") + " waiting."
	}
	return text + " Its event queue is empty."
}

// LastLoss returns what happened when the last broker left. Only the controller of that time remembers it.
func (p controllerView) LastLoss(now time.Time) string {
	switch m := p.lastLoss; {
	case slices.Contains(p.unreported, p.Controller):
		return "It is not known whether a broker has left: the controller has not reported its history."
	case m == nil:
		return "No broker has left since the controller was elected."
	case m.Leaders == 0:
		return fmt.Sprintf("Broker %d left at %s.", m.Broker, when(now, m.At))
	default:
		return fmt.Sprintf("When broker %d left at %s, %s got another leader in %s.", m.Broker, when(now, m.At),
			klammapi.Plural(m.Leaders, "partition"), short(m.Took))
	}
}

// Changes returns how often the controller has changed.
func (p controllerView) Changes() string {
	text := "No change since the brokers started."
	switch n := len(p.Terms); {
	case n == 0:
		text = "Not known."
	case n > 1:
		text = klammapi.Plural(n-1, "change") + " since the brokers started."
	}
	if len(p.unreported) > 0 {
		text += " The history of " + p.unreported.Named() + " is missing."
	}
	return text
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
