package topicrule

import (
	"fmt"
	"math"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// Forever is the retention of a topic that neither deletes its records by age, nor compacts them.
const Forever = math.MaxInt64

// Limit is one limit of a rule. The zero value allows everything.
type Limit struct {
	Rule  string // its pattern
	Key   Key
	Value int64
}

// String names the rule and the limit.
func (l Limit) String() string {
	return fmt.Sprintf("the rule %s has %s=%s", l.Rule, l.Key, l.Key.Text(l.Value))
}

// Fit returns the allowed value that is nearest to a value.
func (l Limit) Fit(value int64) int64 {
	switch l.Key {
	case "":
		return value
	case ReplicasMin:
		return max(value, l.Value)
	}
	return min(value, l.Value)
}

// Allows reports whether a value is within the limit.
func (l Limit) Allows(value int64) bool { return l.Fit(value) == value }

// Check returns POLICY_VIOLATION unless a topic may get a value.
func (l Limit) Check(topic string, value int64) cluster.APIError {
	if l.Allows(value) {
		return cluster.APIError{}
	}
	var asked, step string
	switch l.Key {
	case ReplicasMin:
		asked, step = klammapi.Plural(int(value), "replica"), "Use a replication factor of at least %d"
	case PartitionsMax:
		asked, step = klammapi.Plural(int(value), "partition"), "Use at most %d"
	default:
		asked, step = "an unlimited retention", "Use cleanup.policy=delete with a retention.ms of at most %d"
		if value != Forever {
			asked, step = "a retention of "+l.Key.Text(value), "Use a retention.ms of at most %d"
		}
	}
	return cluster.Errorf(cluster.PolicyViolation, "Topic '%s' cannot have %s, because %s. %s, or ask the operator "+
		"of the cluster for an exception.", topic, asked, l, fmt.Sprintf(step, l.Value))
}

// CheckChange is Check for a topic that has a value. One that breaks the limit keeps working, and may approach it.
func (l Limit) CheckChange(topic string, before, after int64) cluster.APIError {
	if (Limit{Key: l.Key, Value: before}).Allows(after) {
		return cluster.APIError{}
	}
	return l.Check(topic, after)
}
