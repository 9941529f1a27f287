package retention

import (
	"math"
	"slices"
)

// Explanation says why a log still has its records.
type Explanation struct {
	// Holds are those that make a difference now.
	Holds []Effect
	// Oldest is what the settings say about the oldest visible segment. ExpiresMs is set with Young.
	Oldest    Standing
	ExpiresMs int64
}

// Effect is what the holds with one reason keep.
type Effect struct {
	Reason     Reason
	Detail     string // of the first
	Records    bool   // hidden or expired ones
	Bytes      int64  // of the whole segments among them
	Compaction bool   // it waits
	Tombstones bool
}

// Standing is what the settings say about a segment. Tools show the values, so they must not change.
type Standing string

// The standings.
const (
	Empty        Standing = "empty"
	Unlimited    Standing = "unlimited"    // neither time nor size deletes
	Small        Standing = "below-size"   // only the size deletes, and the log is within it
	Young        Standing = "not-expired"  // its newest record is within the retention time
	Unreplicated Standing = "unreplicated" // expired, but above the high watermark
	Due          Standing = "expired"      // it waits for a hold or for the next check
)

// Explain returns the reasons behind the verdict of Judge.
func Explain(l Log, holds []Hold) (x Explanation) {
	for i, h := range holds {
		isAlike := func(o Hold) bool { return o.Reason == h.Reason }
		if slices.ContainsFunc(holds[:i], isAlike) {
			continue
		}
		// Two reasons can keep the same records, and one can need another to keep any.
		e := Effect{Reason: h.Reason, Detail: h.Detail}
		e.add(l, nil, slices.DeleteFunc(slices.Clone(holds), func(o Hold) bool { return !isAlike(o) }))
		e.add(l, slices.DeleteFunc(slices.Clone(holds), isAlike), holds)
		// Without the settings, nobody knows which records they would remove.
		e.Records = e.Records || h.Reason == UnknownSettings
		if e.Records || e.Compaction || e.Tombstones {
			x.Holds = append(x.Holds, e)
		}
	}
	x.Oldest, x.ExpiresMs = l.Oldest()
	return x
}

// add notes the difference between two sets of holds.
func (e *Effect) add(l Log, fewer, more []Hold) {
	free, freed := l.floor(fewer)
	held, gone := l.floor(more)
	if held < free {
		e.Records, e.Bytes = true, max(e.Bytes, sizeOf(l.Segments[gone:freed]))
	}
	before, after := l.compaction(fewer), l.compaction(more)
	e.Compaction = e.Compaction || before.Allowed && (!after.Allowed || after.LagMs > before.LagMs)
	e.Tombstones = e.Tombstones || before.RemovesTombstones && after.Allowed && !after.RemovesTombstones
}

// Oldest returns the standing of the oldest visible segment, and the time at which it expires.
func (l Log) Oldest() (_ Standing, expiresMs int64) {
	i, r := l.indexOf(l.Start), l.Settings
	newest := l.Segments[i].NewestMs
	expiresMs = newest + min(r.Ms, math.MaxInt64-max(newest, 0))
	replicated := l
	replicated.HighWatermark = l.End
	switch {
	case l.Start >= l.End:
		return Empty, 0
	case !r.Delete || r.Ms < 0 && r.Bytes < 0:
		return Unlimited, 0
	case l.firstUnexpired(i, nil) > i:
		return Due, 0
	case replicated.firstUnexpired(i, nil) > i:
		return Unreplicated, 0
	case r.Ms < 0:
		return Small, 0
	}
	return Young, expiresMs
}
