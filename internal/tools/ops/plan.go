package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/klammapi"
	"klamm/internal/tools/planner"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Target is the goal of a plan.
type Target struct {
	Topics  []string // none: all
	Without []int32  // brokers that keep no copies
	Copies  int      // copies of each partition; 0: as now
	Least   bool     // move only the necessary replicas, and do not spread the rest
	// AtLeast raises the replication factor of the partitions that have a lower one.
	AtLeast int
	// MayShrink lowers the replication factor of the partitions for which too few brokers are left.
	MayShrink bool
}

// Share is a broker's part of the planned topics, before and after a plan. Leads counts preferred leaderships.
type Share struct {
	Broker      int32          `json:"broker" col:"BROKER,name"`
	Rack        string         `json:"rack,omitempty" col:"RACK,drop=1"`
	Copies      int            `json:"copies" col:"REPLICAS"`
	CopiesAfter int            `json:"copiesAfter" col:"AFTER"`
	Leads       int            `json:"leads" col:"LEADERS"`
	LeadsAfter  int            `json:"leadsAfter" col:"AFTER"`
	Bytes       klammapi.Bytes `json:"bytes" col:"SIZE"` // -1 if the sizes are not known
	BytesAfter  klammapi.Bytes `json:"bytesAfter" col:"AFTER"`
}

// MakePlan returns the moves that empty brokers, change the number of copies, or spread each topic, the leaders and the
// bytes over the live brokers and their racks. Brokers that are being removed keep no copies.
func (c *Client) MakePlan(ctx context.Context, t Target) (*Plan, error) {
	m, err := c.Conn.Admin.Metadata(ctx, t.Topics...)
	if err != nil {
		return nil, c.Conn.Failed("ask for partitions", err)
	}
	for _, id := range t.Without {
		if slices.Contains(m.Brokers.NodeIDs(), id) {
			continue
		}
		all, err := c.BrokerList(ctx) // it also has those that are away
		if err == nil && !slices.ContainsFunc(all, func(b klammapi.Broker) bool { return b.ID == id }) {
			return nil, noBroker(id, all)
		}
	}
	return c.planMoves(ctx, m, t)
}

func (c *Client) planMoves(ctx context.Context, m kadm.Metadata, t Target) (*Plan, error) {
	retired, err := c.Retired(ctx)
	if err != nil {
		return nil, err
	}
	t.Without = slices.Concat(t.Without, retired)
	count := 0
	for _, topic := range m.Topics.Sorted() {
		if topic.Err != nil {
			return nil, c.suggestTopic(ctx, topic.Topic, Refused("look up", "topic "+topic.Topic, topic.Err, ""))
		}
		count += len(topic.Partitions)
	}
	var sizes partitionSizes
	switch {
	case t.Least || count > c.Conn.limits.SizedPartitions:
	case len(t.Topics) > 0:
		sizes = c.sizes(ctx, m.Topics.TopicsSet())
	default:
		sizes = c.sizes(ctx, nil)
	}
	plan, err := planOf(m.Brokers, c.afterMoves(ctx, m.Topics), sizes, t)
	if err == nil && sizes == nil {
		c.addBytesToCopy(ctx, plan.Partitions)
	}
	return plan, err
}

var errTooFewBrokers = errors.New("too few brokers for the replication factor")

// planOf gives the state of a cluster to the planner.
func planOf(live kadm.BrokerDetails, topics kadm.TopicDetails, sizes partitionSizes, t Target) (*Plan, error) {
	var sites []planner.Site
	shares := map[int32]*Share{}
	for _, b := range live {
		shares[b.NodeID] = &Share{Broker: b.NodeID, Rack: deref(b.Rack)}
		if !slices.Contains(t.Without, b.NodeID) {
			sites = append(sites, planner.Site{ID: b.NodeID, Rack: deref(b.Rack)})
		}
	}
	slices.SortFunc(sites, func(a, b planner.Site) int { return cmp.Compare(a.ID, b.ID) })
	var parts []planner.Partition
	var numbers []int32
	most := 0
	for _, topic := range topics.Sorted() {
		for _, p := range topic.Partitions.Sorted() {
			copies := max(cmp.Or(t.Copies, len(p.Replicas)), t.AtLeast)
			if t.MayShrink {
				copies = min(copies, max(len(sites), 1))
			}
			parts = append(parts, planner.Partition{Topic: topic.Topic, Replicas: p.Replicas, Copies: copies,
				Bytes: max(sizes.of(topic.Topic, p.Partition), 0)})
			numbers, most = append(numbers, p.Partition), max(most, copies)
		}
	}
	if most > len(sites) {
		needs := fmt.Sprintf("%d replicas need %[1]d brokers", most)
		if most == 1 {
			needs = "1 replica needs 1 broker"
		}
		return nil, &Error{Kind: Failed, Text: fmt.Sprintf("%s, and %d would be left", needs, len(sites)),
			Cause: errTooFewBrokers}
	}
	plan := &Plan{Version: 1, Partitions: []Move{}}
	for i, to := range planner.Place(sites, parts, t.Least) {
		p := parts[i]
		for at, id := range p.Replicas {
			if shares[id] == nil {
				shares[id] = &Share{Broker: id}
			}
			s := shares[id]
			s.Copies, s.Leads, s.Bytes = s.Copies+1, s.Leads+1-min(at, 1), s.Bytes+p.Bytes
		}
		for at, id := range to {
			s := shares[id]
			s.CopiesAfter, s.LeadsAfter, s.BytesAfter = s.CopiesAfter+1, s.LeadsAfter+1-min(at, 1), s.BytesAfter+p.Bytes
		}
		if !slices.Equal(to, p.Replicas) {
			m := Move{Topic: p.Topic, Partition: numbers[i], From: p.Replicas, Replicas: to}
			m.Bytes = klammapi.Bytes(m.newCopies()) * p.Bytes
			plan.Partitions = append(plan.Partitions, m)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(shares)) {
		if len(sizes) == 0 && len(parts) > 0 {
			shares[id].Bytes, shares[id].BytesAfter = -1, -1
		}
		plan.Shares = append(plan.Shares, *shares[id])
	}
	return plan, nil
}

// Bytes returns the number of bytes that a plan copies.
func (p *Plan) Bytes() (sum klammapi.Bytes) {
	for _, m := range p.Partitions {
		sum += m.Bytes
	}
	return sum
}
