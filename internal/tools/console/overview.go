package console

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/tools/auditlog"
	"klamm/internal/tools/console/ownbroker"
	"klamm/internal/tools/ops"
)

type overviewPage struct {
	Headline, Lead string
	Findings       []Finding
	MoreFindings   int // left out of Findings
	FailingClients int // also those that are no warning
	Traffic        traffic
	Partitions     *klammapi.PartitionCounts
	Brokers        []brokerCard
	Busiest        []topicRow
	Happened       []happening
	ChangesUnknown string   // why Happened lacks the audit log, or ""
	Unchecked      []string // sentences about where a problem could not be seen
}

type topicRow struct {
	klammapi.Topic
	Written []float64 // bytes a second, by minute
	Read    float64
}

const (
	busiestShown = 8
	changesShown = 8
	// If fewer topics are written, the largest of this number of topics follow.
	largestOf = 50
)

func overview(r *request) builder {
	t, behind, trash := r.beginTraffic(), r.beginBehind(), r.beginTrash()
	busiest := begin(r, "busiest", func() ([]topicRow, error) {
		written, _ := t.wait()
		return r.busiest(written)
	})
	groups := begin(r, "groups", func() ([]klammapi.Group, error) { return r.client.Groups(r.part, "") }) // users without the permission still see the rest
	changes := r.beginChanges(r.part, klammapi.ChangeQuery{Last: 8 * changesShown})                       // throttles are folded
	connectors := r.beginConnect(groups)
	brokers, err := r.beginBrokers()
	standings := r.beginStandings()
	noted := optional(r, "noted", func() []klammapi.NotedLogs { return r.client.NotedLogs(r.part, brokers.wait()) })
	atRisk := begin(r, "noted", func() (klammapi.TopicsAtRisk, error) { return ownbroker.Of(r.client).TopicsAtRisk(r.part) })
	throttle := optional(r, "throttle", func() klammapi.Bytes { return r.client.LeftThrottle(r.part, brokers.wait()) })
	failing := begin(r, "clients", func() (klammapi.Clients, error) { return r.client.FailingClients(r.part) })
	recoveries := optional(r, "recoveries", func() []klammapi.Recovery {
		if counts, err := r.client.Counts(r.part); err != nil || counts.Leaderless == 0 {
			return nil
		}
		return r.client.Recoveries(r.part)
	})
	offline := optional(r, "recoveries", func() klammapi.TopicSelection {
		if counts, err := r.client.Counts(r.part); err != nil || counts.Leaderless == 0 {
			return klammapi.TopicSelection{}
		}
		return r.someTopics(klammapi.TopicQuery{Leaderless: true})
	})
	return func() (any, error) {
		counts, countsErr := r.counts.get()
		if err := cmp.Or(err, countsErr, busiest.failure()); err != nil {
			return nil, err
		}
		p := overviewPage{Partitions: counts, Traffic: t.value(), Busiest: slices.Clone(busiest.value()), Brokers: brokers.cards(t.value(), trash.value())}
		for i, t := range p.Busiest {
			p.Busiest[i].Behind = behind.value().most[t.Name]
		}
		p.Traffic.Behind = endingIn(p.Traffic.Behind, counts.NotInSync)
		p.Happened = happenings(auditlog.FoldThrottles(changes.value()), p.Traffic.members, changesShown)
		p.ChangesUnknown = reason(changes.failure())
		p.noteUnchecked("disks, certificates or the backup", statusDenied(p.Brokers...))
		p.noteUnchecked("deletions", reason(cmp.Or(r.deletions.failure(), trash.failure())))
		p.noteUnchecked("consumer groups", reason(groups.failure()))
		p.noteUnchecked("the replication of topics", reason(atRisk.failure()))
		p.noteUnchecked("clients", reason(failing.failure()))
		if !failing.value().IsComplete() {
			p.noteUnchecked("some clients", strings.Join(ops.ClientGaps(failing.value()), " "))
		}
		p.noteUnchecked("connectors", strings.Join(connectors.value().Unknown, " "))
		p.judge(r, finding.State{Brokers: brokers.list(), Standings: standings.value(), Partitions: counts, Deletions: r.stuckDeletions(), Groups: groups.value(), Trash: trash.value(),
			LeftThrottle: throttle.value(), Recoveries: recoveries.value(), Noted: noted.value(),
			AtRisk: atRisk.value(), Connect: connectors.value(), Clients: failing.value().Clients})
		nameOffline(p.Findings, offline.value())
		return p, nil
	}
}

// noteUnchecked adds a sentence if there is a reason why the problems of a subject are not known.
func (p *overviewPage) noteUnchecked(subject, why string) {
	if why != "" {
		p.Unchecked = append(p.Unchecked, "Problems with "+subject+" are not known. "+why)
	}
}

// HasTraffic is false if the sums of the traffic are 0 only because no broker has reported its own.
func (p overviewPage) HasTraffic() bool {
	return len(p.Traffic.Brokers) > 0 || len(p.Traffic.Without) == 0
}

// BusiestRows returns the number of rows that the table of the busiest topics will have, with its head.
func (p overviewPage) BusiestRows() int { return 1 + min(p.Partitions.Topics, busiestShown) }

// judge adds the findings and the first sentences.
func (p *overviewPage) judge(r *request, state finding.State) {
	all, effects := state.SplitEffects(state.Findings())
	shownEffects := linked(firstOfEachKind(effects))
	p.Findings = withEffects(linked(firstOfEachKind(all)), shownEffects)
	p.MoreFindings = len(all) - len(p.Findings) + len(effects) - len(shownEffects)
	addTimes(p.Findings, p.Traffic.members, state, r.o.Now())
	partition := "partition"
	if r.session.user != "" {
		partition += " that you may see"
	}
	p.Headline, p.Lead = headline(all), "Every "+partition+" has a leader, and all replicas are in sync."
	if p.FailingClients = len(state.Clients); len(all) == 0 && p.FailingClients > 0 {
		p.Headline = "The brokers are healthy"
	}
	seesNone := p.Partitions.All == 0 && r.session.user != ""
	if len(all) == 0 && (len(p.Unchecked) > 0 || seesNone) {
		p.Headline = "No problem is known"
	}
	if seesNone {
		p.Lead = "You see no partitions."
	} else if p.Partitions.All == 0 {
		p.Lead = "The brokers are ready for the first topic."
	}
	if state.StoreLost() {
		p.Lead = "This broker cannot reach the metadata store. The brokers and partitions below show their last " +
			"known state."
	} else if slices.ContainsFunc(p.Findings, Finding.Bad) {
		p.Lead = "Some data cannot be read or written now."
	} else if slices.ContainsFunc(state.Brokers, func(b klammapi.Broker) bool { return b.Silent }) {
		p.Lead = "The partitions of a broker that does not answer may be offline."
	} else if len(p.Findings) > 0 {
		p.Lead = "No " + partition + " is offline."
	}
	if b := state.Bucket(); b != nil && !b.Point.IsZero() {
		p.Lead += " The newest restore point of the backup is " + b.Age.String() + " old."
	}
}

// busiest returns the topics with the most traffic, and then the largest ones.
func (r *request) busiest(t traffic) ([]topicRow, error) {
	selected, err := ownbroker.Of(r.client).SelectTopics(r, klammapi.TopicQuery{First: t.mostWritten(), Limit: largestOf})
	if err != nil {
		return nil, err
	}
	rows := t.rows(r.withSizes(selected.Topics, nil))
	slices.SortStableFunc(rows, func(a, b topicRow) int {
		return cmp.Or(cmp.Compare(latest(b.Written), latest(a.Written)), cmp.Compare(b.Bytes, a.Bytes))
	})
	return rows[:min(len(rows), busiestShown)], nil
}

// withSizes returns a copy of the topics with their sizes. It asks for those that are not known.
func (r *request) withSizes(topics []klammapi.Topic, known klammapi.TopicSizes) []klammapi.Topic {
	sizes := make(map[string]klammapi.Bytes, len(known))
	for _, s := range known {
		sizes[s.Name] = s.Bytes
	}
	topics = slices.Clone(topics)
	var unknown []*klammapi.Topic
	for i := range topics {
		if topics[i].Bytes = sizes[topics[i].Name]; topics[i].Bytes == 0 {
			unknown = append(unknown, &topics[i])
		}
	}
	if len(unknown) > 0 {
		r.client.AddSizes(r, unknown)
	}
	for i, t := range topics {
		if t.LacksLeader() { // the sum would lack that partition
			topics[i].Bytes = -1
		}
	}
	return topics
}

func (t traffic) rows(topics []klammapi.Topic) []topicRow {
	rows := make([]topicRow, len(topics))
	for i, topic := range topics {
		rows[i] = topicRow{topic, t.topicWritten[topic.Name], t.topicRead[topic.Name]}
	}
	return rows
}

// beginStandings asks the console's broker whether it reaches the metadata store.
func (r *request) beginStandings() *part[[]klammapi.Standing] {
	return optional(r, "standings", func() []klammapi.Standing { return ownbroker.Of(r.client).Standings(r.part, nil) })
}

// beginTraffic asks all brokers for their last hour.
func (r *request) beginTraffic() *part[traffic] {
	return optional(r, "traffic", func() traffic {
		live := r.liveBrokers()
		if live == nil { // the client would use the empty answer again
			return traffic{}
		}
		all := r.client.Histories(r, live)
		t := sumTraffic(all, time.Now())
		t.Without = slices.DeleteFunc(slices.Clone(live), func(id int32) bool { _, has := all[id]; return has })
		return t
	})
}

// beginBehind asks for the group that is furthest behind in each topic.
func (r *request) beginBehind() *part[topicLags] {
	return optional(r, "behind", func() (l topicLags) {
		l.most, l.isPartial = r.client.FurthestBehind(r)
		return l
	})
}
