// Package oauth checks the tokens of clients that log in by OAUTHBEARER (Kafka: OAuthBearerValidatorCallbackHandler;
// KIP-255, KIP-768).
//
// A token is a JWT that a provider has signed. The provider's public keys come from a URL or a file (JWKS).
package oauth

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/background"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// Options describes the tokens that a listener accepts.
type Options struct {
	Log *slog.Logger
	// JWKS is the address of the provider's keys: https, http or file.
	JWKS                                   string
	TLS                                    *tls.Config // for the address of the keys; nil for the system's authorities
	Refresh, RetryBackoff, RetryBackoffMax time.Duration

	ClockSkew  time.Duration
	Audiences  []string // a token must name one of them; empty for no condition
	Issuer     string   // "" for no condition
	ScopeClaim string
	SubClaim   string
	// Failures records the background tasks that fail. It may be nil.
	Failures *background.Failures
	// Listener is the name of the listener in Failures.
	Listener string
}

// algorithms are the signatures that are accepted: those with a private key that only the provider has.
var algorithms = []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA}

// tokenBytesMax bounds the length of a token. Real ones have a few kilobytes.
const tokenBytesMax = 32 << 10

// Validator checks tokens. It is safe for concurrent use.
type Validator struct {
	o    Options
	keys *keySet
}

// New returns a validator that has no keys yet: Run reads them.
func New(o Options) *Validator { return &Validator{o: o, keys: newKeySet(&o)} }

// Run keeps the provider's keys up to date until ctx ends.
func (v *Validator) Run(ctx context.Context) { v.keys.run(ctx) }

// Token is the content of a valid token.
type Token struct {
	Subject string
	Scopes  []string
	Expires time.Time
}

// Validate checks the signature and the claims of a token.
func (v *Validator) Validate(ctx context.Context, text string) (Token, error) {
	if len(text) > tokenBytesMax {
		return Token{}, fmt.Errorf("the token has %d bytes, more than %d", len(text), tokenBytesMax)
	}
	text = strings.TrimRight(text, "=") // the padding of the signature
	if strings.Contains(text, "=") {
		return Token{}, errors.New("the token's header or claims have the padding of base64, which RFC 7515 forbids")
	}
	parsed, err := jwt.ParseSigned(text, algorithms)
	if err != nil {
		return Token{}, fmt.Errorf("parse the token: %w", err)
	}
	var claims jwt.Claims
	all := map[string]any{}
	if err := v.verify(ctx, parsed, &claims, &all); err != nil {
		return Token{}, err
	}
	return v.check(&claims, all, time.Now())
}

// verify decodes the claims if one of the provider's keys fits the signature.
func (v *Validator) verify(ctx context.Context, token *jwt.JSONWebToken, dest ...any) error {
	id := token.Headers[0].KeyID
	err := fmt.Errorf("the token is signed with the key %.200q, which was not among those last read from %s", id, v.o.JWKS)
	keys := v.keys.find(ctx, id)
	if len(keys) > 0 && !slices.ContainsFunc(keys, key.isUsable) {
		return fmt.Errorf("the token is signed with the key %q of %s, which is skipped because %w",
			id, v.o.JWKS, keys[0].skipped)
	}
	for _, k := range keys {
		if !k.isUsable() {
			continue
		}
		if err = token.Claims(k.public, dest...); err == nil {
			return nil
		}
	}
	return err
}

// check compares the claims with the listener's settings (Kafka: BrokerJwtValidator).
func (v *Validator) check(c *jwt.Claims, all map[string]any, now time.Time) (Token, error) {
	if c.Expiry == nil || c.IssuedAt == nil {
		return Token{}, errors.New("the token needs the claims exp and iat")
	}
	if *c.Expiry < *c.IssuedAt {
		return Token{}, errors.New("the token expires before it was issued")
	}
	// iat may be ahead, as in Kafka, because the provider's clock may be. Only nbf says when a token becomes valid.
	c.IssuedAt = nil
	expected := jwt.Expected{Issuer: v.o.Issuer, AnyAudience: v.o.Audiences, Time: now}
	switch err := c.ValidateWithLeeway(expected, v.o.ClockSkew); {
	case errors.Is(err, jwt.ErrInvalidAudience):
		return Token{}, fmt.Errorf("the token has the audience %.200q, but sasl.oauthbearer.expected.audience is %q",
			strings.Join(c.Audience, ","), strings.Join(v.o.Audiences, ","))
	case errors.Is(err, jwt.ErrInvalidIssuer):
		return Token{}, fmt.Errorf("the token has the issuer %.200q, but sasl.oauthbearer.expected.issuer is %q",
			c.Issuer, v.o.Issuer)
	case err != nil:
		return Token{}, err
	}
	t := Token{Scopes: scopes(all[v.o.ScopeClaim]), Expires: c.Expiry.Time()}
	t.Subject, _ = all[v.o.SubClaim].(string)
	if t.Subject = strings.TrimSpace(t.Subject); t.Subject == "" {
		return Token{}, fmt.Errorf("the token needs a name in the claim %s", v.o.SubClaim)
	}
	return t, nil
}

// scopes returns the scopes of a claim: a list, or a text with spaces.
func scopes(claim any) []string {
	switch claim := claim.(type) {
	case string:
		return strings.Fields(claim)
	case []any:
		var out []string
		for _, s := range claim {
			if s, ok := s.(string); ok && !slices.Contains(out, s) {
				out = append(out, s)
			}
		}
		return out
	}
	return nil
}
