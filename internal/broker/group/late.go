package group

import "klamm/internal/protocol/cluster"

// sendersMax is the number of recent producers that senders remembers at least. It remembers at most twice as many.
const sendersMax = 4096

// senders recognizes late transactional commits. Before transaction.version 2 they have no sequence number, and all
// transactions of a producer have the same epoch. So a commit from a closed connection would join the producer's next
// transaction: the group would read records again, or skip those of an aborted transaction.
type senders struct{ recent, earlier map[int64]cluster.Sender }

// isLate reports whether a producer's commit must be refused, see cluster.Sender.
func (s *senders) isLate(p *Producer) bool {
	if p == nil || p.Conn == 0 {
		return false
	}
	sender, isRecent := s.recent[p.ID]
	if !isRecent {
		sender = s.earlier[p.ID]
		if s.recent == nil || len(s.recent) >= sendersMax {
			s.earlier, s.recent = s.recent, map[int64]cluster.Sender{}
		}
	}
	late := sender.IsLate(p.Conn)
	s.recent[p.ID] = sender
	return late
}
