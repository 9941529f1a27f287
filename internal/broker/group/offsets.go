package group

import (
	"cmp"
	"maps"
	"slices"
	"unicode/utf16"

	"klamm/internal/protocol/cluster"
)

// offset is a committed offset.
type offset struct {
	topicID     cluster.TopicID // zero if unknown, such as for a commit at a coordinator of Kafka
	offset      int64
	leaderEpoch int32
	metadata    string
	committed   Time
	expires     Time // negative: determined by the group's retention
	// order is the position of its record in the log, relative to others. An append with a late result must not replace
	// a later offset.
	order AppendID
	// restoredFrom is the time of day of the original commit if the offset was restored, and otherwise 0.
	restoredFrom Time
}

// shifted returns the offset with later times.
func (o offset) shifted(by Time) offset {
	o.committed += by
	if o.expires >= 0 {
		o.expires = max(o.expires+by, 0)
	}
	return o
}

// committed holds a group's offsets.
type committed struct {
	offsets map[cluster.TopicPartition]offset
	// inFlight is the number of appends without a result per partition.
	inFlight map[cluster.TopicPartition]int
	// removed is set for partitions with appends in flight. It is the last append that a tombstone has revoked.
	removed map[cluster.TopicPartition]AppendID
	// txn holds the offsets of open transactions per producer id.
	txn map[int64]map[cluster.TopicPartition][]staged

	last lastCommit

	bytes int // the memory of offsets and txn
	most  int // entries that the maps have had
}

// staged is an offset of an open transaction. A partition has several while appends are in flight: a client that got no
// answer repeats its commit, and the log can refuse either of the two.
type staged struct {
	offset
	epoch int16 // of the producer
}

func newCommitted() committed {
	return committed{offsets: map[cluster.TopicPartition]offset{}, inFlight: map[cluster.TopicPartition]int{},
		removed: map[cluster.TopicPartition]AppendID{}, txn: map[int64]map[cluster.TopicPartition][]staged{}}
}

// hasOffsets reports whether there are offsets, including undecided ones.
func (o *committed) hasOffsets() bool {
	return len(o.offsets) > 0 || len(o.inFlight) > 0 || len(o.txn) > 0
}

// undecided reports whether a commit for the partition is in progress.
func (o *committed) undecided(tp cluster.TopicPartition) bool {
	if o.inFlight[tp] > 0 {
		return true
	}
	for _, pending := range o.txn {
		if _, ok := pending[tp]; ok {
			return true
		}
	}
	return false
}

// put stores an offset unless there is a later one.
func (o *committed) put(tp cluster.TopicPartition, v offset) {
	if old, ok := o.offsets[tp]; !ok || old.order <= v.order {
		if ok {
			o.bytes -= offsetMemory(tp, old)
		}
		o.offsets[tp], o.last.at = v, v.committed
		o.bytes += offsetMemory(tp, v)
	}
}

// drop removes the offset of a partition, if it has one.
func (o *committed) drop(tp cluster.TopicPartition) {
	if old, ok := o.offsets[tp]; ok {
		o.bytes -= offsetMemory(tp, old)
		delete(o.offsets, tp)
	}
}

// stage stores an offset of an open transaction.
func (o *committed) stage(producer *Producer, tp cluster.TopicPartition, v offset) {
	if o.txn[producer.ID] == nil {
		o.txn[producer.ID] = map[cluster.TopicPartition][]staged{}
	}
	o.txn[producer.ID][tp] = append(o.txn[producer.ID][tp], staged{v, producer.Epoch})
	o.bytes += offsetMemory(tp, v)
}

// unstage removes the selected offsets of an open transaction.
func (o *committed) unstage(producer int64, tp cluster.TopicPartition, selected func(staged) bool) {
	of := o.txn[producer]
	for _, v := range of[tp] {
		if selected(v) {
			o.bytes -= offsetMemory(tp, v.offset)
		}
	}
	left := slices.DeleteFunc(of[tp], selected)
	if len(left) > 0 {
		of[tp] = left
		return
	}
	delete(of, tp)
	if len(of) == 0 {
		delete(o.txn, producer)
	}
}

// latest returns the offset that is valid if the transaction commits. A late commit of an earlier epoch can be in
// flight. The log will refuse it.
func latest(all []staged) offset { return slices.MaxFunc(all, staged.compare).offset }

func (s staged) compare(other staged) int {
	return cmp.Or(cmp.Compare(s.epoch, other.epoch), cmp.Compare(s.order, other.order))
}

// forget removes all offsets of a partition. It reports whether the log has a record of one, or may still get one. last
// is the latest append, which precedes the tombstone.
func (o *committed) forget(tp cluster.TopicPartition, last AppendID) bool {
	_, stored := o.offsets[tp]
	stored = stored || o.undecided(tp)
	o.drop(tp)
	for producer := range o.txn {
		o.unstage(producer, tp, func(staged) bool { return true })
	}
	if o.inFlight[tp] > 0 {
		o.removed[tp] = last
	}
	return stored
}

// partitions returns the partitions with a record in the log, or with one in flight, sorted.
func (o *committed) partitions() []cluster.TopicPartition {
	all := map[cluster.TopicPartition]bool{}
	for tp := range o.offsets {
		all[tp] = true
	}
	for tp := range o.inFlight {
		all[tp] = true
	}
	for _, pending := range o.txn {
		for tp := range pending {
			all[tp] = true
		}
	}
	return slices.SortedFunc(maps.Keys(all), cluster.TopicPartition.Compare)
}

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
	if !e.Restored {
		code := g.mayCommit(&e)
		if code == cluster.None && !c.hasRoomToCommit(g, &e) {
			code = cluster.PolicyViolation
		}
		if code != cluster.None {
			c.reply(e.Token, commitError(e, code))
			g.MaybeForget()
			return
		}
	}
	errs := make([]cluster.ErrorCode, len(e.Offsets))
	accepted := make([]int, 0, len(e.Offsets)) // indexes in the request
	for i, o := range e.Offsets {
		if e.Restored && !g.accepts(o) {
			continue
		}
		if e.Restored && g.undecided(o.TopicPartition) {
			errs[i] = cluster.UnstableOffsetCommit // it is only needed if that commit fails
			continue
		}
		if o.DoubtedBeyond != nil && g.offsets[o.TopicPartition].offset <= o.DoubtedBeyond.End {
			errs[i] = cluster.IllegalGeneration
			continue
		}
		if isOutdated, code := g.checkPosition(&e, &e.Offsets[i]); isOutdated {
			errs[i] = code
			continue
		}
		if !e.Restored && javaLength(o.Metadata) > c.cfg.OffsetMetadataMax { // a restored one was accepted before
			errs[i] = cluster.OffsetMetadataTooLarge
			continue
		}
		accepted = append(accepted, i)
	}
	written := lastOfEach(e.Offsets, accepted)
	records, values := make([]Record, 0, len(written)), make([]offset, 0, len(written))
	for _, i := range written {
		o := e.Offsets[i]
		v := c.toStore(o, c.nextAppend+1)
		if e.Restored {
			// With its old time, it could expire at once, or pass for an offset of a topic that had the name in between.
			v.committed, v.restoredFrom = c.now, Time(o.CommitTimestamp)
		}
		values = append(values, v)
		records = append(records, offsetRecord(e.Group, o.TopicPartition, v.shifted(c.shift)))
		g.inFlight[o.TopicPartition]++
		if e.Txn != nil {
			c.stage(g, e.Txn, o.TopicPartition, v)
		}
	}
	if len(records) == 0 {
		c.reply(e.Token, CommitResult{Errs: errs})
		g.MaybeForget()
		return
	}
	g.last.isNoSign = e.Generation >= 0 || e.Restored
	g.last.isOfConsumer = !g.last.isNoSign && !e.ByOperator
	resetsMembers := e.Live && g.revoker() != nil
	if resetsMembers {
		g.resetLive(e.Offsets, written)
	}
	c.appendTxn(e.Txn, records, func(code cluster.ErrorCode) {
		c.touch(g)
		for _, i := range accepted {
			errs[i] = commitAppendError(code)
		}
		result := CommitResult{Errs: errs}
		mayReset := code == cluster.None && e.Generation < 0 && e.Txn == nil && !e.Restored
		for n, i := range written {
			if mayReset {
				result.noteReplaced(g, e.Offsets[i], len(written)-n)
			}
			tp := e.Offsets[i].TopicPartition
			// A broker can learn of a deletion after it has read the restore from the store. The saved offset is then
			// the only copy, so it must not count as stored.
			if e.Restored && code == cluster.None && g.isTakenBack(tp, values[n]) {
				errs[i] = cluster.UnstableOffsetCommit
			}
			c.settle(g, tp, values[n], e.Txn, code)
		}
		if resetsMembers && code == cluster.None {
			Host{c}.Answer(e, result) // when the reset is stored, too
		} else {
			c.reply(e.Token, result)
		}
		g.MaybeForget()
	})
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

// mayRepeat is false for the usual commit, which names each topic once, and each of its partitions once.
func mayRepeat(offsets []CommitOffset) bool {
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
func (r *CommitResult) noteReplaced(g *Group, o CommitOffset, left int) {
	if old, had := g.offsets[o.TopicPartition]; had && old.offset != o.Offset && old.offset >= 0 {
		r.Rewinds = r.Rewinds || o.Offset < old.offset
		r.Replaced = append(slices.Grow(r.Replaced, left), FetchedOffset{TopicPartition: o.TopicPartition,
			Offset: old.offset, LeaderEpoch: old.leaderEpoch, Metadata: old.metadata})
	}
}

// isTakenBack reports whether a tombstone follows an offset that is in flight.
func (o *committed) isTakenBack(tp cluster.TopicPartition, v offset) bool {
	return v.order <= o.removed[tp]
}

// settle processes the result of an offset's append.
func (c *Core) settle(g *Group, tp cluster.TopicPartition, v offset, txn *Producer, code cluster.ErrorCode) {
	takenBack := g.isTakenBack(tp, v)
	if n := g.inFlight[tp]; n > 1 {
		g.inFlight[tp] = n - 1
	} else {
		delete(g.inFlight, tp)
		delete(g.removed, tp)
	}
	if txn != nil && code != cluster.None {
		c.endOrphans(txn.ID, false, func(o staged) bool { return o.order == v.order })
	}
	switch {
	case g.gone || takenBack:
	case txn == nil && code == cluster.None:
		g.put(tp, v)
	case txn != nil && code != cluster.None:
		g.unstage(txn.ID, tp, func(o staged) bool { return o.order == v.order })
	case txn != nil:
		g.unstage(txn.ID, tp, func(o staged) bool { return o.order < v.order }) // this one replaces them
	}
}

// javaLength returns the length in UTF-16 units, which Kafka compares with offset.metadata.max.bytes.
func javaLength(s string) (n int) {
	for _, r := range s {
		n += utf16.RuneLen(r)
	}
	return n
}

func (c *Core) toStore(o CommitOffset, order AppendID) offset {
	s := offset{topicID: o.TopicID, offset: o.Offset, leaderEpoch: o.LeaderEpoch, metadata: o.Metadata, committed: c.now, expires: -1, order: order}
	if o.CommitTimestamp >= 0 {
		s.committed = Time(o.CommitTimestamp) - c.shift
	}
	if o.ExpireTimestamp >= 0 {
		s.expires = max(Time(o.ExpireTimestamp)-c.shift, 0)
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

// stage stores an offset of a producer's open transaction.
func (c *Core) stage(g *Group, producer *Producer, tp cluster.TopicPartition, v offset) {
	g.stage(producer, tp, v)
	if c.staged[producer.ID] == nil {
		c.staged[producer.ID] = map[string]struct{}{}
	}
	c.staged[producer.ID][g.id] = struct{}{}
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

// endTxn makes the offsets of a transaction valid, or removes them (Kafka: handleTxnCompletion).
func (c *Core) endTxn(e TxnEnded) {
	ofNext := func(v staged) bool { return e.NextEpoch > 0 && v.epoch >= e.NextEpoch }
	c.endOrphans(e.ProducerID, e.Commit, func(v staged) bool { return !ofNext(v) })
	for _, id := range sortedKeys(c.staged[e.ProducerID]) {
		g := c.groups[id]
		if g == nil {
			delete(c.staged[e.ProducerID], id)
			continue
		}
		if !c.loading {
			c.touch(g)
		}
		for tp, all := range g.txn[e.ProducerID] {
			ended := slices.DeleteFunc(slices.Clone(all), ofNext)
			if e.Commit && len(ended) > 0 {
				g.put(tp, latest(ended))
			}
			g.unstage(e.ProducerID, tp, func(v staged) bool { return !ofNext(v) })
		}
		if g.txn[e.ProducerID] == nil {
			delete(c.staged[e.ProducerID], id)
		}
		if !c.loading {
			g.MaybeForget()
		}
	}
	if len(c.staged[e.ProducerID]) == 0 {
		delete(c.staged, e.ProducerID)
	}
}

func (c *Core) fetchOffsets(e FetchOffsets) FetchOffsetsResult {
	g := c.groups[e.Group]
	if m := g.Members(); m != nil {
		if code := m.CheckFetch(&e); code != cluster.None {
			return FetchOffsetsResult{Err: code}
		}
	}
	if g.mustWaitForTopic(&e) {
		return FetchOffsetsResult{Err: cluster.CoordinatorLoadInProgress}
	}
	parts := e.Partitions
	if e.All {
		parts = nil
		if g != nil {
			parts = slices.SortedFunc(maps.Keys(g.offsets), cluster.TopicPartition.Compare)
		}
	}
	r := FetchOffsetsResult{Offsets: make([]FetchedOffset, 0, len(parts))}
	for _, tp := range parts {
		f := FetchedOffset{TopicPartition: tp, Offset: -1, LeaderEpoch: -1}
		switch {
		case e.RequireStable && (g != nil && g.undecided(tp) || c.hasOrphan(e.Group, tp)):
			f.Err = cluster.UnstableOffsetCommit
		case g != nil:
			if o, ok := g.offsets[tp]; ok {
				f.Offset, f.LeaderEpoch, f.Metadata = o.offset, o.leaderEpoch, o.metadata
			}
		}
		r.Offsets = append(r.Offsets, f)
	}
	c.noteFetched(&e, r.Offsets)
	return r
}

// sortedKeys returns the keys of a map in an order that is the same in every run.
func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }

func repeat(code cluster.ErrorCode, n int) []cluster.ErrorCode {
	return slices.Repeat([]cluster.ErrorCode{code}, n)
}
