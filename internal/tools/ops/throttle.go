package ops

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/klammapi"
)

// Kafka's settings for throttled replicas (KIP-73): the rates of a broker, and the replicas of a topic to which they
// apply.
const (
	leaderRateKey       = klammapi.LeaderRateKey
	followerRateKey     = klammapi.FollowerRateKey
	leaderReplicasKey   = "leader.replication.throttled.replicas"
	followerReplicasKey = "follower.replication.throttled.replicas"
)

// Throttled has the replicas that copy data for moves, by topic, as Kafka's settings have them.
type Throttled struct {
	leaders, followers map[string][]string
	Brokers            map[int32]bool
}

// ThrottledOf returns the replicas of running moves.
func ThrottledOf(moving kadm.ListPartitionReassignmentsResponses) Throttled {
	t := Throttled{map[string][]string{}, map[string][]string{}, map[int32]bool{}}
	for _, m := range moving.Sorted() {
		t.Add(m.Topic, m.Partition, without(m.Replicas, m.AddingReplicas), m.Replicas)
	}
	return t
}

// Add adds a partition with its replicas before and after a move.
func (t Throttled) Add(topic string, partition int32, from, to []int32) {
	if to = without(to, from); len(to) == 0 {
		return
	}
	for _, id := range from {
		t.Brokers[id] = true
		t.leaders[topic] = append(t.leaders[topic], fmt.Sprintf("%d:%d", partition, id))
	}
	for _, id := range to {
		t.Brokers[id] = true
		t.followers[topic] = append(t.followers[topic], fmt.Sprintf("%d:%d", partition, id))
	}
}

// Topics returns the topics that are copied, in order.
func (t Throttled) Topics() []string { return slices.Sorted(maps.Keys(t.leaders)) }

// Settings returns the changes that throttle the replicas of a topic.
func (t Throttled) Settings(topic string) []kadm.AlterConfig {
	leaders, followers := replicaList(t.leaders[topic]), replicaList(t.followers[topic])
	return []kadm.AlterConfig{{Op: kadm.SetConfig, Name: leaderReplicasKey, Value: &leaders}, {Op: kadm.SetConfig, Name: followerReplicasKey, Value: &followers}}
}

// replicaList returns "*" for a list that Kafka's protocol cannot carry. A throttle spares in-sync replicas anyway.
func replicaList(replicas []string) string {
	if list := strings.Join(replicas, ","); len(list) <= math.MaxInt16 {
		return list
	}
	return "*"
}

// ThrottlePlan limits the copying of a plan that starts next to a rate in bytes a second, for each broker. The
// limit also applies to running moves, because a broker has only one rate and a topic only one list of replicas.
func (c *Client) ThrottlePlan(ctx context.Context, plan *Plan, rate int64) error {
	details, err := c.plannedTopics(ctx, plan)
	if err != nil {
		return err
	}
	moving, err := ListMoves(ctx, c.Conn.Kafka)
	if err != nil {
		return c.Conn.Failed("list reassignments", err)
	}
	t := ThrottledOf(moving)
	for _, m := range plan.Partitions {
		t.Add(m.Topic, m.Partition, details[m.Topic].Partitions[m.Partition].Replicas, m.Replicas)
	}
	return c.throttle(ctx, t, rate)
}

// ThrottleMoves limits the copying of the running moves to a rate in bytes a second, for each broker.
func (c *Client) ThrottleMoves(ctx context.Context, rate int64) error {
	moving, err := ListMoves(ctx, c.Conn.Kafka)
	if err != nil {
		return c.Conn.Failed("list reassignments", err)
	}
	t := ThrottledOf(moving)
	if len(t.Brokers) == 0 {
		return &Error{Kind: NotFound, Text: "no partition is being copied"}
	}
	return c.throttle(ctx, t, rate)
}

func without(list, gone []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(list), func(id int32) bool { return slices.Contains(gone, id) })
}

// throttle sets the rates first, because a broker without a rate would not limit the replicas.
func (c *Client) throttle(ctx context.Context, t Throttled, rate int64) error {
	if rate <= 0 {
		return &Error{Kind: Usage, Text: "a throttle needs a rate above 0"}
	}
	live, err := c.Conn.Cluster(ctx)
	if err != nil {
		return err
	}
	maps.DeleteFunc(t.Brokers, func(id int32, _ bool) bool { return !slices.Contains(live.Brokers, id) }) // it cannot be asked
	if len(t.Brokers) == 0 {                                                                              // the plan copies nothing
		return nil
	}
	text := strconv.FormatInt(rate, 10)
	set := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: leaderRateKey, Value: &text}, {Op: kadm.SetConfig, Name: followerRateKey, Value: &text}}
	resp, err := c.Conn.Admin.AlterBrokerConfigs(ctx, set, slices.Sorted(maps.Keys(t.Brokers))...)
	if err := c.altered(resp, err, "the brokers"); err != nil {
		return err
	}
	for _, topic := range t.Topics() {
		resp, err := c.Conn.Admin.AlterTopicConfigs(ctx, t.Settings(topic), topic)
		if err := c.altered(resp, err, "topic "+topic); err != nil {
			return err
		}
	}
	return nil
}

// LeftThrottle returns the throttle of the brokers if no partition is being moved, or 0.
func (c *Client) LeftThrottle(ctx context.Context, brokers []klammapi.Broker) klammapi.Bytes {
	rate := klammapi.ThrottleOf(brokers)
	if rate == 0 {
		return 0
	}
	if moving, err := ListMoves(ctx, c.Conn.Kafka); err != nil || len(moving) > 0 {
		return 0
	}
	return rate
}
