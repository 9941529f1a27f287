package grouprig

import (
	"math/rand/v2"
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// Log is the partition of a rig. Its appends fail before and after they reach it.
type Log struct {
	// OnReplicated gets the records that every later coordinator has.
	OnReplicated func([]group.Record)

	rig       *Rig
	rnd       *rand.Rand
	chance    func(oneIn int) bool
	records   []group.Record
	watermark int              // records that every later coordinator has
	unacked   []batch          // in order
	refused   []group.AppendID // not in the log
	ends      []int            // of the batches above the watermark
}

// batch is an append that is in the log.
type batch struct {
	id  group.AppendID
	end int // of its records
}

// NewLog returns a log that takes the appends of a rig. chance decides about each fault.
func NewLog(r *Rig, rnd *rand.Rand, chance func(oneIn int) bool) *Log {
	l := &Log{OnReplicated: func([]group.Record) {}, rig: r, rnd: rnd, chance: chance}
	r.OnAppend = l.append
	return l
}

// IsBusy reports whether an append has no result yet.
func (l *Log) IsBusy() bool { return len(l.unacked)+len(l.refused) > 0 }

// Move starts another core, on a log that may have lost its end and is compacted in part.
func (l *Log) Move() {
	if n := l.rnd.IntN(len(l.ends) + 1); n > 0 {
		l.replicate(l.ends[n-1])
	}
	l.records = l.compact(l.records[:l.watermark])
	l.watermark, l.unacked, l.refused, l.ends = len(l.records), nil, nil, nil
	l.rig.Load(slices.Clone(l.records))
}

func (l *Log) append(a group.Append) {
	if l.chance(30) {
		l.refused = append(l.refused, a.ID)
		return
	}
	l.records = append(l.records, a.Records...)
	l.unacked, l.ends = append(l.unacked, batch{a.ID, len(l.records)}), append(l.ends, len(l.records))
}

// Acknowledge reports the result of the oldest append.
func (l *Log) Acknowledge() {
	var e group.Appended
	switch {
	case len(l.refused) > 0:
		e, l.refused = group.Appended{Append: l.refused[0], Err: cluster.NotEnoughReplicas}, l.refused[1:]
	case len(l.unacked) == 0:
		return
	case l.chance(30):
		e, l.unacked = group.Appended{Append: l.unacked[0].id, Err: cluster.RequestTimedOut}, l.unacked[1:]
	default:
		l.replicate(l.unacked[0].end)
		e, l.unacked = group.Appended{Append: l.unacked[0].id}, l.unacked[1:]
	}
	l.rig.Step(e)
}

func (l *Log) replicate(end int) {
	l.OnReplicated(l.records[l.watermark:end])
	l.watermark = end
	l.ends = slices.DeleteFunc(l.ends, func(e int) bool { return e <= end })
}

// compact removes any of the records that a later one replaces, and tombstones that have nothing left to remove.
// Those of resets stay, because a reset is much shorter than delete.retention.ms.
func (l *Log) compact(log []group.Record) (kept []group.Record) {
	last, keptOne := map[string]int{}, map[string]bool{}
	for i, r := range log {
		last[string(r.Key)] = i
	}
	thoroughness := l.rnd.IntN(11)
	for i, r := range log {
		key := string(r.Key)
		if (last[key] > i || r.Value == nil && r.Resets == nil) && (r.Value != nil || !keptOne[key]) &&
			l.rnd.IntN(10) < thoroughness {
			continue
		}
		kept, keptOne[key] = append(kept, r), true
	}
	return kept
}
