package sasl

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/kerberos"
	"klamm/internal/security/scram"
)

// Versions that all brokers since 2.2 serve. SaslAuthenticate v1 returns the lifetime of the session.
const (
	handshakeVersion    = 1
	authenticateVersion = 1
)

// clientStep returns the client's answer to a message of the server, and whether it is the last one.
type clientStep = func(challenge []byte) (answer []byte, done bool, err error)

// Login returns the function by which wire's client logs in to other brokers with a password.
func Login(mechanism, user, password string) wire.LoginFunc {
	return login(mechanism, user, func(context.Context, string) clientStep { return passwordSteps(mechanism, user, password) })
}

// passwordSteps begins an exchange of SCRAM or PLAIN.
func passwordSteps(mechanism, user, password string) clientStep {
	if m, ok := scram.ByName(mechanism); ok {
		return m.NewClient(user, password).Step
	}
	return func([]byte) ([]byte, bool, error) { return plainToken(user, password), true, nil }
}

// bearerMessage returns the first message of OAUTHBEARER.
func bearerMessage(token string) []byte { return []byte("n,,\x01auth=Bearer " + token + "\x01\x01") }

// TokenLogin returns the same for OAUTHBEARER.
func TokenLogin(token func(context.Context) (string, error)) wire.LoginFunc {
	return login(OAuthBearer, "this broker", func(ctx context.Context, _ string) clientStep {
		isSent := false
		return func(challenge []byte) ([]byte, bool, error) {
			if isSent {
				if len(challenge) > 0 {
					return nil, false, fmt.Errorf("the other broker refuses the token: %s", challenge)
				}
				return nil, true, nil
			}
			ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
			defer cancel()
			text, err := token(ctx)
			isSent = true
			return bearerMessage(text), false, err
		}
	})
}

// TicketLogin returns the same for GSSAPI.
func TicketLogin(tickets *kerberos.Initiator) wire.LoginFunc {
	return login(GSSAPI, "this broker", func(ctx context.Context, addr string) clientStep {
		var begun *kerberos.Login
		return func(challenge []byte) (answer []byte, done bool, err error) {
			if begun == nil {
				begun, answer, err = tickets.Begin(ctx, addr)
				return answer, false, err
			}
			answer, err = begun.Finish(challenge)
			return answer, true, err
		}
	})
}

// tokenTimeout limits the wait for the provider of tokens.
const tokenTimeout = 10 * time.Second

func login(mechanism, user string, begin func(context.Context, string) clientStep) wire.LoginFunc {
	return func(ctx context.Context, addr string, roundTrip func(kmsg.Request) (kmsg.Response, error)) (time.Duration, error) {
		shake := kmsg.NewPtrSASLHandshakeRequest()
		shake.Version, shake.Mechanism = handshakeVersion, mechanism
		got, err := roundTrip(shake)
		if err != nil {
			return 0, err
		}
		if resp := got.(*kmsg.SASLHandshakeResponse); resp.ErrorCode != 0 {
			return 0, fmt.Errorf("mechanism %s: %v; the other broker offers %v", mechanism, cluster.ErrorCode(resp.ErrorCode), resp.SupportedMechanisms)
		}
		return exchange(mechanism, user, begin(ctx, addr), roundTrip)
	}
}

// exchange sends the client's messages. PLAIN has one; SCRAM ends when the server's signature is verified.
func exchange(mechanism, user string, step clientStep, roundTrip func(kmsg.Request) (kmsg.Response, error)) (time.Duration, error) {
	var challenge []byte
	var lifetime time.Duration
	for {
		token, done, err := step(challenge)
		if err != nil {
			return 0, fmt.Errorf("%s as %s: %w", mechanism, user, err)
		}
		if done && token == nil {
			return lifetime, nil
		}
		req := kmsg.NewPtrSASLAuthenticateRequest()
		req.Version, req.SASLAuthBytes = authenticateVersion, token
		got, err := roundTrip(req)
		if err != nil {
			return 0, err
		}
		resp := got.(*kmsg.SASLAuthenticateResponse)
		if resp.ErrorCode != 0 {
			text := ""
			if resp.ErrorMessage != nil {
				text = ": " + *resp.ErrorMessage
			}
			return 0, fmt.Errorf("%s as %s: %v%s", mechanism, user, cluster.ErrorCode(resp.ErrorCode), text)
		}
		challenge, lifetime = resp.SASLAuthBytes, time.Duration(resp.SessionLifetimeMillis)*time.Millisecond
		if done {
			return lifetime, nil
		}
	}
}
