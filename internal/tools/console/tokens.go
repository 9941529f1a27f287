package console

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/oauth2"
)

// The values of Provider.Token.
const (
	accessToken = "access"
	idToken     = "id"
)

// errSignInAgain reports that a token has expired and cannot be replaced.
var errSignInAgain = errors.New("the token has expired")

// expiryMargin is the time that a token must have left for a login at a broker.
const expiryMargin = 10 * time.Second

// tokens has the tokens of one person for logins at brokers.
type tokens struct {
	kind string // accessToken or idToken
	// refresh asks the provider for new tokens.
	refresh func(refreshToken string) (*oauth2.Token, error)

	mu           sync.Mutex
	token        string
	expires      time.Time // zero if it is not known
	refreshToken string    // "" if there is none
}

// take keeps an answer of the provider. Some providers send no new ID token with a new access token.
func (t *tokens) take(answer *oauth2.Token) {
	if t.refreshToken = answer.RefreshToken; t.kind == accessToken {
		t.token = answer.AccessToken
	} else if id, _ := answer.Extra("id_token").(string); id != "" {
		t.token = id
	}
	if t.expires = expiryOf(t.token); t.expires.IsZero() {
		t.expires = answer.Expiry
	}
}

func (t *tokens) usable() bool { return t.expires.IsZero() || time.Until(t.expires) > expiryMargin }

// get returns a token that has not expired. It returns errSignInAgain if the provider gives none.
func (t *tokens) get(context.Context) (string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.usable() && t.refreshToken != "" {
		answer, err := t.refresh(t.refreshToken)
		if refused, ok := errors.AsType[*oauth2.RetrieveError](err); ok && isRefusal(refused.Response.StatusCode) {
			return "", fmt.Errorf("%w, and the identity provider does not renew it: %w", errSignInAgain, err)
		} else if err != nil {
			return "", err // the provider may return
		}
		t.take(answer)
	}
	if !t.expires.IsZero() && time.Until(t.expires) <= 0 {
		return "", fmt.Errorf("%w, and the identity provider has sent no new one; it may need offline_access in web.oidc.scopes", errSignInAgain)
	}
	return t.token, nil
}

func isRefusal(status int) bool {
	return status < http.StatusInternalServerError && status != http.StatusTooManyRequests
}

func isJWT(token string) bool { return strings.Count(token, ".") == 2 }

// claimsOf returns the claims of a JWT, or none. It does not verify the token, which the broker does.
func claimsOf(token string) (claims jwt.Claims) {
	if !isJWT(token) {
		return jwt.Claims{}
	}
	payload, err := base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil {
		return jwt.Claims{}
	}
	return claims
}

// expiryOf returns the end of a JWT, or the zero time.
func expiryOf(token string) time.Time {
	if end := claimsOf(token).Expiry; end != nil && *end != 0 {
		return end.Time()
	}
	return time.Time{}
}
