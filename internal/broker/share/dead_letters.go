package share

import "klamm/internal/broker/share/state"

// In a group with a dead letter topic (KIP-1191), a record that is rejected or has used up its deliveries is stored as
// archiving. It becomes archived when that topic has its dead letter. So a new leader writes the missing ones, and may
// write some again. Until then such records count as locks, which limits their memory.

// DeadLetter is a record that the group has given up.
type DeadLetter struct {
	Offset   int64
	Count    int16 // of deliveries
	Rejected bool  // otherwise it has used up its deliveries
}

// giveUp ends the deliveries of records that no member has accepted.
func (s *span) giveUp(c Config, rejected bool) {
	s.finish(state.Archived)
	if c.DeadLetters {
		s.state, s.rejected = state.Archiving, rejected
	}
}

// HasDeadLetters reports whether records wait for their dead letter.
func (p *Partition) HasDeadLetters() bool { return p.dead > 0 }

// DeadLetters returns the oldest records that wait for their dead letter. The caller must Await a successful write
// before it sends them: after a failed one, another leader may deliver them again.
func (p *Partition) DeadLetters(most int, c Config) (out []DeadLetter) {
	for _, s := range p.spans {
		for offset := s.first; s.state == state.Archiving && offset <= s.last && len(out) < most; offset++ {
			out = append(out, DeadLetter{offset, s.count, s.rejected || int(s.count) < c.DeliveryLimit})
		}
	}
	return out
}

// Archive finishes records of DeadLetters, which the dead letter topic has now.
func (p *Partition) Archive(letters []DeadLetter) {
	ranges := make([]Acquired, len(letters))
	for i, l := range letters {
		ranges[i] = Acquired{First: l.Offset, Last: l.Offset}
	}
	p.settle(ranges, func(s *span) { s.finish(state.Archived) })
}
