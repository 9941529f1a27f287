package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/protocol/wire"
)

// askAnswering asks the brokers that are neither away nor silent for a resource. It leaves out those that fail, such as
// those of Apache Kafka.
func askAnswering[T any](ctx context.Context, c *Client, of []klammapi.Broker, path string) (answers []T) {
	var ids []int32
	for _, b := range of {
		if b.Address != klammapi.AwayAddress && !b.Silent {
			ids = append(ids, b.ID)
		}
	}
	var mu sync.Mutex
	c.Conn.askEach(ctx, ids, wire.OwnRequest{Path: path}, func(_ int32, answer func(any) error) {
		var one T
		if answer(&one) == nil {
			mu.Lock()
			defer mu.Unlock()
			answers = append(answers, one)
		}
	})
	return answers
}

// heldTopics merges the brokers' answers.
func (c *Client) heldTopics(ctx context.Context, of []klammapi.Broker) (out klammapi.HeldTopics) {
	for _, some := range askAnswering[klammapi.HeldTopics](ctx, c, of, "/held") {
		out.Unknown, out.Earlier = append(out.Unknown, some.Unknown...), append(out.Earlier, some.Earlier...)
	}
	for _, topics := range []*[]string{&out.Unknown, &out.Earlier} {
		slices.Sort(*topics)
		*topics = slices.Compact(*topics)
	}
	return out
}

// Examine asks the brokers for the state of the cluster. Only a klamm controller reports deletions; the rest works with
// Kafka's brokers, too.
func (c *Client) Examine(ctx context.Context) (finding.State, error) {
	s, err := c.examineBrokers(ctx)
	hangs := func(b klammapi.Broker) bool { return b.DiskState() == klammapi.VolumeHangs }
	if err != nil || slices.ContainsFunc(s.Standings, klammapi.Standing.CutOff) || slices.ContainsFunc(s.Brokers, hangs) {
		return s, err // the other questions would wait in vain
	}
	// Kafka's brokers do not know klamm's requests, and users without a permission still get the rest.
	note := func(what string, err error) {
		if err != nil && !isNotKlamm(err) && !Denied.Is(err) {
			s.Unknown = append(s.Unknown, fmt.Sprintf("%s (%s)", what, lastCause(err)))
		}
	}
	if s.Partitions.Leaderless > 0 {
		s.Recoveries = c.Recoveries(ctx)
	}
	if err = c.Conn.Ask(ctx, "/deletions", &s.Deletions); err != nil {
		s.Deletions = nil
		note("its deletions", err)
	}
	s.Trash, err = c.DeletedTopics(ctx)
	note("its trash", err)
	s.Version, err = c.ClusterVersion(ctx)
	note("its version", err)
	note("its reassignments", c.addPlacement(ctx, &s))
	if len(s.Brokers) > 1 {
		s.AtRisk, err = c.summaries.TopicsAtRisk(ctx)
		note("the replicas of its topics", err)
	}
	s.Held = c.heldTopics(ctx, s.Brokers)
	s.Noted = c.NotedLogs(ctx, s.Brokers)
	failing, err := c.FailingClients(ctx)
	s.Clients, s.ClientGaps = failing.Clients, ClientGaps(failing)
	note("its clients", err)
	s.LeftThrottle = c.LeftThrottle(ctx, s.Brokers)
	if s.Groups, err = c.Groups(ctx, ""); IsTimeout(err) || ctx.Err() != nil {
		note("its groups", cmp.Or(err, ctx.Err()))
	}
	return s, nil
}

// addPlacement adds the brokers that reassignments wait for, and the replicas on retired brokers.
func (c *Client) addPlacement(ctx context.Context, s *finding.State) error {
	retired, err := c.Retired(ctx)
	if err != nil || len(retired) == 0 && !slices.ContainsFunc(s.Brokers, klammapi.Broker.Away) {
		return err
	}
	moves, err := ListMoves(ctx, c.Conn.Kafka)
	if err != nil {
		return Refused("list", "the reassignments", err, "")
	}
	for _, m := range moves.Sorted() {
		s.AddReassignment(without(m.Replicas, m.RemovingReplicas))
	}
	hidden, err := c.hiddenReplicas(ctx)
	for _, id := range retired {
		s.AddRetired(id, hidden[id])
	}
	return err
}

// TopicsAtRisk returns the topics that would not survive the loss of one broker or rack. If the user may not read
// their settings, it only finds those that would be offline.
func (c gathered) TopicsAtRisk(ctx context.Context) (out klammapi.TopicsAtRisk, err error) {
	parts, err := c.Partitions(ctx, "")
	if err != nil {
		return out, err
	}
	fewest := map[string]int{}
	for _, p := range parts {
		fewest[p.Topic] = min(cmp.Or(fewest[p.Topic], len(p.Copies)), len(p.Copies))
	}
	minimums, err := c.minInSync(ctx, parts)
	for topic, replicas := range fewest {
		out.Add(topic, replicas, minimums[topic])
	}
	racks, racksErr := c.racks(ctx)
	for _, p := range parts {
		racks.AddPartition(p.Topic, p.Copies, len(p.InSync), minimums[p.Topic])
	}
	out.Racks = racks.Risks
	return out, cmp.Or(err, racksErr)
}

// racks returns the live brokers if any has a rack.
func (c gathered) racks(ctx context.Context) (racks klammapi.Racks, _ error) {
	live, err := c.Conn.Admin.ListBrokers(ctx)
	if err != nil || !slices.ContainsFunc(live, func(b kadm.BrokerDetail) bool { return deref(b.Rack) != "" }) {
		return racks, err
	}
	retired, err := c.Retired(ctx)
	for _, b := range live {
		racks.AddBroker(b.NodeID, deref(b.Rack), slices.Contains(retired, b.NodeID))
	}
	return racks, err
}
