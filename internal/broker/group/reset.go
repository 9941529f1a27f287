package group

import (
	"cmp"
	"math"
	"slices"

	"klamm/internal/protocol/cluster"
)

// The requests that reset the positions of running groups. revocation.go has the mechanism that they share.

// ResetPositions reports that offsets name other records than consumers believe. It resets the positions of all groups.
// The caller must keep other commits for the topics away until it has succeeded. Result: ResetResult.
type ResetPositions struct {
	KindEvent
	Token Token
	// Ends has partitions whose logs have lost their ends. Committed offsets beyond them are lowered.
	Ends map[cluster.TopicPartition]cluster.LostEnd
	// Restored, if it has a name, is back from the trash. The offsets of another topic with the name are removed.
	Restored Topic
	// IsSameTopic is set if no other topic has had the name since, so that positions in it are still right.
	IsSameTopic bool
	// IsSwap is set if the other topic was in use until the restore, and its records are not appended.
	IsSwap bool
	// StandIn is the id of the other topic if its records are appended to the restored one. StandInEnds has its log end
	// offsets, as far as they are known. Starts has the log start offsets of any restored topic.
	StandIn             cluster.TopicID
	Starts, StandInEnds map[int32]int64
}

// ResetResult is the result of ResetPositions. Without an error, the next coordinator would continue the reset. After
// an error, the caller must repeat the request.
type ResetResult struct {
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
func (ResetPositions) GroupID() string { return "" }

// WithToken implements Request.
func (e ResetPositions) WithToken(t Token) Request { e.Token = t; return e }

// ReplyToken implements KindRequest.
func (e ResetPositions) ReplyToken() Token { return e.Token }

// Refusal implements KindRequest.
func (ResetPositions) Refusal(code cluster.ErrorCode) any { return ResetResult{Err: code} }

// Reset is a ResetPositions as memberships see it.
type Reset struct {
	Topics   []string // all whose positions are reset, sorted
	Restored Topic
	StandIn  cluster.TopicID
}

// NeverCommitted is the commit time of a saved offset that stands for the log start offset.
const NeverCommitted = 1

func (c *Core) handleReset(e ResetPositions) {
	if code := c.prepareReset(&e); code != cluster.None {
		c.reply(e.Token, e.Refusal(code))
		return
	}
	var result ResetResult
	waiting := 1
	done := func(code cluster.ErrorCode) {
		result.Err = cmp.Or(result.Err, code)
		waiting--
		if waiting == 0 {
			c.reply(e.Token, result)
		}
	}
	resets := c.resetsOf(&e)
	summary := Reset{Topics: sortedKeys(resets), Restored: e.Restored, StandIn: e.StandIn}
	c.touchAll()
	for _, id := range sortedKeys(c.groups) {
		g := c.groups[id]
		for _, o := range g.beyond(e.Ends) {
			waiting++
			c.lower(g, o, func(code cluster.ErrorCode) {
				if code == cluster.None {
					result.Lowered = append(result.Lowered, o)
				}
				done(code)
			})
		}
		if g.members != nil {
			waiting++
			g.members.Reset(summary, done)
		}
		g.takePart(summary.Topics, resets, e.IsSwap)
		waiting++
		c.whenStored(id, done)
	}
	done(cluster.None)
}

// prepareReset returns an error if the reset must wait. No member has noticed it then.
func (c *Core) prepareReset(e *ResetPositions) cluster.ErrorCode {
	if name := e.Restored.Name; name != "" {
		c.removeReplaced(TopicsReplaced{IDs: map[string]cluster.TopicID{name: e.Restored.ID}})
		if c.IsSaving(e.Restored.ID) || !e.StandIn.IsZero() && c.IsSaving(e.StandIn) {
			return cluster.CoordinatorLoadInProgress // the caller reads the saved offsets next
		}
	}
	for _, g := range c.groups {
		if g.mayCommitBeyond(e.Ends) {
			return cluster.UnstableOffsetCommit
		}
	}
	return cluster.None
}

// resetsOf returns the resets of a request, by topic.
func (c *Core) resetsOf(e *ResetPositions) map[string]reset {
	resets, number := map[string]reset{}, c.nextReset()
	for tp, lost := range e.Ends {
		if resets[tp.Topic].stale == nil {
			resets[tp.Topic] = reset{kind: outdated, number: number, stale: map[int32]Stale{}}
		}
		resets[tp.Topic].stale[tp.Partition] = StaleBeyond(lost)
	}
	for name, r := range resets {
		if topic, _ := c.topics.ByName(name); len(r.stale) != int(topic.Partitions) {
			r.partitions = sortedKeys(r.stale)
			resets[name] = r
		}
	}
	if e.Restored.Name == "" {
		return resets
	}
	r := reset{kind: outdated, number: number, stale: map[int32]Stale{}}
	if e.IsSameTopic {
		r.kind = dropped
	}
	r.starts, r.lends = e.Starts, !e.StandIn.IsZero()
	for n, end := range e.StandInEnds {
		r.stale[n] = StaleBetween(0, end)
	}
	resets[e.Restored.Name] = r
	delete(c.withheld, e.Restored.Name)
	return resets
}

// takePart gives the group the resets of those topics that its members read.
func (g *Group) takePart(topics []string, resets map[string]reset, isSwap bool) {
	topics = slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { return !g.isReading(topic) })
	for _, topic := range topics {
		r := resets[topic]
		r.lends = r.lends || isSwap && g.hadOffsets(topic) // other groups skip records in each rebalance
		g.addReset(topic, r)
	}
	if len(topics) > 0 {
		g.revoker().Revoke("a restore or a lost log end resets its positions in topic " + topics[0])
	}
}

// beyond returns the committed offsets that must be lowered, sorted.
func (g *Group) beyond(ends map[cluster.TopicPartition]cluster.LostEnd) (all []LoweredOffset) {
	for _, tp := range slices.SortedFunc(g.offsets.partitions(), cluster.TopicPartition.Compare) {
		if o := g.offsets.of(tp); o.isBeyond(tp, ends) {
			all = append(all, LoweredOffset{g.id, tp, o.offset, ends[tp].End})
		}
	}
	return all
}

func (o offset) isBeyond(tp cluster.TopicPartition, ends map[cluster.TopicPartition]cluster.LostEnd) bool {
	lost, ok := ends[tp]
	return ok && o.offset > lost.End && lost.IsOf(o.topicID)
}

// mayCommitBeyond reports whether an undecided commit may be beyond a lost end.
func (o *committed) mayCommitBeyond(ends map[cluster.TopicPartition]cluster.LostEnd) bool {
	for tp, e := range o.offsets.entries {
		if _, isLost := ends[tp]; isLost && e.inFlight > 0 {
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

// lower commits a lower offset.
func (c *Core) lower(g *Group, o LoweredOffset, stored func(cluster.ErrorCode)) {
	v := g.offsets.of(o.TopicPartition)
	v.offset, v.leaderEpoch = cluster.WithinLog(v.offset, v.leaderEpoch, o.To)
	c.store(g, o.TopicPartition, v, stored)
}

// store commits an offset without a request.
func (c *Core) store(g *Group, tp cluster.TopicPartition, v offset, stored func(cluster.ErrorCode)) {
	e := g.offsets.open(tp)
	v.order = c.nextAppend + 1
	g.offsets.beginAppend(e)
	c.append([]Record{offsetRecord(g.id, tp, v.shifted(c.shift))}, func(code cluster.ErrorCode) {
		c.touch(g)
		c.settle(g, tp, e, v, nil, code)
		stored(code)
	})
}

// resetLive begins the reset for the offsets of a Commit with Live.
func (g *Group) resetLive(offsets []CommitOffset, written []int) {
	c, byTopic := g.c, map[string]map[int32]Stale{}
	for _, i := range written {
		o := &offsets[i]
		if byTopic[o.Topic] == nil {
			byTopic[o.Topic] = map[int32]Stale{}
		}
		// Work in flight is beyond the last commit. After a move forward, it only does harm below the new offset.
		switch was, has := g.offsets.lookup(o.TopicPartition); {
		case !has:
			byTopic[o.Topic][o.Partition] = StaleBetween(o.Offset+1, math.MaxInt64)
		case o.Offset < was.offset:
			byTopic[o.Topic][o.Partition] = StaleBetween(was.offset, math.MaxInt64)
		default:
			byTopic[o.Topic][o.Partition] = StaleBetween(was.offset, o.Offset-1)
		}
	}
	r := reset{kind: outdated, number: c.nextReset(), at: max(c.now+c.shift, c.lastCause(g.id)+1)}
	for _, topic := range sortedKeys(byTopic) {
		r.partitions, r.stale, r.unmoved = sortedKeys(byTopic[topic]), byTopic[topic], map[int32]CommitOffset{}
		g.addReset(topic, r)
	}
	g.revoker().Revoke("an operator has reset its offsets")
}

// A RestoreQuery asks whether a request must wait for the offsets of a restored topic. Its times are by clock.Nanos.
type RestoreQuery struct {
	Partition int32  // of __consumer_offsets
	Topic     string // "" for all topics
	// ReadsOffsets is set if the request needs the saved offsets. Other requests only wait for a ResetPositions.
	ReadsOffsets bool
	AskedAt      int64 // when the request arrived
	LoadedAt     int64 // when the coordinator began to serve the partition
	// IsSaving is Core.IsSaving.
	IsSaving func(cluster.TopicID) bool
}
