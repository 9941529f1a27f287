package wire

// Origin is the client of a connection, as a broker that forwards its requests reports it.
type Origin struct {
	Principal string    `json:"principal"`
	Token     bool      `json:"token,omitempty"`
	Host      string    `json:"host"`
	Software  [2]string `json:"software"`
}

// Origin returns the client of the connection.
func (c *Conn) Origin() Origin {
	name, version := c.ClientSoftware()
	return Origin{c.Principal(), c.ByToken(), c.RemoteHost(), [2]string{name, version}}
}

// ActFor marks the connection as forwarded. Later requests use the principal, address and memory budget of o instead
// of the broker's. The caller must verify that the peer is a broker, and call ActFor on the reader goroutine.
func (c *Conn) ActFor(o Origin) {
	c.origin.Store(&o)
	c.software.Store(&o.Software)
	c.joinBudget()
}

// IsForwarded reports whether ActFor was called.
func (c *Conn) IsForwarded() bool { return c.origin.Load() != nil }
