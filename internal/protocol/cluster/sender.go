package cluster

// Sender recognizes late requests of a client. A client may replace its connection while a request is in flight. Before
// transaction.version 2 all transactions of a producer have the same epoch, so that request could affect a later one.
// The zero value is ready for use.
type Sender struct {
	conn    uint64 // number of the connection of the last accepted request
	refused uint64 // an older connection on which a request was refused since then
}

// IsLate reports whether a request must be refused, because the client has used a newer connection. A client that
// still uses the older one repeats the request, which is then accepted. Connection 0 is unknown, and never late.
func (s *Sender) IsLate(conn uint64) bool {
	if conn == 0 {
		return false
	}
	if conn < s.conn && conn != s.refused {
		s.refused = conn
		return true
	}
	*s = Sender{conn: conn}
	return false
}
