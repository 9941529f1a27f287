package wire

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
)

// tlsRecordBytes is the maximum size of a TLS record.
const tlsRecordBytes = 16 << 10

// handshakeTLS completes the handshake of a TLS connection, so that the client's identity is known before its first
// request. It does nothing for other connections. It runs on the reader goroutine, with the reader's deadline.
func (c *Conn) handshakeTLS() error {
	nc, ok := c.nc.(*tls.Conn)
	if !ok {
		return nil
	}
	if err := nc.HandshakeContext(c.ctx); err != nil {
		if c.ctx.Err() != nil || c.srv.isDraining() {
			return errStopping
		}
		if errors.Is(err, io.EOF) {
			return err // probably a check whether the port is open
		}
		c.srv.stats.AuthenticationFailed.Add(1)
		return &violation{reason: "TLS handshake failed", err: err, key: -1}
	}
	if c.listener.TLSPrincipal == nil || c.listener.SASL != nil {
		return nil
	}
	principal, err := c.listener.TLSPrincipal(nc.ConnectionState())
	if err != nil {
		return &violation{reason: "certificate without a principal", err: fmt.Errorf("principal of the certificate: %w", err), key: -1}
	}
	if principal != "" {
		c.identity.Store(&Identity{Principal: principal})
		c.joinBudget()
		c.srv.stats.Authenticated.Add(1)
	}
	return nil
}
