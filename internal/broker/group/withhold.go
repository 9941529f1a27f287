package group

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// Withhold makes the members of all groups give up the partitions of a topic, because its name is about to pass to
// another one. They get them back with the ResetPositions for that one, or WithholdMs after the last Withhold. Until
// then their commits count. Result: WithholdResult.
type Withhold struct {
	KindEvent
	Token Token
	Topic string
}

// WithholdMs is the time for which a Withhold lasts. So a restore that is given up leaves no group without partitions.
const WithholdMs = 15_000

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

func (c *Core) withhold(topic string) (result WithholdResult) {
	r := c.withholding(topic)
	if r == nil {
		c.lastReset++
		r = &commonReset{scope: scope{number: c.lastReset}, withholds: true, until: c.now + WithholdMs}
		c.addCommon(topic, r)
		c.touchAll()
		for _, id := range sortedKeys(c.groups) {
			c.groups[id].takePart(map[string]*commonReset{topic: r})
		}
	}
	r.until = c.now + WithholdMs
	c.commonUntil = max(c.commonUntil, r.until)
	for _, id := range sortedKeys(c.resets) {
		if !slices.ContainsFunc(c.resets[id].byTopic[topic], func(own *reset) bool { return own.number == r.number }) {
			continue
		}
		for m := range c.groups[id].readers() {
			if m.Applied < r.number {
				result.Holding = append(result.Holding, id)
				break
			}
		}
	}
	return result
}
