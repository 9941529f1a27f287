package ops

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/tools/groups"
)

// connectRole is what the members of a group show of Kafka Connect.
type connectRole struct {
	isWorkers bool
	workers   []string // their URLs; none during a rebalance
	connector string   // of a sink whose tasks are the members
}

func (r connectRole) cost() int {
	n := len(r.connector)
	for _, address := range r.workers {
		n += commitCost + len(address)
	}
	return n
}

func connectRoleOf(g groups.Group) (r connectRole) {
	r.isWorkers = g.ProtocolType == groups.Connect
	for _, m := range g.Members {
		if m.URL != "" {
			r.workers = append(r.workers, m.URL)
		}
		if task, ok := strings.CutPrefix(m.ClientID, "connector-consumer-"); ok {
			name, number, _ := strings.CutLast(task, "-")
			if _, err := strconv.Atoi(number); err == nil {
				r.connector = name
			}
		}
	}
	slices.Sort(r.workers)
	return r
}

// SeesAllGroups reports whether a group that Groups lacks is known not to exist. Brokers leave out without a word what
// the user may not describe.
func (c *Client) SeesAllGroups(ctx context.Context) bool {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	resp, err := req.RequestWith(ctx, c.Conn.Kafka)
	if err != nil || !slices.Contains(kadm.DecodeACLOperations(resp.ClusterAuthorizedOperations), kadm.OpDescribe) {
		return false
	}
	counts, err := c.Counts(ctx)
	return err == nil && counts.Leaderless == 0 && len(c.Conn.Silent(time.Time{})) == 0
}

// PartitionCounts returns the number of partitions of each topic that the user may see, except internal ones.
func (c *Client) PartitionCounts(ctx context.Context) (map[string]int, error) {
	all, err := c.allMetadata(ctx)
	if err != nil {
		return nil, c.Conn.Failed("list topics", err)
	}
	counts := make(map[string]int, len(all.Topics))
	for _, t := range all.Topics {
		if !t.IsInternal {
			counts[deref(t.Topic)] = len(t.Partitions)
		}
	}
	return counts, nil
}

// CleanupPolicies returns cleanup.policy of those topics whose settings the user may read.
func (c *Client) CleanupPolicies(ctx context.Context, topics []string) (map[string]string, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	const key = "cleanup.policy"
	settings, err := c.topicSettings(ctx, c.Conn.Kafka, topics, key)
	policies := make(map[string]string, len(settings))
	for topic, values := range settings {
		policies[topic] = values[key]
	}
	return policies, err
}

// MissingConnector returns the error for an unknown connector name.
func MissingConnector(name string, existing []string) error {
	return missing("connector", name, existing)
}
