package group

import (
	"maps"
	"slices"
	"unicode/utf16"

	"klamm/internal/protocol/cluster"
)

func commitError(e Commit, code cluster.ErrorCode) CommitResult {
	return CommitResult{Errs: repeat(code, len(e.Offsets))}
}

// handleCommit follows Kafka's GroupCoordinator.doCommitOffsets and doTxnCommitOffsets.
func (c *Core) handleCommit(e Commit) {
	if c.senders.isLate(e.Txn) {
		c.reply(e.Token, commitError(e, cluster.CoordinatorLoadInProgress)) // all clients repeat the request
		return
	}
	g := c.groups[e.Group]
	if g == nil {
		if e.Generation >= 0 && (e.Txn == nil || e.NeedsGroup || e.ReportsUnknownGroup) {
			code := cluster.IllegalGeneration
			if e.ReportsUnknownGroup {
				code = cluster.GroupIDNotFound
			}
			c.reply(e.Token, commitError(e, code))
			return
		}
		// The group only stores offsets, and its consumers assign their partitions themselves.
		g = c.open(e.Group)
	}
	refuse := func(code cluster.ErrorCode) {
		c.reply(e.Token, commitError(e, code))
		g.MaybeForget()
	}
	if !e.Restored {
		if code := g.mayCommit(&e); code != cluster.None {
			refuse(code)
			return
		}
	}
	entries := make([]*offsetEntry, len(e.Offsets)) // nil for a partition that has none yet
	for i := range e.Offsets {
		entries[i] = g.offsets.entries[e.Offsets[i].TopicPartition]
	}
	if !e.Restored && !c.hasRoomToCommit(g, &e, entries) {
		refuse(cluster.PolicyViolation)
		return
	}
	errs := make([]cluster.ErrorCode, len(e.Offsets))
	accepted := make([]int, 0, len(e.Offsets)) // indexes in the request
	result, hasResets := CommitResult{Errs: errs}, g.MayWithhold()
	for i := range e.Offsets {
		var isStale, isAccepted bool
		if hasResets {
			isStale, errs[i] = g.checkPosition(&e, &e.Offsets[i])
		}
		if isStale {
			result.NeedsFetch = g.revoker() == nil
			continue
		}
		if errs[i], isAccepted = c.checkOffset(g, &e, &e.Offsets[i]); isAccepted {
			accepted = append(accepted, i)
		}
	}
	if len(accepted) == 0 {
		c.reply(e.Token, result)
		g.MaybeForget()
		return
	}
	written := lastOfEach(e.Offsets, accepted)
	if hasResets && e.ByOperator && !e.Live {
		c.noteCurrent(g.id, anyClient, false, partitionsAt(e.Offsets, written))
	}
	at := commitTime{c.now, c.shift, c.nextAppend + 1}
	records := c.beginAppends(g, &e, at, written, entries)
	g.last.isNoSign = e.Generation >= 0 || e.Restored
	g.last.isOfConsumer = !g.last.isNoSign && !e.ByOperator
	resetsMembers := e.Live && g.revoker() != nil
	if resetsMembers {
		g.resetLive(e.Offsets, written)
	}
	c.appendTxn(e.Txn, records, func(code cluster.ErrorCode) {
		c.touch(g)
		codeOfClient := commitAppendError(code)
		for _, i := range accepted {
			errs[i] = codeOfClient
		}
		mayReset := code == cluster.None && e.Generation < 0 && e.Txn == nil && !e.Restored
		for n, i := range written {
			o := &e.Offsets[i]
			v := at.toStore(o, e.Restored)
			if mayReset {
				result.noteReplaced(entries[i], o, len(written)-n)
			}
			// A broker can learn of a deletion after it has read the restore from the store. The saved offset is then
			// the only copy, so it must not count as stored.
			if e.Restored && code == cluster.None && entries[i].isTakenBack(v) {
				errs[i] = cluster.UnstableOffsetCommit
			}
			c.settle(g, o.TopicPartition, entries[i], v, e.Txn, code)
		}
		if resetsMembers && code == cluster.None {
			Host{c}.Answer(e, result) // when the reset is stored, too
		} else {
			c.reply(e.Token, result)
		}
		g.MaybeForget()
	})
}

// checkOffset reports whether to store an offset of a commit. If not, it also returns the error code for the partition,
// which is None if the offset is discarded without an error.
func (c *Core) checkOffset(g *Group, e *Commit, o *CommitOffset) (code cluster.ErrorCode, isAccepted bool) {
	switch {
	case e.Restored && !g.accepts(*o):
		return cluster.None, false
	case e.Restored && g.undecided(o.TopicPartition):
		return cluster.UnstableOffsetCommit, false // it is only needed if that commit fails
	}
	if !e.Restored && javaLength(o.Metadata) > c.cfg.OffsetMetadataMax { // a restored one was accepted before
		return cluster.OffsetMetadataTooLarge, false
	}
	return cluster.None, true
}

// beginAppends returns the records for the offsets at the indexes in written, and notes that they are in flight. It
// fills in their missing entries.
func (c *Core) beginAppends(g *Group, e *Commit, at commitTime, written []int, entries []*offsetEntry) []Record {
	size := 0
	for _, i := range written {
		size += offsetRecordSize(e.Group, e.Offsets[i].Topic, e.Offsets[i].Metadata)
	}
	buf := make([]byte, 0, size) // for all records
	records := make([]Record, len(written))
	for n, i := range written {
		o := &e.Offsets[i]
		v := at.toStore(o, e.Restored)
		buf, records[n] = appendOffsetRecord(buf, e.Group, o.TopicPartition, v.shifted(c.shift))
		if entries[i] == nil {
			entries[i] = g.offsets.open(o.TopicPartition)
		}
		g.offsets.beginAppend(entries[i])
		if e.Txn != nil {
			c.stage(g, e.Txn, o.TopicPartition, v)
		}
	}
	return records
}

// Fitting returns how many of the first offsets are sure to fit into a batch of a size, but at least one of them.
func (e Commit) Fitting(batchBytes int) int {
	const numbersAndNote = 128
	room := batchBytes - batchOverhead
	for i, o := range e.Offsets {
		room -= len(e.Group) + len(o.Topic) + len(o.Metadata) + numbersAndNote + recordOverhead
		if room < 0 {
			return max(i, 1)
		}
	}
	return len(e.Offsets)
}

// lastOfEach returns those of the indexes that have the last offset of their partition. Kafka writes only these.
func lastOfEach(offsets []CommitOffset, indexes []int) []int {
	if !mayRepeat(offsets) {
		return indexes
	}
	last := make(map[cluster.TopicPartition]int, len(indexes))
	for _, i := range indexes {
		last[offsets[i].TopicPartition] = i
	}
	return slices.Sorted(maps.Values(last))
}

func partitionsAt(offsets []CommitOffset, indexes []int) []cluster.TopicPartition {
	partitions := make([]cluster.TopicPartition, len(indexes))
	for n, i := range indexes {
		partitions[n] = offsets[i].TopicPartition
	}
	return partitions
}

// mayRepeat is false for the usual commit, which names each topic once, and each of its partitions once.
func mayRepeat(offsets []CommitOffset) bool {
	if len(offsets) == 1 {
		return false
	}
	topics := map[string]bool{}
	var seen [1024]bool
	for i := range offsets {
		tp := offsets[i].TopicPartition
		if i == 0 || tp.Topic != offsets[i-1].Topic {
			if topics[tp.Topic] {
				return true
			}
			topics[tp.Topic] = true
			clear(seen[:])
		}
		slot := &seen[uint(tp.Partition)%uint(len(seen))]
		if *slot {
			return true
		}
		*slot = true
	}
	return false
}

// noteReplaced notes the offset that o is about to replace. left is the most that can follow, with this one.
func (r *CommitResult) noteReplaced(e *offsetEntry, o *CommitOffset, left int) {
	if old, had := e.stored(); had && old.offset != o.Offset && old.offset >= 0 {
		r.Rewinds = r.Rewinds || o.Offset < old.offset
		r.Replaced = append(slices.Grow(r.Replaced, left), FetchedOffset{TopicPartition: o.TopicPartition,
			Offset: old.offset, LeaderEpoch: old.leaderEpoch, Metadata: old.metadata})
	}
}

// settle processes the result of an offset's append.
func (c *Core) settle(g *Group, tp cluster.TopicPartition, e *offsetEntry, v offset, txn *Producer, code cluster.ErrorCode) {
	if txn != nil && code != cluster.None {
		c.endOrphans(txn.ID, false, func(o staged) bool { return o.order == v.order })
	}
	switch {
	case g.gone || e.isTakenBack(v):
	case txn == nil && code == cluster.None:
		g.putEntry(tp, e, v)
	case txn != nil && code != cluster.None:
		g.unstage(txn.ID, tp, func(o staged) bool { return o.order == v.order })
	case txn != nil:
		g.unstage(txn.ID, tp, func(o staged) bool { return o.order < v.order }) // this one replaces them
	}
	g.offsets.endAppend(tp, e)
}

// javaLength returns the length in UTF-16 units, which Kafka compares with offset.metadata.max.bytes.
func javaLength(s string) (n int) {
	for _, r := range s {
		n += utf16.RuneLen(r)
	}
	return n
}

// commitTime is the state of the core at the beginning of a commit.
type commitTime struct {
	now, shift Time
	order      AppendID
}

func (at commitTime) toStore(o *CommitOffset, isRestored bool) offset {
	s := offset{topicID: o.TopicID, offset: o.Offset, leaderEpoch: o.LeaderEpoch, metadata: o.Metadata,
		committed: at.now, expires: -1, order: at.order}
	switch {
	case isRestored:
		// With its old time, it could expire at once, or pass for an offset of a topic that had the name in between.
		s.restoredFrom = Time(o.CommitTimestamp)
	case o.CommitTimestamp >= 0:
		s.committed = Time(o.CommitTimestamp) - at.shift
	}
	if o.ExpireTimestamp >= 0 {
		s.expires = max(Time(o.ExpireTimestamp)-at.shift, 0)
	}
	return s
}

// mayCommit checks whether the sender of a commit may change the offsets (Kafka: validateOffsetCommit).
func (g *Group) mayCommit(e *Commit) cluster.ErrorCode {
	switch {
	case e.Live && g.revoker() != nil:
		return cluster.None
	case e.Live && g.Status().Members > 0:
		return cluster.InconsistentGroupProtocol
	case g.members != nil:
		return g.members.CheckCommit(e)
	case e.Generation < 0: // the sender is an operator, or a consumer that assigns its partitions itself
		return cluster.None
	}
	return cluster.UnknownMemberID
}
