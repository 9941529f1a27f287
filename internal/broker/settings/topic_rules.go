package settings

import (
	"context"

	"klamm/internal/config/topicrule"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// TopicRulesMax limits the rules of a cluster. Every broker keeps all of them, and lists them in one response.
const TopicRulesMax = 10_000

// TopicRule returns the entity of the rule with a pattern.
func TopicRule(pattern string) Entity { return named(coord.TopicRuleConfigs, pattern) }

// AlterTopicRule changes the rule with a pattern, and returns its former limits. Limits can always be removed, but only
// be set while all brokers obey them.
func (m *Manager) AlterTopicRule(ctx context.Context, pattern string, c topicrule.Change,
	validateOnly bool) (before topicrule.Limits, _ cluster.APIError) {
	if err := c.Check(pattern); err != nil {
		return nil, cluster.Errorf(cluster.InvalidRequest, "%v", err)
	}
	if all := m.Config.TopicRules().All(); len(c.Set) > 0 {
		if all[pattern] == nil && len(all) >= TopicRulesMax {
			return nil, cluster.Errorf(cluster.PolicyViolation,
				"A cluster can have %d rules. Delete some, or use a prefix for several topics.", TopicRulesMax)
		}
		gate := coord.VersionGate{Store: m.Store}
		if e := gate.Require(ctx, coord.VersionSafeDefaults, "A rule for topics"); e.Failed() {
			return nil, e
		}
	}
	change := func(stored map[string]string) (map[string]string, cluster.APIError) {
		before, _ = topicrule.FromStored(stored)
		return c.Of(before).Stored(), cluster.APIError{}
	}
	e := m.alterEntity(ctx, TopicRule(pattern), validateOnly, change)
	return before, e
}
