package group

import (
	"math"
	"slices"

	"klamm/internal/protocol/cluster"
)

// After a reset, a commit only counts if its offset cannot be a position from before it. Its sender must show that:
//
//   - A member has given up the partition, and the offset was fetched again. Its application may still finish records
//     that it got before, so for drainMs the offset must also be one that it cannot have had then.
//   - A client without membership has fetched the offset since the Cause (reset_fetches.go).
//
// A member's other commits are acknowledged and discarded, because clients commit when they give up partitions, and
// many throw an error of that or end. The others get ILLEGAL_GENERATION: a transaction must not commit its records
// without its offsets, and a consumer without membership only gets a new position at its restart.

// Stale has the positions that a reset may have outdated in a partition: those from First to Last, unless their leader
// epoch is Epoch or later.
type Stale struct {
	First, Last int64
	Epoch       cluster.LeaderEpoch
}

// StaleBetween returns the positions from first to last, with any leader epoch.
func StaleBetween(first, last int64) Stale { return Stale{first, last, math.MaxInt32} }

// AllStale returns all positions.
func AllStale() Stale { return StaleBetween(0, math.MaxInt64) }

// StaleBeyond returns the positions that may be in the lost end of a log. Only a leader epoch from after the loss shows
// that one is not. An older one shows nothing, because some clients always commit the one that they have fetched with
// the offset.
func StaleBeyond(lost cluster.LostEnd) Stale { return Stale{lost.End + 1, math.MaxInt64, lost.Epoch} }

func (s Stale) has(o *CommitOffset) bool {
	return s.First <= o.Offset && o.Offset <= s.Last && cluster.LeaderEpoch(o.LeaderEpoch) < s.Epoch
}

// checkPosition reports whether an offset may be a position from before a reset. If so, code is the answer for it.
func (g *Group) checkPosition(e *Commit, o *CommitOffset) (isStale bool, code cluster.ErrorCode) {
	if e.Restored || e.Live || e.ByOperator {
		return false, cluster.None
	}
	switch revoker := g.revoker(); {
	case revoker != nil && e.Txn == nil:
		return g.isStaleOfMember(revoker, e, o), cluster.None
	case revoker != nil:
		return g.isStaleOfMember(revoker, e, o), cluster.IllegalGeneration
	case g.Status().Members > 0: // a reset removes these members
		return false, cluster.None
	}
	isUnfetched := func(cause Cause) bool { return cause.Stale.has(o) && !g.c.fetches.has(e, o.TopicPartition, cause) }
	isStale = slices.ContainsFunc(g.c.causes(g.id, o.TopicPartition), isUnfetched)
	return isStale && !g.admitStranger(o.TopicPartition), cluster.IllegalGeneration
}

// admitStranger lets all commits of a group count that has never met a restored topic, nor the one that it has
// replaced. A lost end proves nothing of the kind, because it may have taken the group's own records.
func (g *Group) admitStranger(tp cluster.TopicPartition) (isAdmitted bool) {
	isLoss := func(cause Cause) bool { return cause.Stale != AllStale() }
	if slices.ContainsFunc(g.c.storedCauses(tp), isLoss) || len(g.resetsIn(tp.Topic)) > 0 || g.hasOffsetsIn(tp.Topic) {
		return false
	}
	topic, _ := g.c.topics.ByName(tp.Topic)
	partitions := make([]cluster.TopicPartition, topic.Partitions)
	for n := range partitions {
		partitions[n] = cluster.TopicPartition{Topic: tp.Topic, Partition: int32(n)}
	}
	g.c.noteCurrent(g.id, anyClient, false, partitions)
	return true
}

func (g *Group) hasOffsetsIn(topic string) bool {
	return slices.ContainsFunc(g.partitions(), func(tp cluster.TopicPartition) bool { return tp.Topic == topic })
}

func (g *Group) isStaleOfMember(revoker Revoker, e *Commit, o *CommitOffset) (isStale bool) {
	now, proof := g.c.now, g.c.lastReset // old producers do not name their member
	if e.Generation >= 0 {
		proof = revoker.Proof(e.MemberID)
	}
	for _, r := range g.resetsIn(o.Topic) {
		if r.kind == withheld || !r.covers(o.Partition) || !r.reaches(now) {
			continue
		}
		delete(r.unmoved, o.Partition)
		stale, isNarrow := r.stale[o.Partition]
		switch {
		case proof < r.number, r.awaitsFetch(o.Partition, now):
			isStale = true
		case r.kind != outdated || !r.isOpen(now) || e.Txn != nil: // a transaction ends before its next poll
		case !isNarrow || stale.has(o):
			isStale = true
			if r.isUnmoved(o) {
				r.unmoved[o.Partition] = *o
			}
			g.keepSomeOffset(*o, stale.First-1, r.starts[o.Partition])
		}
	}
	return isStale || proof < ProofAtLoad && len(g.c.storedCauses(o.TopicPartition)) > 0
}

// mayHaveDiscarded reports whether the group has an offset, and a reset may have discarded a later commit.
func (g *Group) mayHaveDiscarded(r *reset, tp cluster.TopicPartition) bool {
	o, has := g.offsets.lookup(tp)
	if o.restoredFrom != 0 {
		o.committed = o.restoredFrom - g.c.shift
	}
	return has && r.kind == outdated && r.covers(tp.Partition) && (r.until == 0 || o.committed < r.until)
}

// keepSomeOffset stores a safe offset in place of a discarded one, if the group has none from the log's start on. With
// auto.offset.reset=latest, it would skip records at its next start, although it has committed. A first offset counts
// as a restored one, so that one from the trash replaces it.
func (g *Group) keepSomeOffset(discarded CommitOffset, safe, start int64) {
	stored, has := g.offsets.lookup(discarded.TopicPartition)
	if has && (stored.offset >= start || discarded.Offset < start) || g.undecided(discarded.TopicPartition) {
		return
	}
	discarded.Offset, discarded.LeaderEpoch = min(max(safe, start), discarded.Offset), int32(cluster.NoLeaderEpoch)
	if !has {
		discarded.CommitTimestamp = NeverCommitted
	}
	g.commitItself(&discarded, !has)
}

func (g *Group) commitItself(o *CommitOffset, isRestored bool) {
	c := g.c
	c.store(g, o.TopicPartition, commitTime{now: c.now, shift: c.shift}.toStore(o, isRestored), func(cluster.ErrorCode) {})
}

// isUnmoved reports whether an offset is the very one from which an operator has moved the group back. Work in flight
// would have gone beyond it. An application that repeats its last commit replaces it as soon as it reads again. So if
// it is still the last commit at the end of drainMs, the group has read an idle partition again. That must count,
// because librdkafka never sends a commit twice, and the consumer lag would stay until the next record.
func (r *reset) isUnmoved(o *CommitOffset) bool {
	stale := r.stale[o.Partition]
	return r.unmoved != nil && o.Offset == stale.First && stale.Last == math.MaxInt64
}

// commitUnmoved stores those commits.
func (c *Core) commitUnmoved(id string, r *reset) {
	g := c.groups[id]
	for _, n := range sortedKeys(r.unmoved) {
		o := r.unmoved[n]
		if topic, _ := c.topics.ByName(o.Topic); g.revoker() != nil && topic.ID == o.TopicID {
			g.commitItself(&o, false)
		}
	}
	r.unmoved = nil
}
