package group

import (
	"cmp"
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
	// Restored, if it has a name, is a topic that has its name back from another one. The offsets of that other topic
	// are removed. StandIn is its id if its records are appended to the restored one.
	Restored Topic
	StandIn  cluster.TopicID
}

// ResetResult is the result of ResetPositions. Without an error, the next coordinator would continue the reset. After
// an error, the caller must repeat the request.
type ResetResult struct {
	Err     cluster.ErrorCode
	Lowered []LoweredOffset // also after an error
	Running []string        // the groups whose members read one of the topics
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
		if g.Status().Members > 0 && slices.ContainsFunc(summary.Topics, g.members.Reads) {
			result.Running = append(result.Running, id)
		}
		if g.members != nil {
			waiting++
			g.members.Reset(summary, done)
		}
		g.takePart(resets)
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

// resetsOf begins the resets of a request, and returns them by topic.
func (c *Core) resetsOf(e *ResetPositions) map[string]*commonReset {
	resets := map[string]*commonReset{}
	for tp, lost := range e.Ends {
		if resets[tp.Topic] == nil {
			resets[tp.Topic] = &commonReset{ends: map[int32]cluster.LostEnd{}}
		}
		resets[tp.Topic].ends[tp.Partition] = lost
	}
	if name := e.Restored.Name; name != "" {
		resets[name] = &commonReset{}
	}
	c.lastReset++
	for name, r := range resets {
		r.number, r.until = c.lastReset, c.now+returnMs
		if topic, _ := c.topics.ByName(name); len(r.ends) != int(topic.Partitions) {
			r.partitions = sortedKeys(r.ends)
		}
		// The proofs of members stay valid, because none has had a partition of the name since.
		if withheld := c.withholding(name); withheld != nil && name == e.Restored.Name {
			r.number, withheld.until = withheld.number, 0
		}
		c.addCommon(name, r)
	}
	return resets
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
	tp := o.TopicPartition
	e := g.offsets.open(tp)
	v := e.offset
	v.offset, v.leaderEpoch = cluster.WithinLog(v.offset, v.leaderEpoch, o.To)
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
	byTopic := map[string][]int32{}
	for _, i := range written {
		byTopic[offsets[i].Topic] = append(byTopic[offsets[i].Topic], offsets[i].Partition)
	}
	g.c.lastReset++
	for _, topic := range sortedKeys(byTopic) {
		slices.Sort(byTopic[topic])
		g.addReset(topic, &reset{scope: scope{g.c.lastReset, byTopic[topic]}, fetched: map[int32]bool{}})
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
