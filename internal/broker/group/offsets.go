package group

import (
	"cmp"
	"maps"
	"slices"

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
	offsets offsetTable
	// txn holds the offsets of open transactions per producer id.
	txn map[int64]map[cluster.TopicPartition][]staged

	last lastCommit

	stagedBytes int // the memory of txn
}

// staged is an offset of an open transaction. A partition has several while appends are in flight: a client that got no
// answer repeats its commit, and the log can refuse either of the two.
type staged struct {
	offset
	epoch int16 // of the producer
}

func newCommitted() committed {
	return committed{txn: map[int64]map[cluster.TopicPartition][]staged{}}
}

// hasOffsets reports whether there are offsets, including undecided ones.
func (o *committed) hasOffsets() bool {
	return len(o.offsets.entries) > 0 || len(o.txn) > 0
}

// undecided reports whether a commit for the partition is in progress.
func (o *committed) undecided(tp cluster.TopicPartition) bool {
	if o.offsets.isInFlight(tp) {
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
func (o *committed) put(tp cluster.TopicPartition, v offset) { o.putEntry(tp, o.offsets.open(tp), v) }

func (o *committed) putEntry(tp cluster.TopicPartition, e *offsetEntry, v offset) {
	if o.offsets.store(tp, e, v) {
		o.last.at = v.committed
	}
}

// stage stores an offset of an open transaction.
func (o *committed) stage(producer *Producer, tp cluster.TopicPartition, v offset) {
	if o.txn[producer.ID] == nil {
		o.txn[producer.ID] = map[cluster.TopicPartition][]staged{}
	}
	o.txn[producer.ID][tp] = append(o.txn[producer.ID][tp], staged{v, producer.Epoch})
	o.stagedBytes += offsetMemory(tp, v)
}

// unstage removes the selected offsets of an open transaction.
func (o *committed) unstage(producer int64, tp cluster.TopicPartition, selected func(staged) bool) {
	of := o.txn[producer]
	for _, v := range of[tp] {
		if selected(v) {
			o.stagedBytes -= offsetMemory(tp, v.offset)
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
	_, stored := o.offsets.lookup(tp)
	stored = stored || o.undecided(tp)
	o.offsets.remove(tp, last)
	for producer := range o.txn {
		o.unstage(producer, tp, func(staged) bool { return true })
	}
	return stored
}

// partitions returns the partitions with a record in the log, or with one in flight, sorted.
func (o *committed) partitions() []cluster.TopicPartition {
	all := map[cluster.TopicPartition]bool{}
	for tp := range o.offsets.entries {
		all[tp] = true
	}
	for _, pending := range o.txn {
		for tp := range pending {
			all[tp] = true
		}
	}
	return slices.SortedFunc(maps.Keys(all), cluster.TopicPartition.Compare)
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
	parts := e.Partitions
	if e.All {
		parts = nil
		if g != nil {
			parts = slices.SortedFunc(g.offsets.partitions(), cluster.TopicPartition.Compare)
		}
	}
	r := FetchOffsetsResult{Offsets: make([]FetchedOffset, 0, len(parts))}
	for _, tp := range parts {
		f := FetchedOffset{TopicPartition: tp, Offset: -1, LeaderEpoch: -1}
		switch {
		case e.RequireStable && (g != nil && g.undecided(tp) || c.hasOrphan(e.Group, tp)):
			f.Err = cluster.UnstableOffsetCommit
		case g != nil:
			if o, ok := g.offsets.lookup(tp); ok {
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
