package move

import "fmt"

// ReadyMs is the time that the brokers have to open the target and register there.
const ReadyMs = 45_000

// DefaultFreezeMs is the default of Move.FreezeMs.
const DefaultFreezeMs = 10_000

// IsStuck reports whether a source has been in the state of its move for longer than any move takes.
func (r Record) IsStuck(sinceMs int64) bool {
	const copyMs, graceMs = 600_000, 15_000
	switch r.State {
	case Preparing:
		return sinceMs > copyMs
	case Leaving:
		return sinceMs > r.Move.FreezeMs+graceMs
	}
	return r.Move != nil && sinceMs > graceMs
}

// View is what a broker knows when it decides.
type View struct {
	Self       int32
	Generation int     // of the store that the broker uses
	Source     *Record // of that store; nil if it does not answer
	SinceMs    int64   // how long the broker has seen the source in this state of this move
	Roster     *Roster // nil unless the source is undecided and has answered
	Target     *Record // nil unless it is open and has answered

	Own          Report // as the broker would report it now; its Move is empty if it takes part in none
	InSource     bool   // the broker has started, and is registered in the source
	IsController bool
	Held         bool // its calls to the store wait
	Opening      bool // it has begun to open the target
	Leading      bool // it has begun the work of the mover
}

// Step is what a broker does next.
type Step uint8

// The steps.
const (
	Rest     Step = iota // until the record of the source changes
	Wait                 // a moment
	Switch               // find the store that counts, and use it
	Abandon              // close the target of a move that was taken back
	Hold                 // stop using the source
	Release              // use it again
	TakeBack             // end the move in the source
	Join                 // note the move in the log dirs
	Tell                 // write the report
	Open                 // connect to the target
	Register             // register in the target
	Lead                 // copy, freeze and decide
)

// Next decides the next step of a broker. reason is set for TakeBack.
func Next(v View) (step Step, reason string) {
	source, joined := v.Source, v.Own.Move
	switch {
	case v.Target != nil && v.Target.WasEntered(joined):
		return Switch, "" // the source may be off, or out of reach from here
	case source == nil:
		return Wait, ""
	case !source.Counts() || source.Generation != v.Generation:
		return Switch, ""
	case v.Held != (source.State == Leaving):
		if v.Held {
			return Release, ""
		}
		return Hold, ""
	case joined != "" && (source.Move == nil || source.Move.ID != joined):
		return Abandon, ""
	case !source.IsUndecided():
		return Rest, ""
	case source.State == Leaving && v.SinceMs > source.Move.FreezeMs:
		return TakeBack, fmt.Sprintf("it was not decided within %d ms of the freeze: the mover has failed, or needs more time (--allow-freeze)", source.Move.FreezeMs)
	case v.Roster == nil:
		return Wait, ""
	case joined != "" && v.InSource && v.Roster.Broker(v.Self).Report != v.Own:
		return Tell, ""
	case source.State == Leaving:
		return Wait, ""
	}
	return prepare(v, *source.Move, *v.Roster)
}

func prepare(v View, m Move, r Roster) (Step, string) {
	if why := r.Objection(m); why != "" {
		return TakeBack, why
	}
	if behind := r.Behind(Opened); behind != "" && v.SinceMs > ReadyMs {
		return TakeBack, fmt.Sprintf("after %d s, %s", ReadyMs/1000, behind)
	}
	switch {
	case !v.InSource:
	case v.Own.Move == "":
		return Join, ""
	case !v.Opening && r.Behind(Announced) == "":
		// No member of an earlier move runs any more. It would take the new members for its peers.
		return Open, ""
	case v.IsController && !v.Leading && r.Behind(Opened) == "":
		return Lead, ""
	case v.Own.Phase == Opened && v.Target != nil && v.Target.Is(Filling, m.ID):
		return Register, ""
	}
	return Wait, ""
}
