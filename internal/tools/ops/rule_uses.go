package ops

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"klamm/internal/protocol/klammapi"
)

// usePeriod is the longest time for which the uses of a rule are reported.
const usePeriod = 7 * 24 * time.Hour

// RuleUses has the last principals for which an access rule has decided.
type RuleUses struct {
	Ago map[string]time.Duration `json:"ago"` // by principal
	// Known is how far back the information is complete. Brokers forget it when they restart.
	Known time.Duration `json:"known"`
}

// RuleUses asks brokers who has used a rule. Known is 0 if one of them does not answer.
func (c *Client) RuleUses(ctx context.Context, rule Rule, brokers []int32) RuleUses {
	binding, err := bindingOf(rule)
	if err != nil || len(brokers) == 0 {
		return RuleUses{}
	}
	body, _ := json.Marshal(binding) // strings and numbers
	all := RuleUses{Ago: map[string]time.Duration{}, Known: usePeriod}
	var mu sync.Mutex
	c.askEach(ctx, brokers, klammapi.Request{Path: "/rule-uses", Body: body}, func(_ int32, answer func(any) error) {
		var some RuleUses
		_ = answer(&some) // Known stays 0
		mu.Lock()
		defer mu.Unlock()
		all.Known = min(all.Known, some.Known)
		for principal, ago := range some.Ago {
			if other, ok := all.Ago[principal]; ago < usePeriod && (!ok || ago < other) {
				all.Ago[principal] = ago
			}
		}
	})
	return all
}

// String returns the uses as a sentence.
func (u RuleUses) String() string {
	var users []string
	for _, principal := range slices.Sorted(maps.Keys(u.Ago)) {
		when := "just now"
		if ago := u.Ago[principal].Truncate(time.Minute); ago > 0 {
			when = Duration(ago) + " ago"
		}
		users = append(users, strings.TrimPrefix(principal, "User:")+" "+when)
	}
	switch {
	case len(users) > 0:
		return "It was last used by " + strings.Join(users, ", ") + "."
	case u.Known == 0:
		return "Not all brokers report whether it is in use."
	case u.Known < usePeriod:
		return fmt.Sprintf("Nobody has used it since the last start of a broker, %s ago.", Duration(u.Known))
	}
	return "Nobody has used it for a week."
}
