package ops

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// RuleUses asks brokers who has used a rule. Known is 0 if one of them does not answer.
func (c *Client) RuleUses(ctx context.Context, rule klammapi.Rule, brokers []int32) klammapi.RuleUses {
	binding, err := bindingOf(rule)
	if err != nil || len(brokers) == 0 {
		return klammapi.RuleUses{}
	}
	body, _ := json.Marshal(binding) // strings and numbers
	all := klammapi.RuleUses{Ago: map[string]time.Duration{}, Known: klammapi.UsePeriod}
	var mu sync.Mutex
	c.Conn.askEach(ctx, brokers, wire.OwnRequest{Path: "/rule-uses", Body: body}, func(_ int32, answer func(any) error) {
		var some klammapi.RuleUses
		_ = answer(&some) // Known stays 0
		mu.Lock()
		defer mu.Unlock()
		all.Known = min(all.Known, some.Known)
		for principal, ago := range some.Ago {
			if other, ok := all.Ago[principal]; ago < klammapi.UsePeriod && (!ok || ago < other) {
				all.Ago[principal] = ago
			}
		}
	})
	return all
}
