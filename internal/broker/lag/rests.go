package lag

import (
	"cmp"
	"slices"
	"time"

	"klamm/internal/broker/group"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// Numbers of samples.
const (
	usualMax      = int(time.Hour / klammapi.TrendEvery)        // a longer rest counts as this long
	usualKept     = int(25 * time.Hour / klammapi.TrendEvery)   // enough for a daily job
	returnsWithin = int(10 * time.Minute / klammapi.TrendEvery) // see departure
	// overtakenAfter is above one, because a single commit for another partition can be a reset of its offset.
	overtakenAfter = 2
)

// rests follows the committed offsets of one group from sample to sample, and so gathers the facts for klammapi.Judge.
// All its times are numbers of samples.
type rests struct {
	now            int
	watches        map[cluster.TopicPartition]*watch
	generation     int32
	usual, usualAt int // see klammapi.Rest; and when the group last had a rest of about that length
	stuck          []klammapi.Verdict
	restarts       restarts
	hasCommits     bool
}

// watch is the state of one partition.
type watch struct {
	offset   int64
	hasMoved bool
	barrenTo int64 // an end up to which the log has no record for a consumer at offset, or 0

	rest
	left departure

	// Records from markedEnd on have arrived after the sample markedAt.
	markedEnd int64
	markedAt  int
}

// rest is the wait of a record, if waited is above 0.
type rest struct {
	record       int64
	since        int
	waited, idle int
	overtakings  int
	isStuck      bool
	followsSkip  bool
}

// departure is the last rest that a watch has left. A consumer that seeks back to a record after each failure may
// commit its position in between, as Java's does with group.protocol=consumer. Its return continues the rest.
type departure struct {
	rest
	offset int64
	at     int
	usual  int // of the group, before it learned from the rest
}

// activity is what one consumer has committed since the last sample.
type activity struct {
	hasMoved  bool
	readAfter int // it has committed a record that arrived after this sample
}

func (g Group) isRunning() bool { return g.Members > 0 || g.Committed > 0 }

// isWatched is false for share groups, whose delivery limit ends the attempts at a record.
func (r *rests) isWatched(g Group) bool {
	return g.Type != group.Share && (g.isRunning() || r.isRestarting())
}

func (r *rests) isRestarting() bool { return r.restarts.goOn(r.now) }

// consumerOf returns who reads a partition, with a name that is the same for all partitions of that consumer.
func (g Group) consumerOf(tp cluster.TopicPartition) (_ klammapi.Consumer, name string) {
	switch member, isAssigned := g.owners[tp]; {
	case isAssigned:
		return klammapi.MemberConsumer, member
	case g.Members > 0 && g.owners == nil:
		return klammapi.ConsumerUnknown, ""
	case g.Members == 0 && g.Committed > 0:
		return klammapi.AssignConsumer, tp.Topic // the group may have old offsets of topics that it no longer reads
	}
	return klammapi.NoConsumer, ""
}

// needsLook reports whether an offset has a lag, has not advanced, and may have a record before it.
func (r *rests) needsLook(o Offset) bool {
	w := r.watches[o.TopicPartition]
	return w != nil && o.Next <= w.offset && o.End > max(o.Next, w.barrenTo)
}

func (r *rests) isReturn(w *watch, next int64) bool {
	return w.left.waited > 0 && next == w.left.offset && next < w.offset && r.now-w.left.at <= returnsWithin
}

// add takes in a sample, and judges its partitions.
func (r *rests) add(g Group) {
	if g.Type == group.Share {
		*r = rests{}
		return
	}
	r.now++
	if r.now-r.usualAt > usualKept {
		r.usual = 0
	}
	activities := r.noteMoves(g)
	hasStarted := g.start.Count != r.restarts.count
	r.restarts.note(g.start.Count, r.now)
	r.stuck, r.generation, r.hasCommits = nil, g.Generation, len(g.Offsets) > 0
	for _, o := range g.watched() {
		w, ahead := r.watches[o.TopicPartition], g.ahead[o.position()]
		consumer, name := g.consumerOf(o.TopicPartition)
		if o.Next == noCommit && r.isRestarting() {
			consumer = klammapi.MemberConsumer
		}
		if o.Next == noCommit && hasStarted { // the new consumer may begin elsewhere
			w.barrenTo = 0
		}
		switch {
		case ahead == nil:
			continue
		case o.Next == noCommit && !ahead.WasRead && w.waited == 0: // it may have begun at the end
			w.barrenTo = o.End
			continue
		case ahead.Record == nil: // the time before a record is readable does not count
			w.rest = rest{}
			if ahead.Transaction == nil {
				w.barrenTo = o.End
			}
		case consumer == klammapi.MemberConsumer, consumer == klammapi.AssignConsumer:
			w.wait(r.now, *ahead.Record, activities[name])
		}
		reading := klammapi.Reading{Position: o.position(), End: o.End, Consumer: consumer, Ahead: ahead,
			Rest: new(r.restOf(o.TopicPartition, w.offset, w.rest))}
		if v := klammapi.Judge(reading); v.IsStuck() {
			r.stuck, w.isStuck = append(r.stuck, v), v.Motion == klammapi.StandsAtRecord
		}
	}
	slices.SortStableFunc(r.stuck, func(a, b klammapi.Verdict) int { return cmp.Compare(b.Waited(), a.Waited()) })
}

// noteMoves updates the offsets, and returns the activity of each consumer by its name.
func (r *rests) noteMoves(g Group) map[string]activity {
	activities := map[string]activity{}
	watches := make(map[cluster.TopicPartition]*watch, len(g.Offsets))
	for _, o := range g.watched() {
		w := r.watches[o.TopicPartition]
		if w == nil {
			w = &watch{offset: o.Next, markedEnd: -1}
		}
		watches[o.TopicPartition] = w
		if w.offset != o.Next {
			_, name := g.consumerOf(o.TopicPartition)
			a := activities[name]
			a.hasMoved = true
			if o.Next > w.markedEnd {
				a.readAfter = max(a.readAfter, w.markedAt)
			}
			activities[name] = a
			r.move(g, w, o.Next)
		}
		w.hasMoved = w.hasMoved || o.Next == o.End && o.End >= 0
		if o.End >= 0 && (o.Next > w.markedEnd || o.End <= w.markedEnd) {
			w.markedEnd, w.markedAt = o.End, r.now
		}
	}
	r.watches = watches
	return activities
}

// move ends the rest of a watch, or continues the one to which it returns.
func (r *rests) move(g Group, w *watch, next int64) {
	if r.isReturn(w, next) {
		w.rest, r.usual = w.left.rest, min(r.usual, w.left.usual)
		w.waited += r.now - w.left.at
	} else {
		if w.waited > 0 {
			w.left = departure{w.rest, w.offset, r.now, r.usual}
		}
		r.learn(g, w, next)
		w.rest = rest{followsSkip: w.isStuck && next == w.record+1}
	}
	w.offset, w.hasMoved, w.barrenTo = next, true, 0
}

// learn takes a rest that ends at an offset for the group's habit, unless a person may have ended it: by a skip, or by
// a restart or a live reset, which both rebalance. The next poison record would otherwise be found late.
func (r *rests) learn(g Group, w *watch, next int64) {
	rested := w.idle
	if w.overtakings >= overtakenAfter {
		rested = w.waited
	}
	if rested == 0 || next <= w.record+1 || g.Members > 0 && g.Generation != r.generation {
		return
	}
	if rested = min(rested+1, usualMax); 2*rested > r.usual {
		r.usual, r.usualAt = max(r.usual, rested), r.now
	}
}

// wait counts a sample in which a record has waited for a consumer.
func (w *watch) wait(now int, record int64, consumer activity) {
	if w.waited == 0 {
		w.since = now
	}
	w.record = record
	w.waited++
	w.idle++
	if consumer.hasMoved {
		w.idle = 0
	}
	if consumer.readAfter >= w.since {
		w.overtakings++
	}
}

func (r *rests) restOf(tp cluster.TopicPartition, offset int64, x rest) klammapi.Rest {
	var without klammapi.NoCommit
	switch {
	case offset != noCommit:
	case r.isRestarting():
		without = klammapi.Restarts
	case r.hasCommits:
		without = klammapi.CommitsElsewhere
	default:
		without = klammapi.NeverCommitted
	}
	return klammapi.Rest{Position: klammapi.Position{Topic: tp.Topic, Partition: tp.Partition, Offset: offset},
		For: ageOf(x.waited), Idle: ageOf(x.idle), IsOvertaken: x.overtakings >= overtakenAfter,
		Usual: ageOf(r.usual), HasMoved: r.watches[tp].hasMoved && offset != noCommit, FollowsSkip: x.followsSkip,
		NoCommit: without}
}

// all returns the rests of all partitions, in no particular order. It includes those that a return would continue.
func (r *rests) all() (out []klammapi.Rest) {
	for tp, w := range r.watches {
		out = append(out, r.restOf(tp, w.offset, w.rest))
		if r.isReturn(w, w.left.offset) {
			left := r.restOf(tp, w.left.offset, w.left.rest)
			left.Usual = ageOf(min(r.usual, w.left.usual)) // a rest that goes on is no habit
			out = append(out, left)
		}
	}
	return out
}

func ageOf(samples int) klammapi.Age {
	return klammapi.Age((time.Duration(samples) * klammapi.TrendEvery).Milliseconds())
}
