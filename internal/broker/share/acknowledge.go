package share

import (
	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
)

// The types of acknowledgements, by their numbers in the protocol.
const (
	Gap     int8 = iota // the offset has no record
	Accept              // the record is done
	Release             // deliver it again
	Reject              // never deliver it again
	Renew               // restart its lock
)

// Acknowledgement has one type for all its offsets, or one for each.
type Acknowledgement struct {
	First, Last int64
	Types       []int8
}

// Validate checks the form of a partition's acknowledgements. mayRenew is set if the request says that it renews.
func Validate(acks []Acknowledgement, mayRenew bool) cluster.APIError {
	before := int64(-1)
	for _, a := range acks {
		switch {
		case a.First > a.Last || a.First <= before:
			return cluster.Errorf(cluster.InvalidRequest, "The acknowledgement of offsets %d to %d is reversed, or not after the one before it.", a.First, a.Last)
		case len(a.Types) != 1 && (len(a.Types) == 0 || int64(len(a.Types)-1) != a.Last-a.First):
			return cluster.Errorf(cluster.InvalidRequest, "The acknowledgement of offsets %d to %d has %d types. It needs one, or one for each offset.", a.First, a.Last, len(a.Types))
		}
		for _, t := range a.Types {
			if t < Gap || t > Renew || t == Renew && !mayRenew {
				return cluster.Errorf(cluster.InvalidRequest, "The type of acknowledgement %d is not allowed in this request.", t)
			}
		}
		before = a.Last
	}
	return cluster.APIError{}
}

// Acknowledge applies all acknowledgements of a member, or none. They must have passed Validate. Offsets before the
// start offset are ignored.
func (p *Partition) Acknowledge(now Time, member string, acks []Acknowledgement, c Config) (refusal cluster.APIError) {
	if len(acks) == 0 {
		return refusal
	}
	if last, end := acks[len(acks)-1].Last, p.spans[len(p.spans)-1].first; last >= end && len(p.spans) > 1 {
		return cluster.Errorf(cluster.InvalidRequest, "Offset %d was never delivered.", last)
	}
	counts := p.counts
	applied := rewrite(p, byType(acks), func(s *span, how int8) bool {
		switch {
		case !s.isHeld() || s.member != member:
			refusal = cluster.Errorf(cluster.InvalidRecordState, "This member has no lock on offset %d. If it has run out, acknowledge sooner, or raise share.record.lock.duration.ms.", s.first)
			return false
		case how == Renew && !c.Renewable:
			refusal = cluster.Errorf(cluster.InvalidRecordState, "The group may not renew locks: it has share.renew.acknowledge.enable=false.")
			return false
		case how == Renew:
			s.deadline = now + c.LockDuration
		case how == Release:
			s.release(c, &counts)
		case how == Accept:
			s.finish(state.Acknowledged)
		case how == Reject:
			s.giveUp(c, true)
		default:
			s.finish(state.Archived)
		}
		counts.Acknowledged[how] += s.len()
		return true
	})
	if applied {
		p.counts = counts
	}
	return refusal
}

// byType returns the sequences of offsets with the same type.
func byType(acks []Acknowledgement) []piece[int8] {
	pieces := make([]piece[int8], 0, len(acks))
	for _, a := range acks {
		pieces = append(pieces, piece[int8]{a.First, a.Last, a.Types[0]})
		for i := 1; i < len(a.Types); i++ {
			if a.Types[i] != a.Types[i-1] {
				pieces[len(pieces)-1].last = a.First + int64(i) - 1
				pieces = append(pieces, piece[int8]{a.First + int64(i), a.Last, a.Types[i]})
			}
		}
	}
	return pieces
}
