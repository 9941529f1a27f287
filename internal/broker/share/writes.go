package share

import (
	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
)

// Await registers a function for the result of the write that stores all changes so far. It returns false, and does not
// register it, if they are stored.
func (p *Partition) Await(done func(cluster.ErrorCode)) bool {
	switch {
	case p.changed:
		p.later = append(p.later, done)
	case p.writing:
		p.waiting = append(p.waiting, done)
	default:
		return false
	}
	return true
}

// Verify causes a write, which fails if the state was reset or deleted since it was read.
func (p *Partition) Verify() { p.changed = true }

// NextWrite returns the next request for the coordinator, if there are changes and no write runs. The caller must pass
// its result to Written.
func (p *Partition) NextWrite() (r state.Request, ok bool) {
	if !p.changed || p.writing {
		return r, false
	}
	r = state.Request{Op: state.Write, Key: p.key, StateEpoch: p.stateEpoch, LeaderEpoch: p.leaderEpoch, StartOffset: p.StartOffset(),
		Horizon: p.horizon, Rewinds: p.rewinds}
	for i := range p.spans {
		s := &p.spans[i]
		// After a failure it is unknown which changes are missing.
		if (s.unsaved || p.failing) && (s.state != state.Available || s.count > 0) {
			stored := state.Range{First: s.first, Last: s.last, Count: s.count}
			if s.state.Settled() {
				stored.State = s.state
			}
			r.Ranges = append(r.Ranges, stored)
		}
		s.unsaved = false
	}
	p.changed, p.writing = false, true
	p.waiting, p.later = p.later, nil
	return r, true
}

// Written takes the result of the running write. It returns the functions of Await that the caller must call with that
// code. After an error the changes are written again, and no records are acquired until that has succeeded. If the
// error IsFinal, the caller must discard the partition instead.
func (p *Partition) Written(code cluster.ErrorCode) (done []func(cluster.ErrorCode)) {
	done, p.waiting = p.waiting, nil
	p.writing, p.failing = false, code != cluster.None
	p.rewinds = p.rewinds && p.failing
	if p.failing {
		done, p.later, p.changed = append(done, p.later...), nil, true
	}
	return done
}

// IsFinal reports whether the error of a write means that another leader has the state, or that it was reset or
// deleted.
func IsFinal(code cluster.ErrorCode) bool {
	return code == cluster.FencedLeaderEpoch || code == cluster.FencedStateEpoch || code == cluster.InvalidRequest
}

// Abandon returns all functions of Await, which the caller must call with an error. It then discards the partition.
func (p *Partition) Abandon() []func(cluster.ErrorCode) {
	return p.Written(cluster.NotLeaderOrFollower)
}

// IsIdle reports whether the partition has no locks or dead letters, and the coordinator has all changes.
// Discarding it then loses nothing.
func (p *Partition) IsIdle() bool { return p.locked+p.dead == 0 && !p.changed && !p.writing }
