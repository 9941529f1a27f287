package wire

import (
	"crypto/tls"
	"errors"
	"time"
)

// An Observer watches what happens on one connection. Its methods must not block.
type Observer interface {
	// Answered is called with each response before it is encoded, on the goroutine that responds. It must not keep r or
	// resp, which may be nil.
	Answered(r *Request, resp Response, throttle time.Duration)
	// Refused is called if the connection ends at TLS or SASL. errors.Is finds the errors below in err.
	Refused(err error)
	// Closed is called when the connection has ended. Requests that were waiting may be answered later.
	Closed()
}

// The reasons for Observer.Refused that this package knows. Others come from TLS, or from an Exchange.
var (
	ErrUnexpectedTLS = errors.New("this looks like TLS on a plaintext listener")
	ErrNoTLS         = errors.New("the client does not use TLS")
	ErrNoSASL        = errors.New("the client does not use SASL")
	ErrHandshake     = errors.New("TLS handshake failed")
	ErrMechanism     = errors.New("is not offered")
)

// Observer returns the observer of the connection, or nil.
func (c *Conn) Observer() Observer { return c.observer }

// ClaimsBroker reports whether the connection has sent the proof of a broker. Unlike FromBroker, it does not check it.
func (c *Conn) ClaimsBroker() bool { return c.proof.Load() != nil }

// Mechanisms returns the SASL mechanisms of the connection's listener. The caller must not change them.
func (c *Conn) Mechanisms() []string {
	if c.listener.SASL == nil {
		return nil
	}
	return c.listener.SASL.Mechanisms
}

// OfFollower reports whether the request is a fetch that names a replica.
func (r *Request) OfFollower() bool { return r.ofFollower }

// observeRefusal passes a violation to the observer if it is one at TLS or SASL.
func (c *Conn) observeRefusal(bad *violation) {
	if c.observer == nil {
		return
	}
	header, isHeader := errors.AsType[tls.RecordHeaderError](bad.err)
	switch {
	case isHeader && header.RecordHeader[0] == 0: // the length of a request, and not the text of a browser
		c.observer.Refused(ErrNoTLS)
	case isHeader:
	case bad.reason == reasonHandshake || bad.reason == reasonNoPrincipal:
		c.observer.Refused(errors.Join(ErrHandshake, bad.err))
	case bad.reason == reasonNoSASL:
		c.observer.Refused(ErrNoSASL)
	case bad.reason == reasonAuthentication || errors.Is(bad.err, ErrUnexpectedTLS):
		c.observer.Refused(bad.err)
	}
}

// The reasons of the violations at TLS and SASL.
const (
	reasonHandshake      = "TLS handshake failed"
	reasonNoPrincipal    = "certificate without a principal"
	reasonNoSASL         = "request before authentication"
	reasonAuthentication = "authentication failed"
)
