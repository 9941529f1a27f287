package sasl

import (
	"errors"
	"slices"

	"klamm/internal/protocol/wire"
	"klamm/internal/security/scram"
)

// HTTP sends a password or a token as it is. These functions play the client's part of an exchange with it, so that the
// same users are accepted as on the listener.

// ErrNoMechanism means that a listener has no mechanism for a kind of login.
var ErrNoMechanism = errors.New("the listener has no mechanism for this kind of login")

// CheckPassword returns the identity of a user. It tries all mechanisms, because only one may have its password.
func CheckPassword(server *wire.SASL, user, password string) (*wire.Identity, error) {
	failed := ErrNoMechanism
	for _, mechanism := range server.Mechanisms {
		if _, isScram := scram.ByName(mechanism); !isScram && mechanism != Plain {
			continue
		}
		who, err := playBoth(server.Begin(mechanism), passwordSteps(mechanism, user, password))
		if err == nil {
			return who, nil
		}
		failed = err
	}
	return nil, failed
}

// CheckToken returns the identity in an OAUTHBEARER token.
func CheckToken(server *wire.SASL, token string) (*wire.Identity, error) {
	if !slices.Contains(server.Mechanisms, OAuthBearer) {
		return nil, ErrNoMechanism
	}
	// The server reports a refusal after a second message of any content.
	return playBoth(server.Begin(OAuthBearer), func([]byte) ([]byte, bool, error) { return bearerMessage(token), false, nil })
}

func playBoth(server wire.Exchange, client clientStep) (*wire.Identity, error) {
	for challenge := []byte(nil); ; {
		answer, _, err := client(challenge)
		if err != nil {
			return nil, err
		}
		var who *wire.Identity
		if challenge, who, err = server.Step(answer); who != nil || err != nil {
			return who, err
		}
	}
}
