package config

import (
	"maps"
	"strconv"
	"sync"
	"sync/atomic"

	"klamm/internal/config/topicrule"
	"klamm/internal/protocol/cluster"
)

// topicRules has the rules for topics. The first reader after a change builds their set, because a broker that starts
// applies thousands of them one by one.
type topicRules struct {
	mu        sync.Mutex
	byPattern map[string]topicrule.Limits
	isStale   atomic.Bool
	set       atomic.Pointer[topicrule.Set]
}

// TopicRules returns the rules for topics, or nil if there are none.
func (d *Dynamic) TopicRules() *topicrule.Set {
	r := &d.topicRules
	if r.isStale.Load() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.isStale.Load() {
			r.set.Store(topicrule.NewSet(r.byPattern))
			r.isStale.Store(false)
		}
	}
	return r.set.Load()
}

// ApplyTopicRule replaces the rule with a pattern by the one in the store. It removes one without settings.
func (d *Dynamic) ApplyTopicRule(pattern string, stored map[string]string) (warnings []Warning) {
	limits, skipped := topicrule.FromStored(stored)
	for _, key := range skipped {
		warnings = append(warnings, Warning{key, "this release knows no such limit or value"})
	}
	r := &d.topicRules
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byPattern == nil {
		r.byPattern = map[string]topicrule.Limits{}
	}
	if r.byPattern[pattern] = limits; len(limits) == 0 {
		delete(r.byPattern, pattern)
	}
	r.isStale.Store(true)
	return warnings
}

// Age returns the time that retention.max limits, in milliseconds. It is 0 for a topic that is only compacted: its
// keys are state, which no age may delete.
func (r Retention) Age() int64 {
	switch {
	case r.Delete && r.Ms >= 0:
		return r.Ms
	case r.Compact && !r.Delete:
		return 0
	}
	return topicrule.Forever
}

// Existence says whether a topic can have records yet.
type Existence bool

// The states of a topic whose settings are checked.
const NewTopic, ExistingTopic Existence = false, true

// ObeyRetentionRule returns the settings that a topic gets instead of after, or the refusal of its rule.
//
// If after leaves retention.ms to a default above retention.max, the topic gets retention.max instead. A rule must
// never delete a record, so an existing topic only gets that value if its former retention was within the limit.
func (d *Dynamic) ObeyRetentionRule(topic string, before, after map[string]string,
	is Existence) (map[string]string, cluster.APIError) {
	limit := d.TopicRules().Of(topic, topicrule.RetentionMax)
	if limit == (topicrule.Limit{}) {
		return after, cluster.APIError{}
	}
	was, now := d.Broker().RetentionOf(before), d.Broker().RetentionOf(after)
	_, isChosen := after["retention.ms"]
	mayFit := is == NewTopic || was.Delete && limit.Allows(was.Age())
	switch {
	case !limit.Allows(now.Age()) && now.Delete && !isChosen && mayFit:
		fitted := map[string]string{"retention.ms": strconv.FormatInt(limit.Value, 10)}
		maps.Copy(fitted, after)
		return fitted, cluster.APIError{}
	case is == NewTopic:
		return after, limit.Check(topic, now.Age())
	}
	return after, limit.CheckChange(topic, was.Age(), now.Age())
}
