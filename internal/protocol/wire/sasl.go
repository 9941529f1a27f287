package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
)

// Identity is the identity of an authenticated client.
type Identity struct {
	Principal string    // "Type:name"
	Token     bool      // authenticated with a delegation token (KIP-48)
	Expires   time.Time // end of the token or credential; zero if there is none
	// Withdrawn, if set, returns an error once the credential has been deleted. It is called for each request.
	Withdrawn func() error
}

// SASL describes how the clients of a listener authenticate. It is shared and never changes.
type SASL struct {
	Mechanisms []string
	// Begin starts an exchange with one of the Mechanisms.
	Begin func(mechanism string) Exchange
	// ReauthMax returns the time after which a client of a mechanism must authenticate again (KIP-368); 0 means never.
	ReauthMax func(mechanism string) time.Duration
	// FailureDelay is the pause before an error is sent and the connection closed. It slows down attempts to guess
	// passwords.
	FailureDelay time.Duration
}

// Exchange is the server's side of an authentication. Only the connection's reader uses it.
type Exchange interface {
	// Step processes the client's token and returns the server's. At the end it also returns the client's identity. The
	// client receives the text of an error.
	Step(token []byte) (answer []byte, who *Identity, err error)
}

const (
	keySASLHandshake    = 17
	keySASLAuthenticate = 36

	// earlyMax is the number of requests that a client may send before it has authenticated. Clients need five or
	// fewer.
	earlyMax = 16

	// reauthPause is the minimum time between two authentications of a connection, as in Kafka.
	reauthPause = time.Second
)

// saslState is the state of a connection's authentication. The reader owns it.
type saslState struct {
	mechanism  string
	previous   string   // mechanism of the first authentication
	exchange   Exchange // nil if no exchange is in progress
	raw        bool     // tokens have no request header, after a handshake of version 0
	sessionEnd time.Time
	beganAgain time.Time
}

// authenticated reports whether the client may send requests. On a listener without SASL it always may.
func (c *Conn) authenticated() bool { return c.listener.SASL == nil || c.identity.Load() != nil }

// gate returns an error for requests that are not allowed in the present state. Before the authentication, and after
// its lifetime, only requests for authentication are allowed.
func (c *Conn) gate(h *header) *violation {
	if c.listener.SASL == nil {
		return nil
	}
	if !c.authenticated() {
		if c.in.early++; c.in.early > earlyMax {
			return &violation{reason: "too many requests before authentication", key: h.key, version: h.version}
		}
	}
	if h.key == keySASLHandshake || h.key == keySASLAuthenticate {
		return nil
	}
	s := &c.in.sasl
	switch {
	case !c.authenticated():
		if h.key != keyAPIVersions || s.exchange != nil {
			return &violation{reason: reasonNoSASL, key: h.key, version: h.version}
		}
	case s.exchange != nil:
		return &violation{reason: "request during a repeated authentication", key: h.key, version: h.version}
	case !s.sessionEnd.IsZero() && time.Now().After(s.sessionEnd):
		return &violation{reason: "the client did not repeat its authentication in time", key: h.key, version: h.version}
	default:
		if err := c.loginWithdrawn(); err != nil {
			return &violation{reason: reasonWithdrawn, err: err, key: h.key, version: h.version}
		}
	}
	return nil
}

const reasonWithdrawn = "the client's credential was withdrawn"

// loginWithdrawn returns an error if the client's password or delegation token no longer exists. A broker keeps its
// connections: it has proved that it can read the store, where it could create any user, and replication must not stop
// because somebody has deleted the wrong one.
func (c *Conn) loginWithdrawn() error {
	if who := c.identity.Load(); who != nil && who.Withdrawn != nil && !c.fromBroker.Load() {
		return who.Withdrawn()
	}
	return nil
}

// withdrawn is loginWithdrawn, and also checks the client's certificate. Only the sweep calls it.
func (c *Conn) withdrawn() error {
	if c.greeted.Load() && c.certificateWithdrawn != nil {
		if err := c.certificateWithdrawn(); err != nil {
			return err
		}
	}
	return c.loginWithdrawn()
}

// answerHandshake handles the choice of a mechanism (Kafka: SaslServerAuthenticator.handleHandshakeRequest).
func (c *Conn) answerHandshake(r *Request, req *kmsg.SASLHandshakeRequest) error {
	resp := req.ResponseKind().(*kmsg.SASLHandshakeResponse)
	sasl, s := c.listener.SASL, &c.in.sasl
	again := sasl != nil && c.authenticated()
	switch {
	case sasl == nil, again && (s.exchange != nil || r.Received.Sub(s.beganAgain) < reauthPause):
		resp.ErrorCode = int16(cluster.IllegalSASLState)
		r.Respond(resp, 0)
		return nil
	case s.exchange != nil, again && req.Version == 0:
		r.Respond(nil, 0)
		return c.saslViolation(r, "unexpected SASL handshake", nil)
	}
	resp.SupportedMechanisms = sasl.Mechanisms
	if !slices.Contains(sasl.Mechanisms, req.Mechanism) {
		resp.ErrorCode = int16(cluster.UnsupportedSASLMechanism)
		return c.refuse(r, resp, fmt.Errorf("mechanism %.64q %w", req.Mechanism, ErrMechanism))
	}
	if again {
		s.beganAgain = r.Received
	}
	s.mechanism, s.exchange, s.raw = req.Mechanism, sasl.Begin(req.Mechanism), req.Version == 0
	r.Respond(resp, 0)
	return nil
}

// answerAuthenticate handles a token in a SaslAuthenticate request (KIP-152).
func (c *Conn) answerAuthenticate(r *Request, req *kmsg.SASLAuthenticateRequest) error {
	resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
	s := &c.in.sasl
	if s.exchange == nil {
		if c.authenticated() {
			message := "SaslAuthenticate request received after successful authentication"
			resp.ErrorCode, resp.ErrorMessage = int16(cluster.IllegalSASLState), &message
			r.Respond(resp, 0)
			return nil
		}
		r.Respond(nil, 0)
		return c.saslViolation(r, "SASL authentication without a handshake", nil)
	}
	answer, lifetime, err := c.step(req.SASLAuthBytes)
	if err != nil {
		message := err.Error()
		resp.ErrorCode, resp.ErrorMessage = int16(cluster.SASLAuthenticationFailed), &message
		return c.refuse(r, resp, err)
	}
	resp.SASLAuthBytes, resp.SessionLifetimeMillis = answer, lifetime.Milliseconds()
	r.Respond(resp, 0)
	return nil
}

// takeRaw handles a frame that only contains a token, as sent by clients before KIP-152. The response has the same
// form.
func (c *Conn) takeRaw(frame *buffer) error {
	r := &Request{Key: keySASLAuthenticate, Conn: c, Received: time.Now(), Size: len(frame.b), account: c.memory()}
	token := append([]byte(nil), frame.b...)
	frame.release()
	c.count(r)
	c.enqueue(r)
	reply, _, err := c.step(token)
	r.answered.Store(true)
	if err != nil {
		c.pause(c.listener.SASL.FailureDelay)
		r.finish(answer{}) // a client that sends raw tokens does not receive the reason
		return c.saslViolation(r, reasonAuthentication, err)
	}
	out := getBuffer(4 + len(reply))
	out.b = append(binary.BigEndian.AppendUint32(out.b, uint32(len(reply))), reply...)
	r.finish(answer{encoded: out})
	return nil
}

// step passes a token to the exchange. When the exchange is complete, it stores the client's identity and the lifetime.
func (c *Conn) step(token []byte) (answer []byte, lifetime time.Duration, err error) {
	s := &c.in.sasl
	c.endTurn() // the exchange may wait for the keys of a token provider
	answer, who, err := s.exchange.Step(token)
	if err != nil || who == nil {
		return answer, 0, err
	}
	before := c.identity.Load()
	switch {
	case before == nil:
		s.previous = s.mechanism
	case s.mechanism != s.previous:
		return nil, 0, fmt.Errorf("a connection that authenticated with mechanism %s cannot change to %s", s.previous, s.mechanism)
	case before.Principal != who.Principal:
		return nil, 0, fmt.Errorf("cannot change principals during re-authentication from %s: %s", before.Principal, who.Principal)
	}
	lifetime = c.listener.SASL.ReauthMax(s.mechanism)
	now := time.Now()
	if !who.Expires.IsZero() {
		if left := max(who.Expires.Sub(now), 0); lifetime == 0 || left < lifetime {
			lifetime = left
		}
	}
	s.sessionEnd = time.Time{}
	if lifetime > 0 || !who.Expires.IsZero() {
		s.sessionEnd = now.Add(lifetime)
	}
	s.exchange, s.raw = nil, false
	c.identity.Store(who)
	if before == nil {
		c.joinBudget()
	}
	c.srv.stats.Authenticated.Add(1)
	return answer, lifetime, nil
}

// refuse sends the response after the delay and returns an error that closes the connection.
func (c *Conn) refuse(r *Request, resp kmsg.Response, cause error) error {
	c.pause(c.listener.SASL.FailureDelay)
	r.Respond(resp, 0)
	return c.saslViolation(r, reasonAuthentication, cause)
}

func (c *Conn) saslViolation(r *Request, reason string, cause error) error {
	c.srv.stats.AuthenticationFailed.Add(1)
	if hidden := errors.Unwrap(cause); hidden != nil && hidden != ErrMechanism {
		cause = hidden // the client does not receive this part
	}
	return &violation{reason: reason, err: cause, key: r.Key, version: r.Version, clientID: r.ClientID}
}

// pause blocks the reader while the connection is open and the server runs.
func (c *Conn) pause(d time.Duration) {
	c.endTurn()
	wait.SleepUnless(c.ctx, d, c.srv.draining)
}
