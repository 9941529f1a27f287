// Package share is the pure core of a share partition: one group's view of one partition, which the partition's leader
// keeps in memory (Kafka: SharePartition). It locks records for members, counts their deliveries, and takes their
// acknowledgements.
//
// Every change applies at once and is written to the share coordinator until that has it. A client learns of a change
// only afterwards. That includes deliveries, which Kafka does not store: so they count after a crash of the leader, and
// a leader that was replaced delivers nothing. Locks are not stored.
package share

import (
	"math"
	"slices"

	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
)

// Time is a number of milliseconds on a monotonic clock.
type Time int64

// Never is later than any deadline.
const Never Time = math.MaxInt64

// Config has the settings of the group. They may change between calls.
type Config struct {
	LockDuration  Time
	DeliveryLimit int
	LocksMax      int // of records
	Renewable     bool
	DeadLetters   bool // the group has a dead letter topic
}

// Counts says what has happened to records.
type Counts struct {
	Acknowledged   [Renew + 1]int64 // by type
	Expired        int64            // locks
	Exhausted      int64            // archived because of the delivery limit
	FirstExhausted int64            // the offset of the first of those
}

// Partition is a share partition whose state was read. Only one goroutine at a time may use it.
type Partition struct {
	key         state.Key
	stateEpoch  int32
	leaderEpoch cluster.LeaderEpoch
	horizon     state.Horizon
	rewinds     bool // until a write has succeeded

	// spans cover all offsets from the start offset on. The first is not finished, and the last is available and
	// endless. Finished neighbours are one span, so the number of spans is limited by that of the unfinished records.
	spans  []span
	spare  []span // memory for the next spans
	locked int64  // records
	dead   int64  // records that wait for their dead letter
	counts Counts

	changed bool // since the last write began
	writing bool
	failing bool // the last write has failed
	// waiting wait for the running write, and later for the one after it.
	waiting, later []func(cluster.ErrorCode)
}

// endless is the last offset of the last span.
const endless = math.MaxInt64 - 1

// span is a sequence of offsets with the same fate.
type span struct {
	first, last int64
	fate
}

type fate struct {
	state    state.Delivery
	count    int16
	unsaved  bool   // the next write includes it
	rejected bool   // by a member of this leader; only while archiving
	member   string // holds the lock
	deadline Time   // of the lock; Never until the member is told of it
}

func (s *span) len() int64 { return s.last - s.first + 1 }

// New returns the partition for the result of a state.Read. If that has no start offset, it begins at reset.
func New(key state.Key, leaderEpoch cluster.LeaderEpoch, read state.Result, reset int64) *Partition {
	p := &Partition{key: key, stateEpoch: read.StateEpoch, leaderEpoch: leaderEpoch, horizon: state.HorizonAfter(leaderEpoch)}
	at := read.StartOffset
	if at == state.NoOffset {
		at, p.changed = reset, true
	}
	var spans []span
	for _, r := range read.Ranges {
		if r.Last < at {
			continue
		}
		if r.First > at {
			spans = add(spans, span{first: at, last: r.First - 1})
		}
		s := span{max(r.First, at), r.Last, fate{count: r.Count}}
		if r.State.Settled() {
			s.state = r.State
		}
		spans, at = add(spans, s), r.Last+1
	}
	p.replace(add(spans, span{first: at, last: endless}))
	return p
}

// Rewind forgets all offsets from end on, because the log has other records there by now. It returns the number of
// these offsets. It must be called directly after New.
func (p *Partition) Rewind(end int64) (forgotten int64) {
	if forgotten = p.spans[len(p.spans)-1].first - end; forgotten <= 0 {
		return 0
	}
	var kept []span
	for _, s := range p.spans {
		if s.first < end {
			s.last, s.unsaved = min(s.last, end-1), s.fate != fate{}
			kept = add(kept, s)
		}
	}
	p.replace(add(kept, span{first: end, last: endless}))
	p.changed, p.rewinds = true, true
	return forgotten
}

// LeadsIn reports the present leader epoch, which can rise while the broker stays the leader.
func (p *Partition) LeadsIn(e cluster.LeaderEpoch) { p.horizon = max(p.horizon, state.HorizonAfter(e)) }

// add appends a span, or joins it with the last one.
func add(spans []span, s span) []span {
	if len(spans) == 0 {
		return append(spans, s)
	}
	switch last := &spans[len(spans)-1]; {
	case last.fate == s.fate:
		last.last = s.last
	case last.state.Finished() && s.state.Finished():
		// The result must win against both when the coordinator merges it.
		differ := last.state != s.state || last.count != s.count
		last.last, last.fate = s.last, fate{state: max(last.state, s.state), count: max(last.count, s.count), unsaved: last.unsaved || s.unsaved || differ}
	default:
		return append(spans, s)
	}
	return spans
}

// replace sets the spans, and moves the start offset past those that are finished.
func (p *Partition) replace(spans []span) {
	if spans[0].state.Finished() {
		spans, p.changed = slices.Delete(spans, 0, 1), true
	}
	p.spare, p.spans, p.locked, p.dead = p.spans[:0], spans, 0, 0
	for i := range spans {
		switch spans[i].state {
		case state.Acquired:
			p.locked += spans[i].len()
		case state.Archiving:
			p.dead += spans[i].len()
		}
		p.changed = p.changed || spans[i].unsaved
	}
}

// piece is a sequence of offsets, and the reason to change them.
type piece[T any] struct {
	first, last int64
	how         T
}

// rewrite calls change for each part of a span that is in a piece. The pieces are sorted and disjoint. If change
// returns false, so does rewrite, and nothing has changed.
func rewrite[T any](p *Partition, pieces []piece[T], change func(s *span, how T) bool) bool {
	out := p.spare[:0]
	for _, s := range p.spans {
		for s.first <= s.last {
			for len(pieces) > 0 && pieces[0].last < s.first {
				pieces = pieces[1:]
			}
			part := s
			switch {
			case len(pieces) == 0:
			case pieces[0].first > s.first:
				part.last = min(s.last, pieces[0].first-1)
			default:
				if part.last = min(s.last, pieces[0].last); !change(&part, pieces[0].how) {
					return false
				}
			}
			out, s.first = add(out, part), part.last+1
		}
	}
	p.replace(out)
	return true
}

// rewriteWhere changes the spans that match.
func (p *Partition) rewriteWhere(matches func(span) bool, change func(*span)) {
	if !slices.ContainsFunc(p.spans, matches) {
		return
	}
	out := p.spare[:0]
	for _, s := range p.spans {
		if matches(s) {
			change(&s)
		}
		out = add(out, s)
	}
	p.replace(out)
}

// finish ends the deliveries of a span.
func (s *span) finish(as state.Delivery) { s.fate = fate{state: as, count: s.count, unsaved: true} }

// release ends a lock. That needs no write, because the coordinator knows locked records as available.
func (s *span) release(c Config, counts *Counts) {
	s.fate = fate{count: s.count, unsaved: s.unsaved}
	if int(s.count) >= c.DeliveryLimit {
		if counts.Exhausted == 0 {
			counts.FirstExhausted = s.first
		}
		counts.Exhausted += s.len()
		s.giveUp(c, false)
	}
}

// isHeld reports whether a member has a lock on the span, and knows it.
func (s *span) isHeld() bool { return s.state == state.Acquired && s.deadline != Never }

// Expire releases the records whose locks have run out.
func (p *Partition) Expire(now Time, c Config) {
	p.rewriteWhere(func(s span) bool { return s.isHeld() && s.deadline <= now }, func(s *span) {
		p.counts.Expired += s.len()
		s.release(c, &p.counts)
	})
}

// Release releases the records of a member whose session has ended.
func (p *Partition) Release(member string, c Config) {
	p.rewriteWhere(func(s span) bool { return s.isHeld() && s.member == member }, func(s *span) { s.release(c, &p.counts) })
}

// Deadline returns the time at which the next lock runs out, or Never.
func (p *Partition) Deadline() Time {
	next := Never
	for i := range p.spans {
		if p.spans[i].state == state.Acquired {
			next = min(next, p.spans[i].deadline)
		}
	}
	return next
}

// StartOffset returns the first offset that is not finished.
func (p *Partition) StartOffset() int64 { return p.spans[0].first }

// Locked returns the number of locked records.
func (p *Partition) Locked() int64 { return p.locked }

// Spans returns the number of sequences of records that the partition keeps apart.
func (p *Partition) Spans() int { return len(p.spans) - 1 }

// Size returns the bytes of memory that the spans take.
func (p *Partition) Size() int { return 48 * (cap(p.spans) + cap(p.spare)) }

// TakeCounts returns the counts since the last call.
func (p *Partition) TakeCounts() (c Counts) {
	c, p.counts = p.counts, Counts{}
	return c
}
