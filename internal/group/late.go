package group

// sendersMax is the number of recent producers that senders remembers at least. It remembers at most twice as many.
const sendersMax = 4096

// senders recognizes late transactional commits. Before transaction.version 2 they have no sequence number, and all
// transactions of a producer have the same epoch. So a commit from a closed connection would join the producer's next
// transaction: the group would read records again, or skip those of an aborted transaction.
type senders struct{ recent, earlier map[int64]sender }

// sender holds the connection of a producer's last commit, and an older one whose commit was refused since.
type sender struct{ conn, refused uint64 }

// isLate reports whether a producer has used a newer connection. If it still uses this one, it repeats the commit,
// which is then accepted.
func (s *senders) isLate(p *Producer) bool {
	if p == nil || p.Conn == 0 {
		return false
	}
	last, isRecent := s.recent[p.ID]
	if !isRecent {
		last = s.earlier[p.ID]
		if s.recent == nil || len(s.recent) >= sendersMax {
			s.earlier, s.recent = s.recent, map[int64]sender{}
		}
	}
	if p.Conn < last.conn && p.Conn != last.refused {
		s.recent[p.ID] = sender{last.conn, p.Conn}
		return true
	}
	s.recent[p.ID] = sender{conn: p.Conn}
	return false
}
