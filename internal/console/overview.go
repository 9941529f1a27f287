package console

import (
	"cmp"
	"slices"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/ops"
)

type overviewPage struct {
	Headline, Lead string
	Findings       []Finding
	Traffic        traffic
	Partitions     *ops.PartitionCounts
	Brokers        []brokerCard
	Busiest        []topicRow
	Happened       []happening
}

// brokerCard is a broker with its work.
type brokerCard struct {
	ops.Broker
	Written []float64
	Trash   ops.Bytes // of deleted topics
}

type topicRow struct {
	ops.Topic
	Written []float64 // bytes a second, by minute
	Read    float64
}

const (
	busiestShown = 8
	changesShown = 8
	// If fewer topics are written, the largest of this number of topics follow.
	largestOf = 50
)

func overview(r *request) (any, error) {
	var state ops.State
	var errs [3]error
	var behind map[string]*ops.Behind
	var changes []klammapi.Change
	p := overviewPage{}
	together(
		func() {
			state.Brokers, errs[0] = r.client.BrokerList(r)
			state.LeftThrottle = r.client.LeftThrottle(r.part, state.Brokers)
		},
		func() { state.Partitions, errs[1] = r.client.Counts(r) },
		func() {
			p.Traffic = r.traffic()
			p.Busiest, errs[2] = r.busiest(p.Traffic)
		},
		func() { behind = r.client.FurthestBehind(r) },
		func() { state.Groups, _ = r.client.Groups(r.part, "") }, // users without permission on groups still see the rest
		func() { state.Deletions = r.stuckDeletions() },
		func() { changes, _ = r.client.Changes(r.part, changesShown) },
		func() { state.Trash, _ = r.client.DeletedTopics(r.part) },
		func() { state.Rules = r.client.TrashRules(r.part) },
	)
	if err := cmp.Or(errs[:]...); err != nil {
		return nil, err
	}
	for i, t := range p.Busiest {
		p.Busiest[i].Behind = behind[t.Name]
	}
	p.Partitions = state.Partitions
	if n := len(p.Traffic.Behind); n > 0 { // the last sample can be 20 seconds older than the number above the chart
		p.Traffic.Behind[n-1] = float64(p.Partitions.NotInSync)
	}
	p.Happened = happenings(changes, p.Traffic.members, changesShown)
	p.Findings = linked(state.Findings())
	addTimes(p.Findings, p.Traffic.members, state, r.o.Now())
	p.Headline, p.Lead = headline(p.Findings), "Every partition has a leader and all its copies."
	if p.Partitions.All == 0 && r.session.user != "" {
		p.Lead = "You see no partitions."
	} else if p.Partitions.All == 0 {
		p.Lead = "The brokers are ready for the first topic."
	}
	if slices.ContainsFunc(p.Findings, Finding.Bad) {
		p.Lead = "Some data cannot be read or written now."
	} else if len(p.Findings) > 0 {
		p.Lead = "No partition is offline."
	}
	p.Brokers = cards(state.Brokers, p.Traffic, state.Trash)
	return p, nil
}

// busiest returns the topics with the most traffic, and then the largest ones.
func (r *request) busiest(t traffic) ([]topicRow, error) {
	rows, _, err := r.topicRows(ops.TopicQuery{First: t.mostWritten(), Limit: largestOf}, t, nil)
	slices.SortStableFunc(rows, func(a, b topicRow) int {
		return cmp.Or(cmp.Compare(latest(b.Written), latest(a.Written)), cmp.Compare(b.Bytes, a.Bytes))
	})
	return rows[:min(len(rows), busiestShown)], err
}

// topicRows returns the rows of the selected topics, with their sizes. It asks for those that are not known.
func (r *request) topicRows(q ops.TopicQuery, t traffic, known ops.TopicSizes) ([]topicRow, *ops.TopicSelection, error) {
	selected, err := r.client.SelectTopics(r, q)
	if err != nil {
		return nil, nil, err
	}
	sizes := make(map[string]ops.Bytes, len(known))
	for _, s := range known {
		sizes[s.Name] = s.Bytes
	}
	rows := make([]topicRow, len(selected.Topics))
	var unknown []*ops.Topic
	for i, topic := range selected.Topics {
		topic.Bytes = sizes[topic.Name]
		if rows[i] = t.row(topic); topic.Bytes == 0 {
			unknown = append(unknown, &rows[i].Topic)
		}
	}
	if len(unknown) > 0 {
		r.client.AddSizes(r, unknown)
	}
	return rows, selected, nil
}

func (t traffic) row(topic ops.Topic) topicRow {
	return topicRow{topic, t.topicWritten[topic.Name], t.topicRead[topic.Name]}
}

func cards(brokers []ops.Broker, t traffic, deleted []ops.DeletedTopic) []brokerCard {
	out := make([]brokerCard, len(brokers))
	for i, b := range brokers {
		out[i] = brokerCard{Broker: b, Written: t.Brokers[b.ID]}
		for _, d := range deleted {
			out[i].Trash += d.On[b.ID]
		}
	}
	return out
}

// traffic asks all brokers for their last hour.
func (r *request) traffic() traffic {
	cluster, err := r.client.Cluster(r)
	if err != nil {
		return traffic{}
	}
	return sumTraffic(r.client.Histories(r, cluster.Brokers), time.Now())
}

type brokersPage struct {
	Brokers []brokerCard
	Rules   ops.TrashRules
}

func brokers(r *request) (any, error) {
	var list []ops.Broker
	var err error
	var t traffic
	var deleted []ops.DeletedTopic
	var rules ops.TrashRules
	together(func() { list, err = r.client.BrokerList(r) }, func() { t = r.traffic() }, func() { deleted, _ = r.client.DeletedTopics(r.part) }, func() { rules = r.client.TrashRules(r.part) })
	return brokersPage{cards(list, t, deleted), rules}, err
}
