package retention

import (
	"cmp"
	"slices"
)

// Rank is the place of held records in the order in which they give way.
type Rank struct {
	Protected bool  // the topic is, so they are the last
	SinceMs   int64 // when they were deleted or hidden; 0 if nobody is known to want them back
}

// Candidate is the smallest piece that a hold can give up: a segment, or a deleted topic.
type Candidate struct {
	Reason Reason
	Rank
	Topic string
	Bytes int64
	// End is the offset after a segment. NewestMs is the latest of the segments below it, so that those of a log go
	// in their order.
	End, NewestMs int64
}

// Candidates returns the segments that go if the floor rises to an offset, each as a copy of like.
func (l Log) Candidates(floor int64, like Candidate) (list []Candidate) {
	for i, s := range l.Segments {
		like.Bytes, like.End = s.Bytes, l.baseOf(i+1)
		if like.End > floor {
			break
		}
		if s.Bytes > 0 {
			like.NewestMs = max(like.NewestMs, s.NewestMs)
			list = append(list, like)
		}
	}
	return list
}

// Need is what a volume asks for.
type Need struct {
	Pressure Pressure
	Bytes    int64
	// Tiny is the size below which a topic's records would be lost for nothing, so that larger topics go first.
	Tiny int64
}

// Choose returns the indexes of the candidates to remove, in order. It stops when they add up to need.Bytes.
// Protected topics come last. Otherwise it sorts by the time of the deletion, and then by the age of the records.
func Choose(candidates []Candidate, need Need) []int {
	var order []int
	sizes := map[string]int64{}
	for i, c := range candidates {
		if c.Reason.GivesWay(need.Pressure) {
			order = append(order, i)
		}
		if c.Reason != Trash { // a deleted topic is one piece, and may share its name
			sizes[c.Topic] += c.Bytes
		}
	}
	isTiny := func(c Candidate) bool {
		return c.Bytes < need.Tiny && (c.Reason == Trash || sizes[c.Topic] < need.Tiny)
	}
	slices.SortStableFunc(order, func(i, j int) int {
		a, b := candidates[i], candidates[j]
		return cmp.Or(falseFirst(a.Protected, b.Protected),
			falseFirst(isTiny(a), isTiny(b)),
			cmp.Compare(a.SinceMs, b.SinceMs), cmp.Compare(a.NewestMs, b.NewestMs))
	})
	for n, i := range order {
		if need.Bytes <= 0 {
			return order[:n]
		}
		need.Bytes -= candidates[i].Bytes
	}
	return order
}

func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
