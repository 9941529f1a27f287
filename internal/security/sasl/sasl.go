// Package sasl implements the SASL mechanisms of listeners, and the login of this broker at others (Kafka:
// SaslServerAuthenticator, SaslClientAuthenticator, PlainSaslServer, ScramSaslServer, OAuthBearerSaslServer).
//
// It finds users through the functions of Options. A client cannot find out whether a user exists, neither by answers
// nor by their timing.
package sasl

import (
	"crypto/rand"
	"time"

	"klamm/internal/protocol/wire"
	"klamm/internal/security/kerberos"
	"klamm/internal/security/scram"
)

// Names of mechanisms, besides those of SCRAM.
const (
	Plain       = "PLAIN"
	OAuthBearer = "OAUTHBEARER"
	GSSAPI      = "GSSAPI"
)

// Token is a delegation token.
type Token struct {
	Owner      string // principal
	Credential scram.Credential
	Expires    time.Time
	Withdrawn  func() error // see wire.Identity
}

// Options describes the authentication of a listener.
type Options struct {
	Mechanisms []string
	// Passwords has the users of PLAIN, by name.
	Passwords map[string]string
	// Users returns the SCRAM credential of a user.
	Users func(m *scram.Mechanism, user string) (scram.Credential, bool)
	// Withdrawal returns wire.Identity.Withdrawn for the present credential of a user. It may be nil.
	Withdrawal func(m *scram.Mechanism, user string) func() error
	// Tokens returns the delegation token with an id. It is nil if there are no delegation tokens.
	Tokens func(m *scram.Mechanism, id string) (Token, bool)
	// Bearer checks a token of OAUTHBEARER.
	Bearer func(token string) (BearerToken, error)
	// Tickets accepts the tickets of GSSAPI.
	Tickets      *kerberos.Acceptor
	ReauthMax    map[string]time.Duration // by mechanism; 0 for no limit
	FailureDelay time.Duration
	// Pepper returns the secret from which the salts of unknown SCRAM users are computed. All listeners and brokers of
	// a cluster must have the same secret, because a real user has the same salt everywhere. If Pepper is nil the
	// server uses a random secret.
	Pepper func() []byte
}

// NewServer returns the authentication of a listener.
func NewServer(o Options) *wire.SASL {
	if o.Pepper == nil {
		pepper := make([]byte, 32)
		_, _ = rand.Read(pepper) // never fails
		o.Pepper = func() []byte { return pepper }
	}
	return &wire.SASL{
		Mechanisms: o.Mechanisms,
		Begin: func(mechanism string) wire.Exchange {
			if m, ok := scram.ByName(mechanism); ok {
				return newScramExchange(m, &o, o.Pepper())
			}
			switch mechanism {
			case OAuthBearer:
				return &oauthExchange{validate: o.Bearer}
			case GSSAPI:
				return &kerberosExchange{o.Tickets.Begin()}
			}
			return &plainExchange{passwords: o.Passwords}
		},
		ReauthMax:    func(mechanism string) time.Duration { return o.ReauthMax[mechanism] },
		FailureDelay: o.FailureDelay,
	}
}

// Refusal is a failed authentication. The client gets Text, the log gets Cause.
type Refusal struct {
	Text  string
	Cause error
}

// Error returns the text for the client.
func (r *Refusal) Error() string { return r.Text }

// Unwrap returns the cause.
func (r *Refusal) Unwrap() error { return r.Cause }

// userPrincipal returns the principal of a user.
func userPrincipal(name string) string { return "User:" + name }
