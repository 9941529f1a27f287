// Package grouprig runs a group.Core in tests, with topics, a clock, timers, and a log that has faults.
package grouprig

import (
	"fmt"
	"testing"

	"klamm/internal/broker/group"
)

// RetentionMs is the time for which the core keeps offsets.
const RetentionMs = 1_000_000_000

// Rig runs a core with a clock and timers. Its owner decides what becomes of appends.
type Rig struct {
	Core     *group.Core // nil before the first Load
	View     *View
	Now      group.Time
	Open     map[group.Token]func(any) // the requests without a reply
	OnAppend func(group.Append)
	Checked  bool // the invariants are checked after each step
	Trace    bool // requests and effects are logged

	t      testing.TB
	kinds  []group.NewKind
	timers map[group.Timer]group.Time
	tokens group.Token
}

// New returns a rig whose cores have some kinds.
func New(t testing.TB, kinds ...group.NewKind) *Rig {
	return &Rig{t: t, kinds: kinds, View: &View{}, Now: 1_000_000, Open: map[group.Token]func(any){}, Checked: true}
}

// Load replaces the core with one that has read the records.
func (r *Rig) Load(records []group.Record) {
	if r.Core != nil {
		r.Step(group.Unload{})
	}
	if len(r.Open) > 0 {
		r.t.Fatalf("%d requests were never answered", len(r.Open))
	}
	r.timers = map[group.Timer]group.Time{}
	r.Core = group.New(group.Config{OffsetMetadataMax: 100, OffsetsRetentionMs: RetentionMs}, r.kinds...)
	for _, record := range records { // without topics, like a broker that leads before it knows them
		r.Core.Step(r.Now, group.LoadRecord{Key: record.Key, Value: record.Value, Note: record.Note, Resets: record.Resets})
	}
	r.carryOut(r.Core.Step(r.Now, group.Loaded{}))
}

// Step passes an event to the core, and carries out its effects.
func (r *Rig) Step(ev group.Event) {
	r.Core.SetTopics(r.View)
	r.carryOut(r.Core.Step(r.Now, ev))
}

func (r *Rig) carryOut(effects []group.Effect) {
	if r.Checked {
		if err := r.Core.Check(); err != nil {
			r.t.Fatal(err)
		}
	}
	for _, e := range effects {
		if _, isAppend := e.(group.Append); r.Trace && !isAppend {
			r.t.Logf("%d: %T %+[2]v", r.Now, e)
		}
		switch e := e.(type) {
		case group.Reply:
			done := r.Open[e.Token]
			if done == nil {
				r.t.Fatalf("request %d is answered twice", e.Token)
			}
			delete(r.Open, e.Token)
			done(e.Value)
		case group.StartTimer:
			r.timers[e.Timer] = e.At
		case group.Append:
			r.OnAppend(e)
		}
	}
}

// Ask sends a request. done gets its result, perhaps in a later step.
func (r *Rig) Ask(req group.Request, done func(any)) {
	r.tokens++
	r.Open[r.tokens] = done
	if r.Trace {
		r.t.Logf("%d: %T %+[2]v", r.Now, req.WithToken(r.tokens))
	}
	r.Step(req.WithToken(r.tokens))
}

// Advance lets time pass, and fires the timers in order.
func (r *Rig) Advance(ms group.Time) {
	for end := r.Now + ms; ; {
		var next group.Timer
		at := end + 1
		for t, due := range r.timers {
			if !r.Core.Needs(t) { // a runtime may drop it
				delete(r.timers, t)
			} else if due < at || due == at && fmt.Sprint(t) < fmt.Sprint(next) {
				next, at = t, due
			}
		}
		if at > end {
			r.Now = end
			return
		}
		r.Now = max(r.Now, at)
		delete(r.timers, next)
		r.Step(group.TimerFired{Timer: next})
	}
}
