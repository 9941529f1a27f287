package sasl

import (
	"klamm/internal/protocol/wire"
	"klamm/internal/security/kerberos"
)

// kerberosExchange is GSSAPI (RFC 4752).
type kerberosExchange struct{ *kerberos.Exchange }

// Step implements wire.Exchange.
func (e *kerberosExchange) Step(message []byte) ([]byte, *wire.Identity, error) {
	answer, user, err := e.Exchange.Step(message)
	if err != nil {
		return nil, nil, &Refusal{"Authentication failed: the Kerberos ticket was not accepted. The broker's log has the reason", err}
	}
	if user == "" {
		return answer, nil, nil
	}
	return answer, &wire.Identity{Principal: userPrincipal(user)}, nil
}
