package bucket

import (
	"slices"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/storage/archive"
)

// timeline chooses the points of a topic that a list shows. Of points with the same offsets it has the last one. Of
// those after which the topic has only grown it has an even sample.
type timeline struct {
	klammapi.BucketQuery
	last    *klammapi.BucketPoint // nil if the point before lacks the topic
	rows    []numberedPoint       // those before last
	changes int
	stride  int // of the sample
}

type numberedPoint struct {
	klammapi.BucketPoint
	number int
}

const (
	sampleMax = 24
	// offsetsMax limits partitions times points, so that a list fits into a response and a small broker.
	offsetsMax = 3_000_000
)

// extend adds the next point. The topic has no partitions if that lacks it.
func (l *timeline) extend(at time.Time, t archive.Topic) error {
	last, next := l.last, topicAt(at, t)
	isLate := !l.At.IsZero() && at.After(l.At)
	switch {
	case last == nil:
	case next == nil || next.TopicID != last.TopicID:
		l.close(klammapi.BucketDrop{Deleted: last.End - last.Start, TopicDeleted: true})
	case !isLate && next.Behind == last.Behind && slices.Equal(next.Starts, last.Starts) && slices.Equal(next.Ends, last.Ends):
		next.Since = last.Since
	default:
		l.close(dropBetween(last, next))
	}
	if !isLate {
		l.last = next
	}
	if l.Offsets && len(l.rows)*len(t.Partitions) > offsetsMax {
		return refuse("the topic has too many offsets for one list; see its points as a table, and choose one with --at")
	}
	return nil
}

func topicAt(at time.Time, t archive.Topic) *klammapi.BucketPoint {
	if len(t.Partitions) == 0 {
		return nil
	}
	p := &klammapi.BucketPoint{Point: at, Since: at, TopicID: t.ID.String(), Bytes: klammapi.Bytes(t.Bytes()),
		Behind: countBehind(t), AsOf: map[int32]time.Time{}}
	for n, partition := range t.Partitions {
		p.Start, p.Starts = p.Start+partition.Start, append(p.Starts, partition.Start)
		p.End, p.Ends = p.End+partition.End, append(p.Ends, partition.End)
		switch {
		case partition.AsOfMs > 0:
			p.AsOf[int32(n)] = time.UnixMilli(partition.AsOfMs).UTC()
		case partition.Behind:
			p.AsOf[int32(n)] = time.Time{}
		}
	}
	return p
}

// dropBetween compares each partition, because the growth of others can hide its loss in a sum.
func dropBetween(a, b *klammapi.BucketPoint) (d klammapi.BucketDrop) {
	for n := range a.Ends {
		var start, end int64 // a cluster that was restored to an earlier point may lack the partition
		if n < len(b.Ends) {
			start, end = b.Starts[n], b.Ends[n]
		}
		d.Deleted += max(min(start, a.Ends[n])-a.Starts[n], 0)
		d.Lost += max(a.Ends[n]-end, 0)
	}
	return d
}

// close makes last a row. The rows before it may leave the sample.
func (l *timeline) close(then klammapi.BucketDrop) {
	if l.changes >= sampleMax*l.stride && !l.All {
		l.stride *= 2
	}
	l.rows = slices.DeleteFunc(l.rows, func(r numberedPoint) bool {
		return !l.At.IsZero() || r.number%l.stride != 0 && r.Then == klammapi.BucketDrop{}
	})
	row := numberedPoint{*l.last, l.changes}
	row.Then = then
	if !l.Offsets {
		row.Starts, row.Ends, row.AsOf = nil, nil, nil
	}
	l.rows, l.last = append(l.rows, row), nil
	l.changes++
}

func (l *timeline) finish() (points []klammapi.BucketPoint, omitted int) {
	if l.last != nil {
		l.close(klammapi.BucketDrop{})
	}
	for _, r := range l.rows {
		points = append(points, r.BucketPoint)
	}
	return points, l.changes - len(points)
}
