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
// A member that the coordinator has lost or removed returns as a new one, and may bring its positions along. So new
// members owe the proof, too, for some time.

// ResetNumber orders the resets of one Core. As a member's proof, it means that the member has dropped its positions
// for all resets up to this one. The zero value has proved nothing.
type ResetNumber uint64

const (
	// ProofAtLoad is the number of the loaded resets that all members had followed.
	ProofAtLoad ResetNumber = 1 + iota
	// unfinishedAtLoad is the number of the other loaded resets.
	unfinishedAtLoad
)

const (
	// returnMs is the time for which a reset applies to all new members, after the others have followed it.
	returnMs = 60_000
	// absenceMs is the further time for which it applies to the clients of members that went without proof. Their
	// applications were blocked, and may be so for long.
	absenceMs = 3_600_000
	// absentMax limits such members for each group.
	absentMax = 100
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

// scope is the number and the partitions of a reset in one topic.
type scope struct {
	number     ResetNumber
	partitions []int32 // sorted; nil for all
}

func (s scope) covers(partition int32) bool {
	_, found := slices.BinarySearch(s.partitions, partition)
	return found || s.partitions == nil
}

// replaces reports whether s makes the other reset needless.
func (s scope) replaces(other scope) bool {
	return s.number >= other.number && slices.Equal(s.partitions, other.partitions)
}

// commonReset is a recent reset of all groups. Those that read its topic get their own reset at once. This one is for
// groups that begin to read it later, or that a lost end of __consumer_offsets has taken. It is not stored.
type commonReset struct {
	scope
	until     Time
	withholds bool                      // it is a Withhold: even members with proof get no partitions
	ends      map[int32]cluster.LostEnd // by partition, if the logs have lost them
}

// reset is the reset of one group in one topic.
type reset struct {
	scope
	// until is 0 until all members have followed it. It is then the end of the time for new members.
	until Time
	// keepsCommits is set for a Withhold, after which the positions are still valid.
	keepsCommits bool
	// missedAt is when a member asked for offsets in the topic while that did not exist. It is 0 once the topic exists,
	// and for all other resets.
	missedAt Time
	// fetched has the partitions whose offsets a member with proof has fetched. It is nil if that is not tracked,
	// because members may have fetched them unseen.
	fetched map[int32]bool
}

func (r *reset) isOpen(now Time) bool { return r.until == 0 || now < r.until }

func (r *reset) awaitsFetch(partition int32, now Time) bool {
	return r.fetched != nil && r.covers(partition) && !r.fetched[partition] && r.isOpen(now)
}

// groupResets has the resets of one group id. It can outlive its group.
type groupResets struct {
	byTopic map[string][]*reset
	latest  ResetNumber
	absent  []absentMember

	// The lowest proof of the members at the last review, and the time for the next one even if that is unchanged.
	reviewed ResetNumber
	reviewAt Time
}

// absentMember has left its group without proof.
type absentMember struct {
	WaitingMember
	number     ResetNumber // the latest one at that time
	hasFetched bool        // its client has fetched offsets since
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

// FirstProof returns the proof with which a new member begins, if its protocol lets it bring positions along.
func (g *Group) FirstProof(m WaitingMember) ResetNumber {
	c := g.c
	if c.now < c.commonUntil {
		return 0
	}
	if all := c.resets[g.id]; all != nil {
		if slices.ContainsFunc(all.absent, func(a absentMember) bool { return a.client() == m.client() }) {
			return 0
		}
		for _, resets := range all.byTopic {
			if slices.ContainsFunc(resets, func(r *reset) bool { return r.isOpen(c.now) }) {
				return 0
			}
		}
	}
	return c.lastReset
}

// MayWithhold reports whether Withholds can be true for any member.
func (g *Group) MayWithhold() bool { return g.c.now < g.c.commonUntil || g.c.resets[g.id] != nil }

// Withholds reports whether a member with a proof must not have a partition. The group then has the reset that says so.
func (g *Group) Withholds(proof ResetNumber, tp cluster.TopicPartition) bool {
	c, withholds := g.c, false
	for _, common := range c.common[tp.Topic] {
		if c.now < common.until && common.covers(tp.Partition) && (common.withholds || proof < common.number) {
			withholds = true
			if !slices.ContainsFunc(g.resetsIn(tp.Topic), func(r *reset) bool { return r.replaces(common.scope) }) {
				g.addReset(tp.Topic, &reset{scope: common.scope, keepsCommits: common.withholds})
			}
		}
	}
	isOwed := func(r *reset) bool { return proof < r.number && r.covers(tp.Partition) }
	return withholds || slices.ContainsFunc(g.resetsIn(tp.Topic), isOwed) || g.AwaitsTopic(tp.Topic)
}

// Owes reports whether a member with a proof has yet to follow a reset of the group.
func (g *Group) Owes(proof ResetNumber) bool {
	all := g.c.resets[g.id]
	return all != nil && proof < all.latest
}

// HasWithheldTopic reports whether a Withhold keeps partitions from the group. A rebalance would not return them.
func (g *Group) HasWithheldTopic() bool {
	if all := g.c.resets[g.id]; all != nil {
		for topic := range all.byTopic {
			if g.c.withholding(topic) != nil {
				return true
			}
		}
	}
	return false
}

// NoteGone must be called for each member that leaves or is removed.
func (g *Group) NoteGone(m Reader) {
	all := g.c.resets[g.id]
	if all == nil || m.Proof >= all.latest {
		return
	}
	if len(all.absent) == absentMax {
		all.absent = all.absent[1:]
	}
	all.absent = append(all.absent, absentMember{WaitingMember: m.WaitingMember, number: all.latest})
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

func (g *Group) resetsIn(topic string) []*reset {
	if all := g.c.resets[g.id]; all != nil {
		return all.byTopic[topic]
	}
	return nil
}

// withholding returns the Withhold that is in force for a topic, or nil.
func (c *Core) withholding(topic string) *commonReset {
	for _, r := range c.common[topic] {
		if r.withholds && c.now < r.until {
			return r
		}
	}
	return nil
}

func (c *Core) addCommon(topic string, r *commonReset) {
	isNeedless := func(old *commonReset) bool { return c.now >= old.until }
	c.common[topic] = append(slices.DeleteFunc(c.common[topic], isNeedless), r)
	c.commonUntil = max(c.commonUntil, r.until)
}

// takePart gives the group those of the resets that concern it: the topics that its members read, or else those in
// which it has offsets. Its members may have been lost with the end of __consumer_offsets.
func (g *Group) takePart(resets map[string]*commonReset) {
	revoker, topics := g.revoker(), map[string]bool{}
	if revoker != nil {
		for topic := range resets {
			if g.members.Reads(topic) {
				topics[topic] = true
			}
		}
	} else if g.Status().Members == 0 {
		for tp := range g.offsets.partitions() {
			if r := resets[tp.Topic]; r != nil && !r.withholds {
				topics[tp.Topic] = true
			}
		}
	}
	names := sortedKeys(topics)
	for _, topic := range names {
		own := &reset{scope: resets[topic].scope, keepsCommits: resets[topic].withholds}
		if !own.keepsCommits {
			own.fetched = map[int32]bool{}
		}
		g.addReset(topic, own)
	}
	if revoker != nil && len(names) > 0 {
		revoker.Revoke("a restore or a lost log end resets its positions in topic " + names[0])
	}
}

func (g *Group) addReset(topic string, r *reset) {
	all := g.c.openResets(g.id)
	// A Withhold replaces no other reset, because the commits that this one discards would count again.
	isNeedless := func(old *reset) bool { return r.replaces(old.scope) && (old.keepsCommits || !r.keepsCommits) }
	all.byTopic[topic] = append(slices.DeleteFunc(all.byTopic[topic], isNeedless), r)
	all.latest, all.reviewAt = max(all.latest, r.number), 0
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
	kept := Time(0)
	if len(all.absent) > 0 {
		kept = absenceMs
	}
	for _, topic := range sortedKeys(all.byTopic) {
		isFollowed := func(r *reset) bool { return r.number <= lowest && c.withholding(topic) == nil }
		changed := false
		for _, r := range all.byTopic[topic] {
			if r.until == 0 && isFollowed(r) {
				r.until, changed = c.now+returnMs, true
			}
			if r.missedAt != 0 && (!c.isMissing(topic) || c.groups[id].revoker() == nil) {
				r.missedAt = 0
			}
		}
		if changed {
			c.storeResets(id, topic)
		}
		hasEnded := func(r *reset) bool { return isFollowed(r) && r.missedAt == 0 && c.now >= r.until+kept }
		left := slices.DeleteFunc(all.byTopic[topic], hasEnded)
		for _, r := range left {
			all.latest = max(all.latest, r.number)
		}
		all.byTopic[topic] = left
		if len(left) == 0 {
			delete(all.byTopic, topic)
		}
	}
	if len(all.byTopic) == 0 {
		delete(c.resets, id)
	}
}

// reviewAll also reaches the groups that get no requests.
func (c *Core) reviewAll() {
	for _, id := range sortedKeys(c.resets) {
		c.review(id)
	}
	if c.now >= c.commonUntil {
		c.senderStates = nil
	}
	maps.DeleteFunc(c.common, func(_ string, resets []*commonReset) bool {
		return !slices.ContainsFunc(resets, func(r *commonReset) bool { return c.now < r.until })
	})
}
