package oauth

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"klamm/internal/testkit/fuzz"
)

// provider is a token provider with one key at a time.
type provider struct {
	t      *testing.T
	key    *ecdsa.PrivateKey
	id     string
	served atomic.Int64
}

func newProvider(t *testing.T) *provider {
	p := &provider{t: t}
	p.newKey("first")
	return p
}

func (p *provider) newKey(id string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		p.t.Fatal(err)
	}
	p.key, p.id = key, id
}

func (p *provider) keys() []byte {
	text, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{
		{Key: []byte("a shared secret of many bytes, which would let its holders sign"), KeyID: "shared", Algorithm: "HS256"},
		{Key: p.key.Public(), KeyID: p.id, Algorithm: "ES256", Use: "sig"},
	}})
	if err != nil {
		p.t.Fatal(err)
	}
	return text
}

func (p *provider) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	p.served.Add(1)
	_, _ = w.Write(p.keys())
}

func (p *provider) token(claims map[string]any) string {
	return signed(p.t, jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: p.key, KeyID: p.id}}, claims)
}

func signed(t *testing.T, key jose.SigningKey, claims map[string]any) string {
	t.Helper()
	signer, err := jose.NewSigner(key, nil)
	if err != nil {
		t.Fatal(err)
	}
	text, err := jwt.Signed(signer).Claims(claims).Serialize()
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// good returns the claims of a valid token, with changes; nil removes a claim.
func good(changes map[string]any) map[string]any {
	now := time.Now()
	claims := map[string]any{"sub": "alice", "iss": "https://issuer", "aud": []string{"kafka", "other"}, "scope": "read write",
		"iat": now.Unix(), "exp": now.Add(time.Hour).Unix()}
	for name, v := range changes {
		if claims[name] = v; v == nil {
			delete(claims, name)
		}
	}
	return claims
}

func options(url string) Options {
	return Options{Log: slog.New(slog.DiscardHandler), JWKS: url, Refresh: time.Hour, RetryBackoff: time.Millisecond, RetryBackoffMax: time.Millisecond,
		ClockSkew: 30 * time.Second, Audiences: []string{"kafka"}, Issuer: "https://issuer", ScopeClaim: "scope", SubClaim: "sub"}
}

func TestOnlyTokensOfTheProviderAreValid(t *testing.T) {
	p := newProvider(t)
	srv := httptest.NewServer(p)
	defer srv.Close()
	v := New(options(srv.URL))
	got, err := v.Validate(t.Context(), p.token(good(nil)))
	if err != nil || got.Subject != "alice" || len(got.Scopes) != 2 || time.Until(got.Expires) < 59*time.Minute {
		t.Fatalf("a good token gives %+v, %v", got, err)
	}
	past := func(d time.Duration) int64 { return time.Now().Add(-d).Unix() }
	stranger := newProvider(t)
	for fact, token := range map[string]string{
		"expired":                          p.token(good(map[string]any{"exp": past(time.Minute)})),
		"not yet valid":                    p.token(good(map[string]any{"nbf": past(-time.Minute)})),
		"issued after its end":             p.token(good(map[string]any{"iat": past(-2 * time.Hour)})),
		"of another issuer":                p.token(good(map[string]any{"iss": "https://other"})),
		"without an issuer":                p.token(good(map[string]any{"iss": nil})),
		"for another audience":             p.token(good(map[string]any{"aud": "web"})),
		"without an audience":              p.token(good(map[string]any{"aud": nil})),
		"without an end":                   p.token(good(map[string]any{"exp": nil})),
		"without a time of issue":          p.token(good(map[string]any{"iat": nil})),
		"without a subject":                p.token(good(map[string]any{"sub": nil})),
		"with a number as subject":         p.token(good(map[string]any{"sub": 7})),
		"signed by a stranger":             stranger.token(good(nil)),
		"signed with a shared secret":      signed(t, jose.SigningKey{Algorithm: jose.HS256, Key: jose.JSONWebKey{Key: []byte("a shared secret of many bytes, which would let its holders sign"), KeyID: "shared"}}, good(nil)),
		"signed with the public key":       signed(t, jose.SigningKey{Algorithm: jose.HS256, Key: jose.JSONWebKey{Key: p.keys(), KeyID: "first"}}, good(nil)),
		"unsigned":                         "eyJhbGciOiJub25lIn0." + strings.Split(p.token(good(nil)), ".")[1] + ".",
		"changed":                          changed(p.token(good(nil)), p.token(good(map[string]any{"sub": "admin"}))),
		"empty":                            "",
		"longer than any real token":       strings.Repeat("a", tokenBytesMax+1),
		"signed with an unknown key's id ": strings.Repeat("e30.", 2) + "x",
	} {
		if got, err := v.Validate(t.Context(), token); err == nil {
			t.Errorf("a token %s is valid for %q", fact, got.Subject)
		}
	}
	if _, err := v.Validate(t.Context(), p.token(good(map[string]any{"iat": past(time.Hour), "exp": past(20 * time.Second)}))); err != nil {
		t.Errorf("the difference of clocks is not allowed for: %v", err)
	}
	if _, err := v.Validate(t.Context(), p.token(good(map[string]any{"iat": past(-2 * time.Minute)}))+"=="); err != nil {
		t.Errorf("a padded token from a provider whose clock is ahead: %v", err)
	}
}

func TestAnUnexpectedClaimIsNamedWithItsSetting(t *testing.T) {
	p := newProvider(t)
	srv := httptest.NewServer(p)
	defer srv.Close()
	v := New(options(srv.URL))
	for claim, word := range map[string]string{"aud": "audience", "iss": "issuer"} {
		_, err := v.Validate(t.Context(), p.token(good(map[string]any{claim: "other"})))
		if want := word + ` "other", but sasl.oauthbearer.expected.` + word; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("another %s gives %v", word, err)
		}
	}
}

// changed puts the claims of one token under the signature of another.
func changed(token, claims string) string {
	parts := strings.Split(token, ".")
	return parts[0] + "." + strings.Split(claims, ".")[1] + "." + parts[2]
}

func TestAnUnknownKeyIsAskedForOnceInAWhile(t *testing.T) {
	p := newProvider(t)
	srv := httptest.NewServer(p)
	defer srv.Close()
	v := New(options(srv.URL))
	if _, err := v.Validate(t.Context(), p.token(good(nil))); err != nil {
		t.Fatal(err)
	}
	p.newKey("second")
	v.keys.mu.read = time.Now().Add(-unknownKeyPause)
	if _, err := v.Validate(t.Context(), p.token(good(nil))); err != nil {
		t.Errorf("a token with a new key: %v", err)
	}
	for range 100 {
		stranger := newProvider(t)
		stranger.id = "unknown"
		_, _ = v.Validate(t.Context(), stranger.token(good(nil)))
	}
	if n := p.served.Load(); n != 2 {
		t.Errorf("the provider was asked %d times for its keys, want 2", n)
	}
}

func TestKeysComeFromFilesAndNotFromRedirects(t *testing.T) {
	p := newProvider(t)
	file := filepath.Join(t.TempDir(), "keys.json")
	if err := os.WriteFile(file, p.keys(), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := New(options("file://"+file)).Validate(t.Context(), p.token(good(nil))); err != nil {
		t.Errorf("keys from a file: %v", err)
	}
	srv := httptest.NewServer(p)
	defer srv.Close()
	redirect := httptest.NewServer(http.RedirectHandler(srv.URL, http.StatusFound))
	defer redirect.Close()
	if _, err := New(options(redirect.URL)).Validate(t.Context(), p.token(good(nil))); err == nil || p.served.Load() > 0 {
		t.Errorf("a redirect was followed: %v", err)
	}
}

func FuzzToken(f *testing.F) {
	// Unlike ECDSA, these signatures do not change between runs.
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	keys, errKeys := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: "first", Use: "sig"}}})
	file := filepath.Join(f.TempDir(), "keys.json")
	if err := errors.Join(errKeys, os.WriteFile(file, keys, 0o600)); err != nil {
		f.Fatal(err)
	}
	v := New(options("file://" + file))
	go v.Run(f.Context())
	encode := base64.RawURLEncoding.EncodeToString
	sign := func(header, claims string) string {
		text := encode([]byte(header)) + "." + encode([]byte(claims))
		return text + "." + encode(ed25519.Sign(key, []byte(text)))
	}
	const header = `{"alg":"EdDSA","kid":"first"}`
	const claims = `{"sub":"alice","iss":"https://issuer","aud":["kafka"],"scope":["read","write"],"iat":1,"nbf":1,"exp":99999999999}`
	if _, err := v.Validate(f.Context(), sign(header, claims)); err != nil {
		f.Fatal(err)
	}
	f.Add(header, claims)
	f.Add(`{"alg":"none","crit":["b64"],"b64":false,"x5c":["MAA="],"jwk":{"kty":"OKP","crv":"Ed25519","x":"AA"}}`, `{"scope":"a b"}`)
	f.Add("eyJhbGciOiJub25lIn0.e30.", "")
	f.Add("eyJhbGciOiJFUzI1NiIsImtpZCI6ImZpcnN0In0.eyJzdWIiOiJhIn0.AAAA", "")
	f.Fuzz(func(t *testing.T, header, claims string) {
		fuzz.LimitAllocations(t, fuzz.Small, len(header)+len(claims))
		if got, err := v.Validate(t.Context(), header); err == nil {
			t.Errorf("a token without the provider's signature is valid for %q", got.Subject)
		}
		if got, err := v.Validate(t.Context(), sign(header, claims)); err == nil && (got.Subject == "" || got.Expires.Before(time.Now().Add(-time.Minute))) {
			t.Errorf("the token is valid as %+v", got)
		}
	})
}

func FuzzKeySet(f *testing.F) {
	f.Add([]byte(`{"keys":[{"kty":"EC","crv":"P-256","x":"AA","y":"AA"},{"kty":"RSA","n":"AQAB","e":"AQAB"},{"kty":"oct","k":"AA"}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		fuzz.LimitAllocations(t, fuzz.Small, len(text))
		keys, _ := parseKeys(text)
		for _, k := range keys {
			switch k.public.(type) {
			case *rsa.PublicKey, *ecdsa.PublicKey, ed25519.PublicKey:
			default:
				if k.isUsable() {
					t.Errorf("a key is not public: %T", k.public)
				}
			}
		}
	})
}
