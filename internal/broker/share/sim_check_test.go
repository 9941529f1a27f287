package share

import (
	"reflect"
	"slices"

	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
)

// checker remembers what members were told.
type checker struct {
	exists     map[int64]bool // the records in the log that the group should get
	from       int64          // the start offset of the last reset
	histories  map[historyKey]*history
	stored     state.Result // by the replicated records
	unanswered int
}

// historyKey names a record between two resets of the group.
type historyKey struct {
	stateEpoch int32
	offset     int64
}

type history struct {
	attempts   int16 // the highest count at an acquisition
	deliveries []int16
	settled    bool // a leader has taken an acknowledgement that finishes it
	confirmed  bool // and the member was told so
	rejected   bool // that acknowledgement
	lettered   bool // the dead letter topic has it
}

func newChecker() checker {
	return checker{exists: map[int64]bool{}, histories: map[historyKey]*history{}, stored: state.Refusal(0)}
}

func (w *world) history(stateEpoch int32, offset int64) *history {
	k := historyKey{stateEpoch, offset}
	if w.histories[k] == nil {
		w.histories[k] = &history{}
	}
	return w.histories[k]
}

// contents returns all state of a core without changing it. The core must have no open records.
func contents(c *state.Core) state.Result {
	summary := c.Do(0, state.Request{Op: state.Summarize, Key: simKey})
	summary.Ranges = c.Do(0, state.Request{Op: state.Read, Key: simKey, LeaderEpoch: 1 << 30}).Ranges
	c.Refused()
	return summary
}

// checkLoadGivesTheSame checks that the log, wherever it was cut, has the state of the running coordinator.
func (w *world) checkLoadGivesTheSame() {
	loaded := w.load(w.start, len(w.log))
	if got, want := contents(loaded), contents(w.core); !reflect.DeepEqual(got, want) || loaded.Size() != w.core.Size() {
		w.fail("a load gives %+v, and the coordinator has %+v", got, want)
	}
}

// checkNothingGoesBack checks the start offset and the epochs in the replicated records.
func (w *world) checkNothingGoesBack() {
	before, now := w.stored, contents(w.load(w.start, w.stable))
	if now.StateEpoch < before.StateEpoch || now.LeaderEpoch < before.LeaderEpoch || now.StateEpoch == before.StateEpoch && now.StartOffset < before.StartOffset {
		w.fail("the state goes back from %+v to %+v", before, now)
	}
	w.stored = now
}

// storedState returns what a new coordinator would know about a record.
func (w *world) storedState(offset int64) state.Range {
	if offset < w.stored.StartOffset {
		return state.Range{State: state.Archived}
	}
	if i := slices.IndexFunc(w.stored.Ranges, func(r state.Range) bool { return r.First <= offset && offset <= r.Last }); i >= 0 {
		return w.stored.Ranges[i]
	}
	return state.Range{}
}

func (w *world) expectOneAnswer(done func(cluster.ErrorCode)) func(cluster.ErrorCode) {
	answered := false
	w.unanswered++
	return func(code cluster.ErrorCode) {
		if answered {
			w.fail("a request is answered twice")
		}
		answered = true
		w.unanswered--
		done(code)
	}
}

func (w *world) checkSpans(p *Partition) {
	last := p.spans[len(p.spans)-1]
	if p.spans[0].state.Finished() || last.last != endless || last.state != state.Available {
		w.fail("the ends of the spans are wrong: %+v", p.spans)
	}
	for i, s := range p.spans[1:] {
		if before := p.spans[i]; s.first != before.last+1 || s.first > s.last || s.state.Finished() && before.state.Finished() {
			w.fail("the spans do not fit together: %+v", p.spans)
		}
	}
}

// checkAcquisition checks the limits of an acquisition. It reports whether a member knows one of its records as
// finished.
func (w *world) checkAcquisition(p *Partition, want Want, a Acquisition) (wasDone bool) {
	if want.Strict && (a.Records > want.Records || p.Locked() > int64(w.config.LocksMax)) || p.Locked()-a.Records >= int64(w.config.LocksMax) {
		w.fail("%+v gets %+v, and %d records are locked with %+v", want, a, p.Locked(), w.config)
	}
	if a.Suspect {
		w.seen["suspect"]++
	}
	for _, r := range a.Ranges {
		if limit := w.config.DeliveryLimit; limit > 2 && int(r.Count) == limit && (a.Records > 1 || want.HasOthers) {
			w.fail("the last delivery of a record is not its own: %+v", a)
		}
		for offset := r.First; offset <= r.Last; offset++ {
			if !w.exists[offset] {
				w.fail("offset %d is acquired, and has no record for the group", offset)
			}
			h := w.history(p.stateEpoch, offset)
			h.attempts, wasDone = max(h.attempts, r.Count), wasDone || h.confirmed || h.lettered
		}
	}
	return wasDone
}

func (w *world) checkDelivery(l *simLeader, p *Partition, member string, ranges []Acquired, wasDone bool) {
	if wasDone {
		w.fail("%v are delivered, although a member was told before that one of them is finished", ranges)
	}
	for _, r := range ranges {
		for offset := r.First; offset <= r.Last; offset++ {
			w.seen["delivered"]++
			h := w.history(p.stateEpoch, offset)
			if slices.Contains(h.deliveries, r.Count) || int(r.Count) > w.config.DeliveryLimit {
				w.fail("offset %d is delivered with count %d after %v, with the limit %d", offset, r.Count, h.deliveries, w.config.DeliveryLimit)
			}
			h.deliveries = append(h.deliveries, r.Count)
			if s := w.storedState(offset); w.stored.StateEpoch == p.stateEpoch && !s.State.Finished() && s.Count < r.Count {
				w.fail("offset %d is delivered with count %d, and a new coordinator would have %+v", offset, r.Count, s)
			}
			if k, isLocked := l.locks[offset]; isLocked && k.until > w.now {
				w.fail("offset %d goes to %s while %s holds it", offset, member, k.member)
			}
			l.locks[offset] = lock{member, w.now + w.config.LockDuration}
		}
	}
}

// checkAcknowledgement checks that the member held the records, and returns those that it has finished. start is the
// start offset before.
func (w *world) checkAcknowledgement(h holding, p *Partition, start int64, types map[int64]int8) (finished []int64) {
	for offset, how := range types {
		if offset < start {
			continue
		}
		if h.l.locks[offset].member != h.member {
			w.fail("%s has acknowledged offset %d, whose lock is %+v", h.member, offset, h.l.locks[offset])
		}
		switch delete(h.l.locks, offset); how {
		case Renew:
			h.l.locks[offset] = lock{h.member, w.now + w.config.LockDuration}
		case Accept, Reject, Gap:
			w.history(p.stateEpoch, offset).settled = true
			finished = append(finished, offset)
		}
	}
	return finished
}

func (w *world) checkConfirmation(p *Partition, finished []int64, types map[int64]int8) {
	for _, offset := range finished {
		w.seen["accepted"]++
		h := w.history(p.stateEpoch, offset)
		h.confirmed, h.rejected = true, types[offset] == Reject
		if s := w.storedState(offset); w.stored.StateEpoch == p.stateEpoch && !s.State.Settled() {
			w.fail("a member is told that offset %d is finished, and a new coordinator would have %+v", offset, s)
		}
	}
}

// checkDeadLetters checks that no new leader would deliver the records again.
func (w *world) checkDeadLetters(p *Partition, letters []DeadLetter) {
	for _, l := range letters {
		w.seen["dead letter"]++
		w.history(p.stateEpoch, l.Offset).lettered = true
		if s := w.storedState(l.Offset); w.stored.StateEpoch == p.stateEpoch && !s.State.Settled() {
			w.fail("offset %d gets a dead letter, and a new coordinator would have %+v", l.Offset, s)
		}
	}
}

// checkNothingIsLeftUnwritten checks that a leader without changes to write has stored all its finished records.
func (w *world) checkNothingIsLeftUnwritten(p *Partition) {
	if p.changed || p.writing || w.stored.StateEpoch != p.stateEpoch {
		return
	}
	for _, s := range p.spans {
		for offset := s.first; s.state.Finished() && offset <= s.last; offset++ {
			if w.exists[offset] && !w.storedState(offset).State.Finished() {
				w.fail("the leader has finished offset %d, and does not tell the coordinator", offset)
			}
		}
	}
}

// checkEnd checks that no record was lost, and no request.
func (w *world) checkEnd() {
	if w.unanswered != 0 || w.stored.StartOffset < w.end {
		w.fail("at the end %d requests have no answer, and the state is %+v of %d offsets", w.unanswered, w.stored, w.end)
	}
	for offset := w.from; offset < w.end; offset++ {
		h := w.history(w.stateEpoch, offset)
		if isDue := h.rejected || w.exists[offset] && !h.settled; w.config.DeadLetters && isDue && !h.lettered {
			w.fail("offset %d has no dead letter after %+v", offset, h)
		}
		if h.lettered && h.confirmed && !h.rejected {
			w.fail("offset %d was accepted, and has a dead letter", offset)
		}
		if w.exists[offset] && !h.settled && int(h.attempts) < w.config.DeliveryLimit {
			w.fail("offset %d is skipped after %+v", offset, h)
		}
	}
}
