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
		if c.listener.TLSExplain != nil {
			err = c.listener.TLSExplain(err)
		}
		return &violation{reason: reasonHandshake, err: err, key: -1}
	}
	if c.listener.TLSWithdrawal != nil {
		c.certificateWithdrawn = c.listener.TLSWithdrawal(nc.ConnectionState())
	}
	if c.listener.TLSPrincipal == nil || c.listener.SASL != nil {
		return nil
	}
	principal, err := c.listener.TLSPrincipal(nc.ConnectionState())
	if err != nil {
		return &violation{reason: reasonNoPrincipal, err: fmt.Errorf("principal of the certificate: %w", err), key: -1}
	}
	if principal != "" {
		c.identity.Store(&Identity{Principal: principal})
		c.joinBudget()
		c.srv.stats.Authenticated.Add(1)
	}
	return nil
}

// writeTLS encrypts and sends the writer's output, after the records that writeTLSNow has left.
func (w *connWriter) writeTLS() (n int64, err error) {
	room := 0
	for _, b := range w.vecs {
		for len(b) > 0 {
			if room == 0 {
				if err := w.drainTLS(); err != nil {
					return n, err
				}
				room = min(w.size-int(n), tlsBatchBytes)
				w.c.belowTLS.cork(room)
			}
			k, err := w.sealed.Write(b[:min(len(b), room)])
			b, room, n = b[k:], room-k, n+int64(k)
			if err != nil {
				return n, err
			}
		}
	}
	return n, w.drainTLS()
}

// drainTLS sends the collected records. They count as the client's memory meanwhile.
func (w *connWriter) drainTLS() (err error) {
	s, account := w.c.belowTLS, w.c.memory()
	if err := w.sealed.Flush(); err != nil {
		return err
	}
	if held := int64(s.held()); held > ownFrameBytes {
		account.Add(held)
		defer account.Give(held)
	}
	s.drain(func(b []byte) (n int) {
		n, err = s.Conn.Write(b)
		return n
	})
	return err
}

// writeTLSNow encrypts all of b or nothing, and returns the number of these bytes. It does not wait for the socket, and
// reports whether that has taken all records.
func (c *Conn) writeTLSNow(b []byte) (n int, complete bool) {
	if !c.belowTLS.cork(len(b)) {
		return 0, false
	}
	if _, err := c.nc.Write(b); err != nil {
		return 0, false // the writer gets the same error
	}
	return len(b), c.belowTLS.drain(func(records []byte) int { return c.now.write(c.out.socket, records) })
}
