package group

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// Withhold makes the members of all groups give up the partitions of a topic, because its name is about to pass to
// another one. They get them back at the end of the restore, or WithholdMs after the last Withhold. Until then their
// commits count. If no topic has the name, the last deletion has done that. Result: WithholdResult.
type Withhold struct {
	KindEvent
	Token Token
	Topic string
}

// WithholdMs is the time for which a Withhold lasts. So a restore that is given up leaves no group without partitions.
const WithholdMs = 15_000

// patienceMs is the time after a deletion for which a restore under the free name waits for members, because producers
// wait, too. A member that is later may get old records again, but skips none.
const patienceMs = 10_000

// WithholdResult is the result of Withhold.
type WithholdResult struct {
	Err     cluster.ErrorCode
	Holding []string // the groups with a member that may still have a partition, sorted
}

// GroupID implements Request.
func (Withhold) GroupID() string { return "" }

// WithToken implements Request.
func (e Withhold) WithToken(t Token) Request { e.Token = t; return e }

// ReplyToken implements KindRequest.
func (e Withhold) ReplyToken() Token { return e.Token }

// Refusal implements KindRequest.
func (Withhold) Refusal(code cluster.ErrorCode) any { return WithholdResult{Err: code} }

// withholding is a Withhold that is in force, or has just ended.
type withholding struct {
	number ResetNumber
	until  Time
}

// isWithheld reports whether a restore keeps a topic from all members. The metadata store takes over from the
// Withhold when the restore has begun.
func (c *Core) isWithheld(topic string) bool {
	return c.now < c.withheld[topic].until || c.stored.IsRestoring(topic)
}

// HasWithheldTopic reports whether a restore keeps partitions from the group. A rebalance would not return them.
func (g *Group) HasWithheldTopic() bool {
	if all := g.c.resets[g.id]; all != nil {
		for topic := range all.byTopic {
			if g.c.isWithheld(topic) {
				return true
			}
		}
	}
	return false
}

func (c *Core) withhold(topic string) (result WithholdResult) {
	isAwaited := func(r *reset) bool { return c.now < r.deletedAt+patienceMs }
	if !c.isMissing(topic) {
		number := c.extendWithholding(topic)
		isAwaited = func(r *reset) bool { return r.number == number }
	}
	for id, all := range c.resets {
		holds := func(r *reset) bool { return isAwaited(r) && !c.groups[id].hasApplied(r) }
		if slices.ContainsFunc(all.byTopic[topic], holds) {
			result.Holding = append(result.Holding, id)
		}
	}
	slices.Sort(result.Holding)
	return result
}

// extendWithholding returns the number of its resets.
func (c *Core) extendWithholding(topic string) ResetNumber {
	w := c.withheld[topic]
	begins := c.now >= w.until
	if begins {
		w.number = c.nextReset()
	}
	w.until = c.now + WithholdMs
	c.withheld[topic] = w
	for _, id := range sortedKeys(c.groups) {
		if g := c.groups[id]; begins && g.isReading(topic) {
			g.addReset(topic, reset{kind: withheld, number: w.number})
			g.revoker().Revoke("a restore replaces topic " + topic)
		}
	}
	return w.number
}

// hasApplied reports whether all members seem to have given up the partitions of a reset. g may be nil.
func (g *Group) hasApplied(r *reset) bool {
	for m := range g.readers() {
		if m.Applied < r.number {
			return false
		}
	}
	return true
}
