package group

import (
	"iter"
	"maps"
	"math"
	"slices"

	"klamm/internal/protocol/cluster"
)

// A consumer keeps its position in a partition for as long as it has the partition, and no request changes it. Even a
// removal from the group does not: some clients keep the position of a partition that they get again. The one thing
// that makes every client drop a position is an assignment without the partition. So a reset of positions goes:
//
//  1. The new offsets are stored, and the reset with them (reset_records.go).
//  2. A member gets none of the partitions until it has proved that it has applied such an assignment. Its kind knows
//     what counts as proof. A member that does not follow is removed after its rebalance timeout.
//  3. It then gets its partitions back, and fetches their offsets.
//  4. Until then, its commits for them do not count (reset_commits.go).
//
// A member that the coordinator has lost or removed returns as a new one, and may bring its positions along. So a new
// member of the classic protocol begins without any proof.

// ResetNumber orders the resets of one Core. As a member's proof, it means that the member has dropped its positions
// for all resets up to this one. The zero value has proved nothing.
type ResetNumber uint64

const (
	// ProofAtLoad is the number of each Cause, and of the loaded resets that all members had followed.
	ProofAtLoad ResetNumber = 1 + iota
	// unfinishedAtLoad is the number of the other loaded resets.
	unfinishedAtLoad
)

const (
	// drainMs is the time in which applications finish their work in flight, after all members have followed a reset.
	drainMs = 60_000
	// ReachMs is the time for which a client may still come with a position from before a reset.
	ReachMs = 24 * 3_600_000
	// removedMax limits groupResets.removed.
	removedMax = 100
	// reviewMs is the longest time between two searches for resets that have ended, while a group gets requests.
	reviewMs = 1000
)

// Revoker is a Membership whose members have positions.
type Revoker interface {
	// CanRevoke reports whether the members accept an assignment from which the coordinator has removed partitions.
	CanRevoke() bool
	// Revoke takes the partitions from the members that Group.Withholds names now. reason is for the log.
	Revoke(reason string)
	// Readers returns the members, in any order.
	Readers() iter.Seq[Reader]
	// Proof returns Reader.Proof of a member, or 0 for an unknown one.
	Proof(member string) ResetNumber
}

// Reader is a member with its progress in the resets.
type Reader struct {
	WaitingMember
	Proof ResetNumber
	// Applied is above Proof while the member seems to have followed later resets, but has yet to confirm that.
	Applied ResetNumber
	// IsJoining is set while it waits for the other members in a rebalance.
	IsJoining bool
}

// resetKind says how wrong the positions from before a reset are. A later kind does all that an earlier one does.
type resetKind int8

const (
	withheld resetKind = iota // they are still right; see Withhold
	dropped                   // they are right in the topic that they are from, which was deleted or restored
	outdated                  // they name other records than the group must get next
)

// reset is the reset of one group in one topic.
type reset struct {
	kind       resetKind
	number     ResetNumber
	partitions []int32 // sorted; nil for all
	// until is 0 until all members have followed it. It is then the end of the time for work in flight.
	until Time
	// fetched has the partitions whose offsets a member with proof has fetched. It is nil if that is not known.
	fetched map[int32]bool
	// stale narrows the outdated positions of members in some partitions.
	stale map[int32]Stale
	// unmoved has the discarded commits that count at the end of the time for work in flight; see isUnmoved.
	unmoved map[int32]CommitOffset
	// at is the Cause.At of an operator's reset, of which the metadata store knows nothing. Otherwise it is 0.
	at Time
	lending
}

func (r *reset) covers(partition int32) bool {
	_, found := slices.BinarySearch(r.partitions, partition)
	return found || r.partitions == nil
}

// isOpen reports whether members have yet to follow the reset, or to finish their work in flight.
func (r *reset) isOpen(now Time) bool { return r.until == 0 || now < r.until }

// reaches reports whether a member without proof must follow the reset.
func (r *reset) reaches(now Time) bool { return r.isOpen(now) || r.at != 0 && now < r.until+ReachMs }

func (r *reset) hasEnded(now Time) bool { return r.until != 0 && now >= r.until+ReachMs }

func (r *reset) awaitsFetch(partition int32, now Time) bool {
	return r.fetched != nil && r.covers(partition) && !r.fetched[partition] && r.isOpen(now)
}

// groupResets has the resets of one group id. It can outlive its group.
type groupResets struct {
	byTopic map[string][]*reset // the oldest first
	latest  ResetNumber         // of those that reach members
	removed []WaitingMember     // without proof, since the last reset began

	// The lowest proof of the members at the last review, and the time for the next one even if that is unchanged.
	reviewed ResetNumber
	reviewAt Time
}

// LeftWithoutProof reports a member that was removed, or has left, before it gave up the partitions of a reset. It
// requires no action.
type LeftWithoutProof struct {
	KindEffect
	Group string
	WaitingMember
}

// LatestReset returns the proof of a member that has no position which a reset so far has outdated.
func (h Host) LatestReset() ResetNumber { return h.c.lastReset }

// MayWithhold reports whether Withholds can be true for any member.
func (g *Group) MayWithhold() bool {
	return g.c.resets[g.id] != nil || len(g.c.withheld) > 0 || g.c.hasCauses()
}

// Withholds reports whether a member with a proof must not have a partition.
func (g *Group) Withholds(proof ResetNumber, tp cluster.TopicPartition) bool {
	if proof < ProofAtLoad && len(g.c.storedCauses(tp)) > 0 {
		g.doubtsNewMembers = true
		return true
	}
	isOwed := func(r *reset) bool { return proof < r.number && r.covers(tp.Partition) && r.reaches(g.c.now) }
	return slices.ContainsFunc(g.resetsIn(tp.Topic), isOwed) || g.AwaitsTopic(tp.Topic)
}

// AwaitsTopic reports whether no member may have a partition of a topic, whatever it has proved. That includes a
// deleted topic, which the leader of a classic group may still assign: a member would find no offsets there, and follow
// auto.offset.reset when the name has a topic again.
func (g *Group) AwaitsTopic(topic string) bool {
	isDeletion := func(r *reset) bool { return !r.deleted.IsZero() }
	return g.c.isWithheld(topic) || slices.ContainsFunc(g.resetsIn(topic), isDeletion) && g.c.isMissing(topic)
}

func (c *Core) isMissing(topic string) bool {
	_, exists := c.topics.ByName(topic)
	return !exists
}

// Owes reports whether a member with a proof has yet to follow a reset of the group.
func (g *Group) Owes(proof ResetNumber) bool {
	all := g.c.resets[g.id]
	return all != nil && proof < all.latest || proof < ProofAtLoad && g.doubtsNewMembers && g.c.hasCauses()
}

// NoteGone must be called for each member that leaves or is removed.
func (g *Group) NoteGone(m Reader) {
	all := g.c.resets[g.id]
	if all == nil || m.Proof >= all.latest {
		return
	}
	if len(all.removed) < removedMax {
		all.removed = append(all.removed, m.WaitingMember)
	}
	g.c.effects = append(g.c.effects, LeftWithoutProof{Group: g.id, WaitingMember: m.WaitingMember})
}

// revoker returns the membership if it has members that follow resets. g may be nil.
func (g *Group) revoker() Revoker {
	r, ok := g.Members().(Revoker)
	if !ok || g.Status().Members == 0 || !r.CanRevoke() {
		return nil
	}
	return r
}

// readers returns the members that follow resets. g may be nil.
func (g *Group) readers() iter.Seq[Reader] {
	if r := g.revoker(); r != nil {
		return r.Readers()
	}
	return func(func(Reader) bool) {}
}

// isReading reports whether members that follow resets read a topic.
func (g *Group) isReading(topic string) bool { return g.revoker() != nil && g.members.Reads(topic) }

func (g *Group) resetsIn(topic string) []*reset {
	if all := g.c.resets[g.id]; all != nil {
		return all.byTopic[topic]
	}
	return nil
}

func (c *Core) nextReset() ResetNumber {
	c.lastReset++
	return c.lastReset
}

// addReset begins a reset. The caller must then call Revoker.Revoke, if there are members.
func (g *Group) addReset(topic string, r reset) {
	if r.kind != withheld {
		r.fetched = map[int32]bool{}
	}
	all := g.c.openResets(g.id)
	all.byTopic[topic] = append(slices.DeleteFunc(all.byTopic[topic], func(old *reset) bool {
		// The positions that an open reset has outdated may be others.
		isNeedless := old.kind < outdated || !old.isOpen(g.c.now) && (old.at == 0 || r.at != 0)
		return isNeedless && old.kind <= r.kind && (r.partitions == nil || slices.Equal(old.partitions, r.partitions))
	}), &r)
	all.latest, all.removed, all.reviewAt = max(all.latest, r.number), nil, 0
	g.c.touch(g)
	g.c.storeResets(g.id, topic)
}

func (c *Core) openResets(id string) *groupResets {
	if c.resets[id] == nil {
		c.resets[id] = &groupResets{byTopic: map[string][]*reset{}}
	}
	return c.resets[id]
}

// review notes the resets of a group that all members have followed, and forgets those whose time is over.
func (c *Core) review(id string) {
	all := c.resets[id]
	if all == nil {
		return
	}
	lowest := ResetNumber(math.MaxUint64)
	for m := range c.groups[id].readers() {
		lowest = min(lowest, m.Proof)
	}
	if lowest == all.reviewed && c.now < all.reviewAt {
		return
	}
	all.reviewed, all.reviewAt, all.latest = lowest, c.now+reviewMs, 0
	for _, topic := range sortedKeys(all.byTopic) {
		changed := false
		for _, r := range all.byTopic[topic] {
			if r.until == 0 && r.number <= lowest && !c.isWithheld(topic) {
				r.until, changed = c.now+drainMs, true
			}
			if !r.isOpen(c.now) {
				c.commitUnmoved(id, r)
			}
			if r.reaches(c.now) {
				all.latest = max(all.latest, r.number)
			}
		}
		all.byTopic[topic] = slices.DeleteFunc(all.byTopic[topic], func(r *reset) bool { return r.hasEnded(c.now) })
		if changed {
			c.storeResets(id, topic)
		}
	}
	maps.DeleteFunc(all.byTopic, func(_ string, left []*reset) bool { return len(left) == 0 })
	if len(all.byTopic) == 0 {
		delete(c.resets, id)
	}
}

// reviewAll also reaches the groups that get no requests.
func (c *Core) reviewAll() {
	for _, id := range sortedKeys(c.resets) {
		c.review(id)
	}
	maps.DeleteFunc(c.withheld, func(_ string, w withholding) bool { return c.now >= w.until })
	c.fetches.forget(func(f *fetchedSince) bool { return c.now >= f.until })
}
