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

// ActFor turns the connection of a broker into that of one of its clients. From then on it has that client's principal,
// address and memory, and none of the broker's rights. The caller must have checked that the sender is a broker, and
// run on the connection's reader.
func (c *Conn) ActFor(o Origin) {
	c.origin.Store(&o)
	c.software.Store(&o.Software)
	c.joinBudget()
}

// IsForwarded reports whether ActFor was called.
func (c *Conn) IsForwarded() bool { return c.origin.Load() != nil }
