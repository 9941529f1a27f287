package wire

import (
	"fmt"
	"time"
)

// refusal is a connection to an inter-broker listener that has failed at TLS or SASL.
type refusal struct {
	at  time.Time
	err error
}

// refusalLife is longer than the pause between two attempts of a controller.
const refusalLife = 30 * time.Second

func (c *Conn) noteRefusal(bad *violation) {
	if !c.listener.InterBroker || bad.key >= 0 && c.authenticated() {
		return
	}
	err := fmt.Errorf("listener %s has last refused a connection from %s: %s", c.listener.Name, c.host, bad.reason)
	if bad.key < 0 && bad.err != nil { // an error of SASL names the user, and probes need no login
		err = fmt.Errorf("%w: %w", err, bad.err)
	}
	c.srv.refusal.Store(&refusal{time.Now(), err})
}

// LastRefusal returns the reason if an inter-broker listener has recently refused a connection before its first
// request.
func (s *Server) LastRefusal() error {
	if r := s.refusal.Load(); r != nil && time.Since(r.at) < refusalLife {
		return r.err
	}
	return nil
}
