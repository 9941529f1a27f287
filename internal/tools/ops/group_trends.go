package ops

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"

	"klamm/internal/base/chunk"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// Trends returns the last hour of groups by name, and which of them fall behind. It lacks the groups whose coordinators
// do not answer or run Apache Kafka.
func (c *Client) Trends(ctx context.Context, groups []klammapi.Group, rates bool) map[string]klammapi.GroupTrend {
	q := klammapi.TrendQuery{Rates: rates}
	for _, g := range groups {
		q.Groups = append(q.Groups, g.Name)
	}
	return c.askTrends(ctx, groups, q)
}

// addFalling marks the groups that fall behind, are stuck or are not ready, and those with a lag that run without
// members.
func (c *Client) addFalling(ctx context.Context, groups []klammapi.Group) {
	cannotFall := func(g klammapi.Group) bool {
		return g.Behind <= 0 && g.State != notReady && len(g.Topics) > 0 // without a commit or a member, it has no topic
	}
	trends := c.askTrends(ctx, slices.DeleteFunc(slices.Clone(groups), cannotFall), klammapi.TrendQuery{})
	var stuck []klammapi.Verdict
	for i, g := range groups {
		if cannotFall(g) {
			continue
		}
		if g.State == notReady {
			groups[i].NotReady = trends[g.Name].NotReady
			continue
		}
		groups[i].Committed = trends[g.Name].Committed
		groups[i].SetTrend(trends[g.Name])
		stuck = append(stuck, groups[i].Stuck...)
	}
	c.nameTransactions(ctx, stuck)
}

// askTrends sends a query to the coordinators of some groups.
func (c *Client) askTrends(ctx context.Context, groups []klammapi.Group, q klammapi.TrendQuery) map[string]klammapi.GroupTrend {
	coordinators := map[int32]bool{}
	for _, g := range groups {
		coordinators[g.Broker] = true
	}
	brokers := slices.Collect(maps.Keys(coordinators))
	out, mu := map[string]klammapi.GroupTrend{}, sync.Mutex{}
	for _, q.Groups = range inRequests(q.Groups) {
		body, _ := json.Marshal(q) // strings have no errors
		c.Conn.askEach(ctx, brokers, wire.OwnRequest{Path: "/trends", Body: body}, func(_ int32, answer func(any) error) {
			var some map[string]klammapi.GroupTrend
			if answer(&some) != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			for name, trend := range some { // groups with problems are in all answers, but have their series in one
				if _, isKnown := out[name]; !isKnown || slices.Contains(q.Groups, name) {
					out[name] = trend
				}
			}
		})
	}
	return out
}

// inRequests divides names into lists that fit into a request, even if JSON takes six bytes for each of theirs. No
// names are one empty list.
func inRequests(names []string) [][]string {
	if len(names) == 0 {
		return [][]string{names}
	}
	return chunk.BySize(names, klammapi.BodyMax/2, func(name string) int { return 6*len(name) + len(`"",`) })
}
