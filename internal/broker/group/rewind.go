package group

import (
	"cmp"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// Rewind reports that partitions have lost their ends, so that new records get offsets that groups have passed. It
// lowers the committed offsets to these ends, and removes the members that read the topics, as a Rejoin does. The
// caller must keep other commits for the topics away until it has succeeded. Result: RewindResult.
type Rewind struct {
	KindEvent
	Token Token
	Ends  map[cluster.TopicPartition]cluster.LostEnd
}

// RewindResult is the result of Rewind. With UNSTABLE_OFFSET_COMMIT the caller must repeat the request, because a
// commit that may be too high is undecided.
type RewindResult struct {
	Err     cluster.ErrorCode
	Lowered []LoweredOffset // also after an error
}

// LoweredOffset is a committed offset that was beyond the end of its log.
type LoweredOffset struct {
	Group string
	cluster.TopicPartition
	From, To int64
}

// GroupID implements Request.
func (Rewind) GroupID() string { return "" }

// WithToken implements Request.
func (e Rewind) WithToken(t Token) Request { e.Token = t; return e }

// ReplyToken implements KindRequest.
func (e Rewind) ReplyToken() Token { return e.Token }

// Refusal implements KindRequest.
func (Rewind) Refusal(code cluster.ErrorCode) any { return RewindResult{Err: code} }

// RewindReason is the text for the log about the members that a Rewind removes.
const RewindReason = "a log that the group reads may have lost its end, so the members must join again"

func (c *Core) handleRewind(e Rewind) {
	var result RewindResult
	waiting := 1
	done := func(code cluster.ErrorCode) {
		result.Err = cmp.Or(result.Err, code)
		waiting--
		if waiting == 0 {
			c.reply(e.Token, result)
		}
	}
	topics := map[string]bool{}
	for tp := range e.Ends {
		topics[tp.Topic] = true
	}
	for _, g := range c.groups {
		if g.mayCommitBeyond(e.Ends) {
			done(cluster.UnstableOffsetCommit) // before any change, so that a repeat removes no member twice
			return
		}
	}
	c.touchAll()
	c.outdatePositions(topics)
	for _, id := range sortedKeys(c.groups) {
		g := c.groups[id]
		for _, tp := range slices.SortedFunc(maps.Keys(g.offsets), cluster.TopicPartition.Compare) {
			if old := g.offsets[tp]; old.isBeyond(tp, e.Ends) {
				waiting++
				c.lower(g, tp, e.Ends[tp].End, func(code cluster.ErrorCode) {
					if code == cluster.None {
						result.Lowered = append(result.Lowered, LoweredOffset{id, tp, old.offset, e.Ends[tp].End})
					}
					done(code)
				})
			}
		}
		if members := g.Members(); members != nil {
			if members.Rewind(topics) {
				c.rejoiningUntil = c.now + rejoiningMs
			}
			waiting++
			Host{c}.WhenStored(id, done)
		}
	}
	done(cluster.None)
}

func (o offset) isBeyond(tp cluster.TopicPartition, ends map[cluster.TopicPartition]cluster.LostEnd) bool {
	lost, ok := ends[tp]
	return ok && o.offset > lost.End && lost.IsOf(o.topicID)
}

// mayCommitBeyond reports whether an undecided commit may be beyond a lost end.
func (o *committed) mayCommitBeyond(ends map[cluster.TopicPartition]cluster.LostEnd) bool {
	for tp := range o.inFlight {
		if _, isLost := ends[tp]; isLost {
			return true
		}
	}
	for _, pending := range o.txn {
		for tp, all := range pending {
			if slices.ContainsFunc(all, func(v staged) bool { return v.isBeyond(tp, ends) }) {
				return true
			}
		}
	}
	return false
}

// lower commits a lower offset. It drops the leader epoch, which is that of a lost record.
func (c *Core) lower(g *Group, tp cluster.TopicPartition, to int64, stored func(cluster.ErrorCode)) {
	v := g.offsets[tp]
	v.offset, v.leaderEpoch, v.order = to, -1, c.nextAppend+1
	g.inFlight[tp]++
	c.append([]Record{offsetRecord(g.id, tp, v.shifted(c.shift))}, func(code cluster.ErrorCode) {
		c.touch(g)
		c.settle(g, tp, v, nil, code)
		stored(code)
	})
}

// ReadsAny reports whether the members read one of the topics.
func ReadsAny(m Membership, topics map[string]bool) bool {
	for topic := range topics {
		if m.Reads(topic) {
			return true
		}
	}
	return false
}

// IsAppending reports whether an offset of a producer may be on its way to the log, which could refuse it.
func (c *Core) IsAppending(producer int64) bool {
	for id := range c.staged[producer] {
		if g := c.groups[id]; g != nil {
			for _, all := range g.txn[producer] {
				if slices.ContainsFunc(all, func(v staged) bool { return c.appends[v.order] != nil }) {
					return true
				}
			}
		}
	}
	return false
}
