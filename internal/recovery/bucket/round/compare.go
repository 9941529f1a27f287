package round

import (
	"slices"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/logfile"
)

// Log is what is known about the records of a replica.
type Log struct {
	Start, End int64 // the records before Start were deleted on purpose
	Epochs     []logfile.EpochStart
	Holes      []cluster.OffsetRange // of lost segments, in order

	// Verified is an offset below which the batches are known to be those of the copy, whatever Epochs says.
	Verified int64
	// Inexact is an offset below which Epochs may be too low although nothing is lost. A follower learns epochs from
	// batches, and compaction may have removed the first ones of an epoch, or all.
	Inexact int64
}

// Comparison is the result of Compare.
type Comparison struct {
	// Shared has the extents that the log continues.
	Shared []archive.Extent
	// SharedEnd is the offset below which both have the same history. It can be within the next extent.
	SharedEnd int64
	// Lost has all records that only the copy has. After a hole it also has others.
	Lost cluster.OffsetRange
}

// Compare decides which records of a copy the backup must not give up. Each one is
//
//   - before the start of the log, and so deleted on purpose,
//   - in the log's history, from which only compaction removes it, or
//   - lost.
//
// A round and an adoption keep the point that has lost records, a collection leaves what they keep, and a fill
// downloads them. None of them has a rule of its own.
func Compare(p archive.Partition, l Log) Comparison {
	extents := p.Extents[countBelow(p.Extents, l.Start):]
	c := Comparison{SharedEnd: p.End, Lost: cluster.OffsetRange{From: p.End, To: p.End}}
	isLost := true
	for i, e := range slices.Backward(extents) {
		epoch := l.epochAt(e.To - 1)
		if e.To <= l.Verified || e.To <= l.End && epoch == e.Epoch {
			c.Shared = extents[:i+1]
			break
		}
		// Only the last epoch of an extent is known. So the log certainly has its beginning if it has that epoch.
		from, end := max(e.From, l.Start, l.Verified), l.endOfEpoch(e.Epoch)
		c.SharedEnd = from
		if end > from && end < e.To {
			from = end
			if l.epochAt(end-1) == e.Epoch {
				c.SharedEnd = end
			}
		}
		isLost = isLost && (e.To > l.Inexact || epoch > e.Epoch)
		if isLost {
			c.Lost.From = from
		}
	}
	for _, hole := range l.Holes {
		if len(p.Extents) > 0 && hole.To > p.Start {
			c.Lost.From = min(c.Lost.From, hole.From)
		}
	}
	c.Lost.From = max(c.Lost.From, p.Start)
	return c
}

// endOfEpoch returns the offset at which the log continues with a later leader epoch, or its end.
func (l Log) endOfEpoch(epoch cluster.LeaderEpoch) int64 {
	for _, e := range l.Epochs {
		if e.Epoch > epoch {
			return e.Start
		}
	}
	return l.End
}

func (l Log) epochAt(offset int64) cluster.LeaderEpoch {
	for _, e := range slices.Backward(l.Epochs) {
		if e.Start <= offset {
			return e.Epoch
		}
	}
	return cluster.NoLeaderEpoch
}

// logSince describes the leader's log for the comparison with a copy.
func (m *Mark) logSince(p archive.Partition) Log {
	l := Log{Start: m.Start, End: m.End, Epochs: m.Epochs}
	if m.HoleMs > p.HoleMs {
		l.Holes = []cluster.OffsetRange{{From: m.Hole, To: m.End}}
	}
	if m.isCompacted() && !m.mayHaveLostSince(p) {
		for _, e := range m.Epochs {
			if e.Epoch < m.Epoch { // the leader had the last batch before its own epoch
				l.Inexact = e.Start
			}
		}
	}
	return l
}

// mayHaveLostSince reports whether a replica has led with an incomplete log since a copy last followed its leader.
func (m *Mark) mayHaveLostSince(p archive.Partition) bool {
	epoch := p.Epoch
	if n := len(p.Extents); p.Behind && n > 0 { // Epoch also rises in rounds without a mark
		epoch = p.Extents[n-1].Epoch
	} else if p.Behind {
		epoch = 0
	}
	return m.lostIn > epoch || m.HoleMs > p.HoleMs
}
