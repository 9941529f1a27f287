package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/oauth2"
)

// Provider is an identity provider where people sign in (OpenID Connect, authorization code flow with PKCE). The
// console logs in to the broker with their tokens by OAUTHBEARER, so their permissions are those of every other client.
type Provider struct {
	Issuer, ClientID, ClientSecret string
	// RedirectURL is the address of providerReturn as browsers see it. If it is empty, it follows from the site.
	RedirectURL string
	// Scopes are requested besides openid.
	Scopes []string
	// Parameters are added to the authorization request. Each is name=value.
	Parameters []string
	// Token is the token for the login at the broker: "access", "id", or anything else for the first that it accepts.
	Token string
	// UserClaim is the claim with the name of the user.
	UserClaim string
	// Audiences are those of which the broker wants one in a token. It does not tell a client why it refuses one.
	Audiences []string
}

const (
	providerStart  = "/login/provider"
	providerReturn = "/login/return"
	// attemptCookie has the secrets of one attempt to sign in. The provider sends the browser back from another site, so
	// the cookie cannot be SameSite=Strict.
	attemptCookie = "klamm_sign_in"
	attemptLife   = 10 * time.Minute
)

// signIn is the sign-in by a provider.
type signIn struct {
	*Provider
	site      site
	transport http.RoundTripper
	found     atomic.Pointer[oidc.Provider] // nil until the provider has answered
}

// attempt has the secrets of one attempt to sign in. state proves that the answer belongs to this browser. nonce proves
// that the ID token belongs to this attempt. verifier proves that the code was requested here (RFC 7636).
type attempt struct{ state, nonce, verifier, to string }

func newAttempt(to string) attempt {
	return attempt{rand.Text(), rand.Text(), oauth2.GenerateVerifier(), safeTarget(to)}
}

func (a attempt) encode() string {
	return url.Values{"s": {a.state}, "n": {a.nonce}, "v": {a.verifier}, "t": {a.to}}.Encode()
}

func decodeAttempt(text string) attempt {
	v, _ := url.ParseQuery(text) // a missing value does not match
	return attempt{v.Get("s"), v.Get("n"), v.Get("v"), safeTarget(v.Get("t"))}
}

// host returns the provider's host, by which people know it.
func (s *signIn) host() string {
	if at, err := url.Parse(s.Issuer); err == nil && at.Host != "" {
		return at.Host
	}
	return s.Issuer
}

// providerTimeout limits one request to the provider.
const providerTimeout = 10 * time.Second

// context returns a context with the client for the provider.
func (s *signIn) context(ctx context.Context) context.Context {
	return oidc.ClientContext(ctx, &http.Client{Transport: s.transport, Timeout: providerTimeout})
}

// find reads the provider's addresses at first use. So the broker starts without the provider.
func (s *signIn) find(r *http.Request) (*oidc.Provider, *oauth2.Config, error) {
	provider := s.found.Load()
	if provider == nil { // several people may ask at the same time: none waits for another's request
		var err error
		// The provider keeps the context for later requests, so it must not end with this one.
		if provider, err = oidc.NewProvider(s.context(context.WithoutCancel(r.Context())), s.Issuer); err != nil {
			return nil, nil, err
		}
		s.found.Store(provider)
	}
	scopes := []string{oidc.ScopeOpenID}
	for _, scope := range strings.Fields(strings.Join(s.Scopes, " ")) { // providers write them with spaces
		if !slices.Contains(scopes, scope) {
			scopes = append(scopes, scope)
		}
	}
	return provider, &oauth2.Config{ClientID: s.ClientID, ClientSecret: s.ClientSecret, Endpoint: provider.Endpoint(), Scopes: scopes,
		RedirectURL: cmp.Or(s.RedirectURL, s.site.originOf(r)+s.site.path+providerReturn)}, nil
}

// toProvider sends the browser to the provider.
func (s *Server) toProvider(w http.ResponseWriter, r *http.Request) {
	_, config, err := s.provider.find(r)
	if err != nil {
		s.o.Log.Warn("cannot sign people in, because the identity provider does not answer", "issuer", s.provider.Issuer, "err", err)
		s.loginPage(w, r, http.StatusBadGateway, r.FormValue("to"), "The identity provider does not answer. The broker's log has the reason.")
		return
	}
	a := newAttempt(r.FormValue("to"))
	c := s.site.cookie(r, attemptCookie, "/login/")
	c.Value, c.SameSite, c.MaxAge = url.QueryEscape(a.encode()), http.SameSiteLaxMode, int(attemptLife/time.Second)
	http.SetCookie(w, c)
	var options []oauth2.AuthCodeOption
	for _, p := range s.provider.Parameters {
		name, value, _ := strings.Cut(p, "=")
		options = append(options, oauth2.SetAuthURLParam(name, value))
	}
	options = append(options, oidc.Nonce(a.nonce), oauth2.S256ChallengeOption(a.verifier))
	http.Redirect(w, r, config.AuthCodeURL(a.state, options...), http.StatusSeeOther)
}

// fromProvider signs in a person whom the provider sends back.
func (s *Server) fromProvider(w http.ResponseWriter, r *http.Request) {
	var a attempt
	if c, err := r.Cookie(attemptCookie); err == nil {
		text, _ := url.QueryUnescape(c.Value) // a missing value does not match
		a = decodeAttempt(text)
	}
	s.site.forget(w, attemptCookie, "/login/")
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	se, err := s.signInWith(ctx, r, a)
	if err == nil {
		err = s.enter(w, r, se)
	}
	if err != nil {
		s.o.Log.Info("refused a login to the console", "issuer", s.provider.Issuer, "client", r.RemoteAddr, "err", err)
		text := "The sign-in did not work. Try again; the broker's log has the reason."
		if refused, ok := errors.AsType[*refusedTokens](err); ok {
			text = refused.text
		}
		s.loginPage(w, r, http.StatusForbidden, a.to, text)
		return
	}
	// The browser does not send the new cookie with a redirect that began at another site. It does so with a request of
	// this page.
	w.Header().Set("Refresh", "0; url="+s.site.path+a.to)
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = fmt.Fprint(w, "<!doctype html><title>klamm</title><p>You are signed in.") // the browser has disconnected
}

func (s *Server) signInWith(ctx context.Context, r *http.Request, a attempt) (*session, error) {
	state := r.FormValue("state")
	if a.state == "" || subtle.ConstantTimeCompare([]byte(state), []byte(a.state)) != 1 {
		return nil, errors.New("the answer belongs to another attempt, or came after ten minutes")
	}
	if reason := r.FormValue("error"); reason != "" {
		return nil, fmt.Errorf("the identity provider refused: %s %s", reason, r.FormValue("error_description"))
	}
	provider, config, err := s.provider.find(r)
	if err != nil {
		return nil, err
	}
	token, err := config.Exchange(s.provider.context(ctx), r.FormValue("code"), oauth2.VerifierOption(a.verifier))
	if err != nil {
		return nil, err
	}
	raw, _ := token.Extra("id_token").(string)
	id, err := provider.Verifier(&oidc.Config{ClientID: s.provider.ClientID}).Verify(s.provider.context(ctx), raw)
	if err != nil {
		return nil, err
	}
	if subtle.ConstantTimeCompare([]byte(id.Nonce), []byte(a.nonce)) != 1 {
		return nil, errors.New("the ID token belongs to another attempt")
	}
	claims := map[string]any{}
	if err := id.Claims(&claims); err != nil {
		return nil, err
	}
	user, _ := claims[s.provider.UserClaim].(string)
	if user == "" {
		user = id.Subject
	}
	later := s.provider.context(context.WithoutCancel(ctx)) // for as long as the session lasts
	refresh := func(refreshToken string) (*oauth2.Token, error) {
		return config.TokenSource(later, &oauth2.Token{RefreshToken: refreshToken}).Token()
	}
	var refusals []error
	var reasons []string
	kinds := s.provider.kindsFor(token)
	for _, kind := range kinds {
		source := &tokens{kind: kind, refresh: refresh}
		source.take(token)
		reason := s.provider.wrongAudience(kind, source.token)
		se, err := s.logIn(ctx, r, Login{User: user, Token: source.get})
		if err == nil {
			return se, nil
		}
		refusals = append(refusals, fmt.Errorf("with the %s token: %w", kind, err))
		if reason != "" && errors.Is(err, kerr.SaslAuthenticationFailed) {
			reasons = append(reasons, reason)
		}
	}
	err = fmt.Errorf("%w; see web.oidc.scopes and web.oidc.token", errors.Join(refusals...))
	if len(reasons) < len(kinds) {
		return nil, err
	}
	return nil, &refusedTokens{err, "The provider has signed you in, but its tokens are not meant for this cluster: " +
		strings.Join(reasons, ", and ") + ". An operator must have the provider add the cluster's audience, " +
		"or add one of these to sasl.oauthbearer.expected.audience."}
}

// refusedTokens is a refusal of the broker whose cause the console knows. Trying again does not help.
type refusedTokens struct {
	error
	text string // for the person, whom the provider has authenticated
}

// wrongAudience describes the audience of a token, or returns "" if the broker expects that.
func (s *signIn) wrongAudience(kind, token string) string {
	audience := claimsOf(token).Audience
	if !isJWT(token) || len(s.Audiences) == 0 || slices.ContainsFunc(s.Audiences, audience.Contains) {
		return ""
	}
	name := map[string]string{accessToken: "the access token", idToken: "the ID token"}[kind]
	if len(audience) == 0 {
		return name + " has no audience"
	}
	return fmt.Sprintf("%s has the audience %.200q", name, strings.Join(audience, ","))
}

// kindsFor returns the tokens to try at the broker. An access token may be meant for the provider's own services, even
// if it looks like a JWT. Entra ID and Okta issue such tokens unless a scope names another audience.
func (s *signIn) kindsFor(t *oauth2.Token) []string {
	switch {
	case s.Token == accessToken || s.Token == idToken:
		return []string{s.Token}
	case isJWT(t.AccessToken):
		return []string{accessToken, idToken}
	}
	return []string{idToken}
}
