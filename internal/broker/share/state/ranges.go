package state

import (
	"cmp"
	"math"
	"slices"
)

// Delivery is the state of a record, by its stored number.
type Delivery int8

// The states of a record.
const (
	Available    Delivery = 0
	Acquired     Delivery = 1 // never stored
	Acknowledged Delivery = 2
	Archiving    Delivery = 3 // its dead letter has yet to be written
	Archived     Delivery = 4
)

// Settled reports whether a record in this state is never delivered again.
func (d Delivery) Settled() bool { return d >= Acknowledged }

// Finished reports whether nothing is left to do for a record in this state.
func (d Delivery) Finished() bool { return d.Settled() && d != Archiving }

// Range is the state of the offsets from First to Last.
type Range struct {
	First, Last int64
	State       Delivery
	Count       int16 // of deliveries
}

func (r Range) isValid() bool {
	return 0 <= r.First && r.First <= r.Last && r.Last < math.MaxInt64-1 && r.Count >= 0 && r.State >= Available && r.State <= Archived
}

// beats reports whether r is the later state of an offset that both have. So the order of writes does not matter.
func (r Range) beats(o Range) bool {
	return cmp.Or(cmp.Compare(r.Count, o.Count), cmp.Compare(r.State, o.State)) > 0
}

// merge returns the ranges from start on after an update. old and the result are sorted and disjoint; the update need
// not be. It changes neither argument.
func merge(old, update []Range, start int64) []Range {
	for i := 1; i < len(update); i++ {
		if update[i].First <= update[i-1].Last {
			half := len(update) / 2
			update = merge(merge(nil, update[:half], start), update[half:], start)
			break
		}
	}
	var out []Range
	for at := start; ; {
		old, update = from(old, at), from(update, at)
		if len(old) == 0 && len(update) == 0 {
			return slices.Clip(out)
		}
		r := firstPiece(old, update, at)
		if n := len(out) - 1; n >= 0 && out[n].Last+1 == r.First && out[n].State == r.State && out[n].Count == r.Count {
			out[n].Last = r.Last
		} else {
			out = append(out, r)
		}
		at = r.Last + 1
	}
}

// from leaves out the ranges that end before an offset.
func from(ranges []Range, offset int64) []Range {
	for len(ranges) > 0 && ranges[0].Last < offset {
		ranges = ranges[1:]
	}
	return ranges
}

// firstPiece returns the first offsets from at on for which the same range of two lists wins. One list may be empty.
func firstPiece(one, other []Range, at int64) Range {
	if len(one) == 0 || len(other) > 0 && other[0].First < one[0].First {
		one, other = other, one
	}
	a := one[0]
	a.First = max(a.First, at)
	switch {
	case len(other) == 0:
	case other[0].First > a.First:
		a.Last = min(a.Last, other[0].First-1)
	default:
		b := other[0]
		if a.Last = min(a.Last, b.Last); b.beats(a) {
			a.State, a.Count = b.State, b.Count
		}
	}
	return a
}

// finished returns the number of finished offsets, as far as the stored field can hold it.
func finished(ranges []Range) int32 {
	var n int64
	for _, r := range ranges {
		if r.State.Finished() {
			n += r.Last - r.First + 1
		}
	}
	return int32(min(n, math.MaxInt32))
}
