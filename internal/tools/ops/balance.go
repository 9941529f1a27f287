package ops

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
)

// DefaultThrottle is the rate in bytes a second at which each broker copies for a balance or a removal.
const DefaultThrottle = 50_000_000

// Balance describes what is left to do for an even cluster, or for an empty broker. All of it follows from the state of
// the cluster, so any client can continue what another has begun.
type Balance struct {
	Plan      *Plan            `json:"plan"`
	Shares    []Share          `json:"shares"`
	Bytes     klammapi.Bytes   `json:"bytes"`     // to copy for the plan
	Moving    int              `json:"moving"`    // partitions that move already
	Elections int              `json:"elections"` // partitions whose preferred leader is in sync, but does not lead
	Throttle  klammapi.Bytes   `json:"throttle"`  // the rate of a throttle that is set; 0 for none
	Throttled bool             `json:"throttled"` // a balance or a removal has set the throttle, and its end takes that back
	Retired   klammapi.Brokers `json:"retired"`   // running brokers that get no copies
}

// IsDone reports whether nothing is left to do.
func (b *Balance) IsDone() bool {
	return len(b.Plan.Partitions) == 0 && b.Moving == 0 && b.Elections == 0 && !b.Throttled
}

// PlanBalance returns the moves that spread each topic, the leaders and the bytes over the brokers and their racks. It
// raises replication factors below factor, which may be 0. It changes nothing. It returns an error if a broker is down,
// or if a disk is too small for the plan.
func (c *Client) PlanBalance(ctx context.Context, factor int) (*Balance, error) {
	return c.planBalance(ctx, Target{AtLeast: factor})
}

func (c *Client) planBalance(ctx context.Context, t Target) (*Balance, error) {
	brokers, err := c.BrokerList(ctx)
	if err != nil {
		return nil, err
	}
	retired, err := c.Retired(ctx)
	if err != nil {
		return nil, err
	}
	if err := c.checkSeesAll(ctx, t.Without...); err != nil {
		return nil, err
	}
	t.Without = slices.Concat(t.Without, retired)
	for _, b := range brokers {
		if (b.Away() || b.Silent) && !slices.Contains(t.Without, b.ID) {
			return nil, &Error{Kind: Failed, Text: fmt.Sprintf("broker %d is down", b.ID),
				Next: fmt.Sprintf("Start it and run this again. If it will not return, see the steps: "+
					"klamm broker describe %d", b.ID)}
		}
	}
	m, topics, moving, err := c.settledMetadata(ctx)
	if err != nil {
		return nil, err
	}
	dirs := c.askLogDirs(ctx, nil)
	for _, d := range dirs {
		if d.err != nil {
			return nil, c.Conn.Failed(fmt.Sprintf("ask broker %d for the sizes of its partitions", d.broker), d.err)
		}
	}
	plan, err := planOf(m.Brokers, topics, sizesOf(dirs), t)
	if err != nil {
		return nil, err
	}
	if err := checkSources(plan, topics); err != nil {
		return nil, err
	}
	if err := checkSpace(plan, brokers); err != nil {
		return nil, err
	}
	b := &Balance{Plan: plan, Shares: plan.Shares, Bytes: plan.Bytes(), Moving: moving, Throttle: klammapi.ThrottleOf(brokers),
		Retired: append(klammapi.Brokers{}, without(retired, without(retired, m.Brokers.NodeIDs()))...)}
	note, isKept, err := c.keptThrottles(ctx)
	if err != nil {
		return nil, err
	}
	b.Throttled = note != nil || !isKept && b.Throttle > 0
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if p.Leader >= 0 && len(p.Replicas) > 0 && p.Leader != p.Replicas[0] && slices.Contains(p.ISR, p.Replicas[0]) {
			b.Elections++
		}
	})
	return b, nil
}

// metadataDelay is the time that brokers get to learn that a move has ended.
const metadataDelay = 300 * time.Millisecond

// settledMetadata returns the topics as they are after the running moves, and the number of these. It asks for the
// moves well before the topics: a move that is only in the topics would look like a partition with more copies.
func (c *Client) settledMetadata(ctx context.Context) (m kadm.Metadata, after kadm.TopicDetails, moving int, err error) {
	moves, err := ListMoves(ctx, c.Conn.Kafka)
	if err != nil {
		return m, nil, 0, c.Conn.Failed("list reassignments", err)
	}
	wait.Sleep(ctx, metadataDelay) // if ctx ends, the next request fails
	if m, err = c.Conn.Admin.Metadata(ctx); err != nil {
		return m, nil, 0, c.Conn.Failed("ask for partitions", err)
	}
	maps.DeleteFunc(m.Topics, func(_ string, t kadm.TopicDetail) bool { return t.Err != nil && len(t.Partitions) == 0 })
	return m, withMoves(m.Topics, moves), len(moves.Sorted()), nil
}

// checkSources refuses a plan that copies a partition without a leader, since that move would not end.
func checkSources(plan *Plan, topics kadm.TopicDetails) error {
	var names []string
	for _, m := range plan.Partitions {
		if topics[m.Topic].Partitions[m.Partition].Leader < 0 {
			names = append(names, fmt.Sprintf("%s-%d", m.Topic, m.Partition))
		}
	}
	if names == nil {
		return nil
	}
	return &Error{Kind: Failed, Text: fmt.Sprintf("%s cannot move without a leader: %s", klammapi.Plural(len(names), "partition"), klammapi.Some(names)),
		Next: "For the reason: klamm doctor"}
}

// checkSpace refuses a plan that would wait for space. Replicas that leave do not count, because they stay until their
// reassignments have ended.
func checkSpace(plan *Plan, brokers []klammapi.Broker) error {
	arriving := map[int32]klammapi.Bytes{}
	for _, m := range plan.Partitions {
		added := without(m.Replicas, m.From)
		for _, id := range added {
			arriving[id] += m.Bytes / klammapi.Bytes(len(added))
		}
	}
	for _, b := range brokers {
		if room := b.CopyRoom(); room >= 0 && arriving[b.ID] > room {
			return &Error{Kind: Failed, Text: fmt.Sprintf("broker %d would get %s, and has room for %s", b.ID, arriving[b.ID], room),
				Next: "Nothing has moved. Free some space there, or add a disk or a broker."}
		}
	}
	return nil
}

// StartBalance throttles the moves to a rate in bytes a second, and starts them. Rate 0 sets no throttle and ends that
// of an earlier call. The controller carries the moves out; FinishBalance follows them.
func (c *Client) StartBalance(ctx context.Context, b *Balance, rate int64) (err error) {
	hasPlan := len(b.Plan.Partitions) > 0
	if rate > 0 && (hasPlan || b.Moving > 0) {
		err = c.keepThrottles(ctx)
	}
	switch {
	case err != nil:
	case rate == 0 && b.Throttled:
		err = c.restoreThrottles(ctx)
	case rate > 0 && hasPlan:
		err = c.ThrottlePlan(ctx, b.Plan, rate)
	case rate > 0 && b.Moving > 0:
		if err = c.ThrottleMoves(ctx, rate); NotFound.Is(err) { // they have ended
			err = nil
		}
	}
	if err == nil && hasPlan {
		_, err = c.StartPlan(ctx, b.Plan)
	}
	return err
}

// FinishBalance returns the running moves. If there are none, it ends the throttle of StartBalance and lets the
// preferred leaders lead.
func (c *Client) FinishBalance(ctx context.Context) ([]Reassignment, error) {
	moving, err := c.Reassignments(ctx)
	if err != nil || len(moving) > 0 {
		return moving, err
	}
	if err := c.restoreThrottles(ctx); err != nil {
		return nil, err
	}
	parts, err := c.ToElect(ctx, "", false)
	if err == nil {
		_, err = c.Elect(ctx, parts, false)
	}
	return nil, err
}
