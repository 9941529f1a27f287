package sasl

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"klamm/internal/protocol/wire"
)

// BearerToken is the content of a valid OAUTHBEARER token.
type BearerToken struct {
	Subject string
	Expires time.Time
}

// oauthExchange is OAUTHBEARER (RFC 7628): one message with the token. If the token is invalid, the server returns an
// error message, and refuses the login after the client has confirmed it.
type oauthExchange struct {
	validate func(token string) (BearerToken, error)
	refusal  error // set after a token that is not valid
}

const invalidToken = `{"status":"invalid_token"}`

// Step implements wire.Exchange.
func (e *oauthExchange) Step(message []byte) ([]byte, *wire.Identity, error) {
	if e.refusal != nil {
		return nil, nil, e.refusal
	}
	authzid, token, err := parseBearer(string(message))
	if err != nil {
		return nil, nil, &Refusal{"Authentication failed: malformed OAUTHBEARER message", err}
	}
	valid, err := e.validate(token)
	if err == nil && authzid != "" && authzid != valid.Subject {
		return nil, nil, &Refusal{"Authentication failed: Client requested an authorization id that is different from the token's principal name",
			fmt.Errorf("the token of %q was used to be %q", valid.Subject, authzid)}
	}
	if err != nil {
		e.refusal = &Refusal{"Authentication failed: the token is not valid: " + invalidToken, err}
		return []byte(invalidToken), nil, nil
	}
	return []byte{}, &wire.Identity{Principal: userPrincipal(valid.Subject), Expires: valid.Expires}, nil
}

// parseBearer parses a client's first message: "n,a=NAME," and then pairs, each ended by a byte 1, and one more such
// byte.
func parseBearer(message string) (authzid, token string, err error) {
	header, rest, ok := strings.Cut(message, "\x01")
	fields := strings.Split(header, ",")
	if !ok || len(fields) != 3 || fields[0] != "n" && fields[0] != "y" || fields[2] != "" || !strings.HasSuffix(rest, "\x01\x01") {
		return "", "", errors.New("the message does not have the form of RFC 7628")
	}
	if fields[1] != "" {
		if authzid, ok = strings.CutPrefix(fields[1], "a="); !ok {
			return "", "", errors.New("the authorization id does not begin with a=")
		}
		authzid = strings.NewReplacer("=2C", ",", "=3D", "=").Replace(authzid)
	}
	for _, pair := range strings.Split(strings.TrimSuffix(rest, "\x01\x01"), "\x01") {
		name, value, _ := strings.Cut(pair, "=")
		if name != "auth" {
			continue // extensions (KIP-342): nothing here uses them
		}
		scheme, credentials, _ := strings.Cut(value, " ")
		if token != "" || !strings.EqualFold(scheme, "Bearer") || credentials == "" {
			return "", "", errors.New("the message needs exactly one bearer token")
		}
		token = strings.TrimSpace(credentials)
	}
	if token == "" {
		return "", "", errors.New("the message has no token")
	}
	return authzid, token, nil
}
