package share

import (
	"iter"

	"klamm/internal/broker/share/state"
)

// Batch is a record batch in the log.
type Batch struct {
	First, Last int64
	// Void is set if it has nothing for the group: a marker, no records, or aborted ones under read_committed.
	Void bool
}

// Want is what a member asks for.
type Want struct {
	Member  string
	Records int64
	// Strict forbids to go beyond Records for the rest of a batch.
	Strict bool
	// HasOthers is set if the answer has records of other partitions.
	HasOthers bool
}

// Acquired is a sequence of records that are locked for a member.
type Acquired struct {
	First, Last int64
	Count       int16 // of deliveries, with this one
}

// Acquisition is the result of Acquire. If it has ranges, the caller must pass them to Deliver or Withdraw.
type Acquisition struct {
	Ranges  []Acquired
	Records int64
	// Suspect is set if the records have failed often. The answer should have no others.
	Suspect bool
}

// overshootMax limits the records that are locked beyond Config.LocksMax to complete a batch.
const overshootMax = 4000

// Next returns the offset from which the log must be read for Acquire. ok is false if nothing can be acquired now. It
// archives records that are not in the log any more, or that have reached the delivery limit.
func (p *Partition) Next(logStart int64, c Config) (offset int64, ok bool) {
	if logStart > p.StartOffset() {
		rewrite(p, []piece[struct{}]{{last: min(logStart, endless) - 1}}, func(s *span, _ struct{}) bool {
			if s.state == state.Available {
				s.finish(state.Archived)
			}
			return true
		})
	}
	p.rewriteWhere(func(s span) bool { return s.state == state.Available && s.count > 0 && int(s.count) >= c.DeliveryLimit },
		func(s *span) { s.release(c, &p.counts) })
	i := 0
	for p.spans[i].state != state.Available {
		i++
	}
	// The limit counts locks, not the distance from the start offset as in Kafka. So one slow record stops no others.
	return p.spans[i].first, p.locked+p.dead < int64(c.LocksMax) && !p.failing
}

// Acquire locks available records for a member, the oldest first. batches are those of the log from the result of
// Next on. It stops at the first batch that is of no use, and archives the offsets without records on its way.
func (p *Partition) Acquire(from int64, batches iter.Seq[Batch], w Want, c Config) Acquisition {
	room := int64(c.LocksMax) - p.locked - p.dead
	plan := planner{spans: p.spans, want: w, limit: c.DeliveryLimit, enough: min(w.Records, room), most: room + overshootMax}
	if w.Strict {
		plan.most = plan.enough
	}
	if plan.enough <= 0 {
		return Acquisition{}
	}
	for b := range batches {
		plan.skip(from, b.First-1)
		if b.First, from = max(b.First, from), b.Last+1; b.Void {
			plan.skip(b.First, b.Last)
		} else if !plan.take(b) {
			break
		}
	}
	rewrite(p, plan.pieces, func(s *span, locks bool) bool {
		switch {
		case s.state != state.Available:
		case locks:
			s.fate = fate{state: state.Acquired, count: s.count + 1, unsaved: true, member: w.Member, deadline: Never}
		default:
			s.finish(state.Archived)
		}
		return true
	})
	return plan.Acquisition
}

// planner chooses the records of an acquisition.
type planner struct {
	Acquisition
	pieces       []piece[bool] // true to lock, false to archive
	spans        []span        // from the present batch on
	want         Want
	limit        int
	enough, most int64 // records
}

func (pl *planner) note(first, last int64, locks bool) {
	if n := len(pl.pieces) - 1; n >= 0 && pl.pieces[n].how == locks && pl.pieces[n].last+1 == first {
		pl.pieces[n].last = last
		return
	}
	pl.pieces = append(pl.pieces, piece[bool]{first, last, locks})
}

func (pl *planner) skip(first, last int64) {
	if first <= last {
		pl.note(first, last, false)
	}
}

// take chooses the available records of a batch, and reports whether to go on with the next one.
func (pl *planner) take(b Batch) bool {
	before := pl.Records
	for pl.spans[0].last < b.First {
		pl.spans = pl.spans[1:]
	}
	for _, s := range pl.spans {
		if s.first > b.Last {
			break
		}
		if s.state != state.Available {
			continue
		}
		first := max(s.first, b.First)
		n := min(min(s.last, b.Last)-first+1, pl.most-pl.Records)
		if share, isSuspect := suspects(s.count, n, pl.limit); isSuspect {
			if pl.Records == 0 && !pl.want.HasOthers {
				pl.lock(first, share, s.count)
				pl.Suspect = true
			}
			return false
		}
		if pl.lock(first, n, s.count); pl.Records == pl.most {
			return false
		}
	}
	return pl.Records > before && pl.Records < pl.enough
}

func (pl *planner) lock(first, n int64, count int16) {
	last := first + n - 1
	pl.note(first, last, true)
	pl.Records += n
	if i := len(pl.Ranges) - 1; i >= 0 && pl.Ranges[i].Last+1 == first && pl.Ranges[i].Count == count+1 {
		pl.Ranges[i].Last = last
		return
	}
	pl.Ranges = append(pl.Ranges, Acquired{first, last, count + 1})
}

// suspects returns how many of n records may be delivered together, if they have had half of their deliveries. One of
// them may kill its consumers, and must not take the others with it. The last delivery is that of a single record.
func suspects(count int16, n int64, limit int) (share int64, isSuspect bool) {
	from := max(2, (limit+1)/2)
	switch {
	case int(count) < from:
		return n, false
	case int(count) >= limit-1:
		return 1, true
	}
	return max(1, n>>(int(count)-from+1)), true
}

// Deliver starts the locks of an acquisition that the coordinator has stored. The member may now be told of it.
func (p *Partition) Deliver(now Time, ranges []Acquired, c Config) {
	p.settle(ranges, func(s *span) { s.deadline = now + c.LockDuration })
}

// Withdraw takes back an acquisition of which the member is not told. It does not count as a delivery.
func (p *Partition) Withdraw(ranges []Acquired) {
	p.settle(ranges, func(s *span) { s.fate = fate{count: s.count - 1} })
}

func (p *Partition) settle(ranges []Acquired, change func(*span)) {
	pieces := make([]piece[struct{}], len(ranges))
	for i, r := range ranges {
		pieces[i] = piece[struct{}]{first: r.First, last: r.Last}
	}
	rewrite(p, pieces, func(s *span, _ struct{}) bool { change(s); return true })
}
