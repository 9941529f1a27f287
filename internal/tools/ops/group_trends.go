package ops

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"klamm/internal/protocol/klammapi"
)

// TrendEvery is the interval at which klamm's coordinators record the progress of their groups.
const TrendEvery = 30 * time.Second

// TrendQuery selects the groups whose charts are wanted.
type TrendQuery struct {
	Groups []string `json:"groups"`
	Rates  bool     `json:"rates"` // all values, instead of an outline of Behind
}

// GroupTrend is the last hour of a group, oldest first.
type GroupTrend struct {
	Behind  []float64 `json:"behind,omitempty"` // records
	Read    []float64 `json:"read,omitempty"`   // records a second, like Arrive
	Arrive  []float64 `json:"arrive,omitempty"`
	Falling *Falling  `json:"falling,omitempty"` // nil if it keeps up
}

// Falling describes a group that has read less than was written for some minutes.
type Falling struct {
	For        Age     `json:"forMs"`
	Read       float64 `json:"read"` // records a second in the last five minutes, like Arrive
	Arrive     float64 `json:"arrive"`
	Rebalances int     `json:"rebalances"` // in the last ten minutes
}

// manyRebalances is the number of rebalances in ten minutes above which they are the likely reason for a lag.
const manyRebalances = 3

// Why returns the likely reason, for a group with members.
func (f *Falling) Why(members int) string {
	switch {
	case f.Rebalances > manyRebalances:
		return fmt.Sprintf("It has rebalanced %d times in ten minutes. Its members may restart, or take longer than max.poll.interval.ms for their records.", f.Rebalances)
	case f.Read == 0:
		return fmt.Sprintf("Its members have committed nothing for five minutes, while %s records a second arrive. They may be unable to process one record.", Decimal(f.Arrive))
	}
	return fmt.Sprintf("Its members read %s records a second; %s arrive. At their pace it takes %s to keep up.", Decimal(f.Read), Decimal(f.Arrive),
		Plural(int(math.Ceil(float64(members)*f.Arrive/f.Read)), "member"))
}

// Decimal returns a number with one decimal below ten, and without decimals from there on.
func Decimal(v float64) string {
	if v > 0 && v < 10 {
		return fmt.Sprintf("%.1f", max(v, 0.1))
	}
	return Count(v).String()
}

// Trends returns the last hour of groups by name, and which of them fall behind. It lacks the groups whose coordinators
// do not answer or run Apache Kafka.
func (c *Client) Trends(ctx context.Context, groups []Group, rates bool) map[string]GroupTrend {
	q := TrendQuery{Rates: rates}
	for _, g := range groups {
		q.Groups = append(q.Groups, g.Name)
	}
	return c.askTrends(ctx, groups, q)
}

// addFalling marks the groups whose members fall behind.
func (c *Client) addFalling(ctx context.Context, groups []Group) {
	cannotFall := func(g Group) bool { return g.Members == 0 || g.Behind <= 0 }
	trends := c.askTrends(ctx, slices.DeleteFunc(slices.Clone(groups), cannotFall), TrendQuery{})
	for i, g := range groups {
		if !cannotFall(g) {
			groups[i].Falling = trends[g.Name].Falling
		}
	}
}

// askTrends sends a query to the coordinators of some groups.
func (c *Client) askTrends(ctx context.Context, groups []Group, q TrendQuery) map[string]GroupTrend {
	coordinators := map[int32]bool{}
	for _, g := range groups {
		coordinators[g.Broker] = true
	}
	body, _ := json.Marshal(q) // strings have no errors
	out, mu := map[string]GroupTrend{}, sync.Mutex{}
	c.askEach(ctx, slices.Collect(maps.Keys(coordinators)), klammapi.Request{Path: "/trends", Body: body}, func(_ int32, answer func(any) error) {
		var some map[string]GroupTrend
		if answer(&some) == nil {
			mu.Lock()
			defer mu.Unlock()
			maps.Copy(out, some)
		}
	})
	return out
}
