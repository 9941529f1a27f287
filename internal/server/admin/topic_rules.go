package admin

import (
	"encoding/json"
	"maps"
	"math"
	"net/http"
	"slices"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/settings"
	"klamm/internal/config/topicrule"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// topicRules lists the rules. A client that may not describe the cluster gets those that can apply to its own topics.
func (s *Server) topicRules(r *request) (any, error) {
	rules := s.judgeRules(s.Config.TopicRules(), r.Sees)
	return slices.DeleteFunc(rules, func(rule klammapi.TopicRule) bool {
		return !r.SeesCluster && rule.Topics == 0 && rule.Pattern != "*" && !r.Sees(strings.TrimSuffix(rule.Pattern, "*"))
	}), nil
}

// judgeRules compares rules with the topics that pass sees. The result is sorted by pattern.
func (s *Server) judgeRules(rules *topicrule.Set, sees func(topic string) bool) []klammapi.TopicRule {
	patterns, used := slices.Sorted(maps.Keys(rules.All())), s.Budgets.Used(rules)
	out, byPattern := make([]klammapi.TopicRule, len(patterns)), map[string]*klammapi.TopicRule{}
	for i, pattern := range patterns {
		out[i] = klammapi.TopicRule{Pattern: pattern, Limits: rules.All()[pattern].Names(),
			Used: klammapi.Bytes(used[pattern]), Broken: map[string]klammapi.SomeTopics{}}
		byPattern[pattern] = &out[i]
	}
	if rules == nil {
		return out
	}
	for t := range s.Topics.Image().Topics() {
		if !sees(t.Name) {
			continue
		}
		for pattern := range rules.Matching(t.Name) {
			byPattern[pattern].Topics++
		}
		for _, l := range s.brokenLimits(rules, t) {
			broken := byPattern[l.Rule].Broken
			broken[string(l.Key)] = broken[string(l.Key)].With(t.Name)
		}
	}
	return out
}

func (s *Server) brokenLimits(rules *topicrule.Set, t *metadata.Topic) (broken []topicrule.Limit) {
	check := func(k topicrule.Key, value int64) {
		if l := rules.Of(t.Name, k); !l.Allows(value) {
			broken = append(broken, l)
		}
	}
	fewest := math.MaxInt
	for _, p := range t.Partitions {
		fewest = min(fewest, len(p.Replicas))
	}
	check(topicrule.ReplicasMin, int64(fewest))
	check(topicrule.PartitionsMax, int64(len(t.Partitions)))
	if c := s.Config.LogConfig(t.Name); !c.IsRetentionUnknown() { // another finding reports that
		check(topicrule.RetentionMax, c.Retention().Age())
	}
	return broken
}

// addRules adds the budgets and the broken limits to the status of this broker.
func (s *Server) addRules(status *klammapi.BrokerStatus, sees func(topic string) bool) {
	for _, rule := range s.judgeRules(s.Config.TopicRules(), sees) {
		for _, k := range topicrule.Keys() {
			if topics, ok := rule.Broken[string(k)]; ok {
				status.BrokenRules = append(status.BrokenRules, klammapi.BrokenRule{Pattern: rule.Pattern, Key: string(k),
					Value: k.Text(rule.Limits[string(k)]), Topics: topics})
			}
		}
		used, most := int64(rule.Used), rule.Limits[string(topicrule.BytesMax)]
		l := klammapi.Limit{Name: "bytes.max of the rule " + rule.Pattern, Used: used, Max: most, InBytes: true,
			Reached: used >= most, Effect: "the producers of its topics are refused, and retry"}
		if most > 0 && l.IsNear() {
			l.Remedy = "Delete records or topics, shorten their retention, or raise the budget: " +
				shell.Command("klamm rule set", rule.Pattern, "bytes.max=SIZE")
			status.Limits = append(status.Limits, l)
		}
	}
}

// changeRule decodes a topicrule.Change of the rule in the path, and makes or checks it.
func (s *Server) changeRule(r *request, validateOnly bool) (before, after topicrule.Limits, _ error) {
	var c topicrule.Change
	if err := json.Unmarshal(r.Body, &c); err != nil {
		return nil, nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: err.Error()}
	}
	manager := settings.Manager{Log: s.Log, Config: s.Config, Store: s.Store}
	switch before, e := manager.AlterTopicRule(r, r.args["pattern"], c, validateOnly); e.Code {
	case cluster.None:
		return before, c.Of(before), nil
	case cluster.InvalidRequest, cluster.PolicyViolation:
		return nil, nil, &klammapi.Refusal{Status: http.StatusUnprocessableEntity, Text: e.Message}
	default:
		return nil, nil, &klammapi.Refusal{Status: http.StatusServiceUnavailable, Text: e.Code.String() + ": " + e.Message}
	}
}

func (s *Server) previewRule(r *request) (any, error) {
	if !r.Alters() {
		return nil, forbidden(needsAlter)
	}
	before, after, err := s.changeRule(r, true)
	if err != nil {
		return nil, err
	}
	pattern, now := r.args["pattern"], s.Config.TopicRules()
	p := klammapi.TopicRulePreview{Before: before.Names(), After: klammapi.TopicRule{Pattern: pattern},
		DefaultRetentionMs: s.Config.Broker().RetentionOf(nil).Ms}
	used := s.Budgets.Used(now)
	for _, rule := range s.judgeRules(now.With(pattern, after), r.Sees) {
		if most := rule.Limits[string(topicrule.BytesMax)]; rule.Pattern == pattern {
			p.After = rule
		} else if most > 0 && used[rule.Pattern] < most && int64(rule.Used) >= most {
			p.Stops = append(p.Stops, rule.Pattern)
		}
	}
	return p, nil
}

// ruleInForce returns the limits that this broker has applied for a pattern.
func (s *Server) ruleInForce(r *request) (any, error) {
	return s.Config.TopicRules().All()[r.args["pattern"]], nil
}

func (s *Server) alterRule(r *request) (any, error) {
	before, after, err := s.changeRule(r, false)
	if err != nil {
		return nil, err
	}
	pattern := r.args["pattern"]
	r.noted.What, r.noted.Undo = "set the rule "+pattern+": "+after.String(), topicrule.Command(pattern, after, before)
	if len(after) == 0 {
		r.noted.What = "delete the rule " + pattern
	}
	return done{}, nil
}
