package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// ages has the ages of records.
type ages map[klammapi.Position]klammapi.Age

// nextOf returns the first record that a group has not read in a partition.
func nextOf(p kadm.GroupMemberLag) klammapi.Position {
	return klammapi.Position{Topic: p.Topic, Partition: p.Partition, Offset: max(p.Commit.At, 0)}
}

// oldest returns the age of the oldest of some records.
func (a ages) oldest(positions []klammapi.Position) (age klammapi.Age) {
	for _, p := range positions {
		age = max(age, a[p])
	}
	return age
}

// unread returns the first unread records of a group, the longest lags first.
func unread(lag kadm.GroupLag) (all []klammapi.Position) {
	lags := slices.DeleteFunc(lag.Sorted(), func(p kadm.GroupMemberLag) bool { return p.Lag <= 0 })
	slices.SortStableFunc(lags, func(a, b kadm.GroupMemberLag) int { return cmp.Compare(b.Lag, a.Lag) })
	var rest []klammapi.Position
	seen := map[string]bool{} // each topic gets one in first, because the list is cut at PositionsMax
	for _, p := range lags {
		if seen[p.Topic] {
			rest = append(rest, nextOf(p))
		} else {
			all, seen[p.Topic] = append(all, nextOf(p)), true
		}
	}
	return append(all, rest...)[:min(len(lags), klammapi.PositionsMax)]
}

// unreadOfAll is like unread for a list of groups.
func unreadOfAll(groups []listedGroup) []klammapi.Position {
	var first, rest []klammapi.Position
	for _, g := range groups {
		for _, r := range g.readings {
			if len(r.unread) > 0 && len(first) < klammapi.PositionsMax {
				first, rest = append(first, r.unread[0]), append(rest, r.unread[1:]...)
			}
		}
	}
	all := append(first, rest...)
	return all[:min(len(all), klammapi.PositionsMax)]
}

// agesOf asks the leaders for the ages of records. Brokers of Apache Kafka do not report them.
func (c *Client) agesOf(ctx context.Context, positions []klammapi.Position) ages {
	if len(positions) == 0 {
		return nil
	}
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil
	}
	body, _ := json.Marshal(positions) // strings and numbers have no errors
	out, mu := ages{}, sync.Mutex{}
	c.Conn.askEach(ctx, cluster.Brokers, wire.OwnRequest{Path: "/ages", Body: body}, func(_ int32, answer func(any) error) {
		var found []klammapi.Age
		if answer(&found) != nil || len(found) != len(positions) {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		for i, age := range found {
			out[positions[i]] = max(out[positions[i]], age)
		}
	})
	return out
}

// lagAges returns the ages of the unread records in the answer of allLags.
func (c *Client) lagAges(ctx context.Context, groups []listedGroup) ages {
	out, _ := c.Conn.cache.ages.Get(c.Conn.cache.Life, func() (ages, error) { return c.agesOf(ctx, unreadOfAll(groups)), ctx.Err() })
	return out
}
