package sasl

import (
	"errors"
	"fmt"
	"time"

	"klamm/internal/protocol/wire"
	"klamm/internal/security/scram"
)

// scramExchange is SCRAM, with a user's password or with a delegation token's secret.
type scramExchange struct {
	m      *scram.Mechanism
	o      *Options
	server *scram.Server
	token  Token // when the client authenticates with one

	withdrawn func() error // of a user's credential
}

func newScramExchange(m *scram.Mechanism, o *Options, pepper []byte) *scramExchange {
	e := &scramExchange{m: m, o: o}
	e.server = m.NewServer(func(user string, token bool) (scram.Credential, bool) {
		if !token {
			if o.Withdrawal != nil { // first, so that a deletion during the exchange counts
				e.withdrawn = o.Withdrawal(m, user)
			}
			return o.Users(m, user)
		}
		if o.Tokens == nil {
			return scram.Credential{}, false
		}
		t, ok := o.Tokens(m, user)
		e.token = t
		return t.Credential, ok
	}, pepper)
	return e
}

// Step implements wire.Exchange.
func (e *scramExchange) Step(token []byte) ([]byte, *wire.Identity, error) {
	answer, done, err := e.server.Step(token)
	user, byToken := e.server.User()
	switch {
	case err != nil:
		return nil, nil, &Refusal{"Authentication failed during authentication due to invalid credentials with SASL mechanism " + e.m.Name,
			e.causeOf(user, byToken, err)}
	case !done:
		return answer, nil, nil
	case byToken:
		if !e.token.Expires.After(time.Now()) {
			return nil, nil, &Refusal{"Authentication failed: the delegation token is expired", fmt.Errorf("token %q", user)}
		}
		return answer, &wire.Identity{Principal: e.token.Owner, Token: true, Expires: e.token.Expires, Withdrawn: e.token.Withdrawn}, nil
	}
	return answer, &wire.Identity{Principal: userPrincipal(user), Withdrawn: e.withdrawn}, nil
}

// causeOf returns the cause of a failed exchange.
func (e *scramExchange) causeOf(user string, byToken bool, err error) error {
	cause := &CredentialError{User: user, Mechanism: e.m.Name, Err: err,
		IsOther: byToken || !errors.Is(err, scram.ErrRefused)}
	if cause.IsOther {
		return cause
	}
	_, cause.Exists = e.o.Users(e.m, user)
	for _, other := range scram.Mechanisms() {
		if _, has := e.o.Users(other, user); has && !cause.Exists {
			cause.Exists, cause.Has = true, other.Name
		}
	}
	return cause
}
