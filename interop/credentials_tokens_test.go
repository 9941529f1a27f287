//go:build interop

package interop

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

// fields is a JSON object.
type fields map[string]any

// with returns a copy with changes; nil removes a field.
func (f fields) with(changes fields) fields {
	f = maps.Clone(f)
	maps.Copy(f, changes)
	maps.DeleteFunc(f, func(_ string, v any) bool { return v == nil })
	return f
}

func (f fields) json(t *testing.T) []byte { return orFatal(json.Marshal(f))(t) }

// orFatal returns a function that returns a value, or ends the test with the error.
func orFatal[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

var base64URL = base64.RawURLEncoding.EncodeToString

// signJWT completes the encoded header and claims of a token. It signs with RS256, ES256 or EdDSA.
func signJWT(t *testing.T, key crypto.Signer, text string) string {
	sum := sha256.Sum256([]byte(text))
	switch key := key.(type) {
	case *ecdsa.PrivateKey:
		r, s, err := ecdsa.Sign(rand.Reader, key, sum[:])
		if err != nil {
			t.Fatal(err)
		}
		return text + "." + base64URL(append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...))
	case ed25519.PrivateKey:
		return text + "." + base64URL(ed25519.Sign(key, []byte(text)))
	}
	return text + "." + base64URL(orFatal(key.Sign(rand.Reader, sum[:], crypto.SHA256))(t))
}

// signingKey is a key in one spelling.
type signingKey struct {
	private crypto.Signer
	jwk     fields
	want    verdict
}

func spellingsOfKeys(t *testing.T) map[string]signingKey {
	withRSA := func(bits int) (*rsa.PrivateKey, fields) {
		key := orFatal(rsa.GenerateKey(rand.Reader, bits))(t)
		return key, fields{"kty": "RSA", "n": base64URL(key.N.Bytes()), "e": "AQAB"}
	}
	key, usual := withRSA(2048)
	small, smallJWK := withRSA(1024)
	odd, oddJWK := withRSA(2056)
	certificate := func(key crypto.Signer) []byte {
		template := &x509.Certificate{SerialNumber: big.NewInt(1)}
		template.Subject.CommonName = "provider"
		return orFatal(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))(t)
	}
	der, std := certificate(key), base64.StdEncoding.EncodeToString
	var ec *ecdsa.PrivateKey
	var point []byte
	for point == nil || point[1] != 0 { // x begins with a zero byte
		ec = orFatal(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(t)
		point = orFatal(ec.PublicKey.Bytes())(t)
	}
	ecJWK := fields{"kty": "EC", "crv": "P-256", "x": base64URL(point[1:33]), "y": base64URL(point[33:])}
	ed := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	edJWK := fields{"kty": "OKP", "crv": "Ed25519", "x": std(ed.Public().(ed25519.PublicKey))}
	changed := func(want verdict, changes fields) signingKey { return signingKey{key, usual.with(changes), want} }
	n := key.N.Bytes()
	return map[string]signingKey{
		"usual":                    changed(both, nil),
		"padding":                  changed(both, fields{"n": base64.URLEncoding.EncodeToString(n)}),
		"the other alphabet":       changed(both, fields{"n": std(n)}),
		"a line break":             changed(both, fields{"n": std(n)[:64] + "\r\n " + std(n)[64:]}),
		"leading zeros":            changed(both, fields{"n": base64URL(append([]byte{0}, n...)), "e": "AAEAAQ=="}),
		"a thumbprint in hex":      changed(both, fields{"x5t": strings.Repeat("AB:", 19) + "AB", "x5t#S256": "none"}),
		"a wrong thumbprint":       changed(both, fields{"x5c": []string{std(der)}, "x5t": base64URL(make([]byte, 20))}),
		"a certificate with space": changed(both, fields{"x5c": []string{std(der)[:64] + " " + std(der)[64:]}}),
		"no certificates":          changed(both, fields{"x5c": []string{}, "x5u": "%"}),
		"an odd algorithm":         changed(both, fields{"alg": "RSA"}),
		"another algorithm":        changed(both, fields{"alg": "PS512"}),
		"further fields":           changed(both, fields{"key_ops": []string{"verify"}, "use": "sig", "nbf": 1, "k": 1}),
		"an odd size":              {odd, oddJWK, both},
		"EC":                       {ec, ecJWK, both},
		"EC with a short x":        {ec, ecJWK.with(fields{"x": base64URL(point[2:33])}), both},
		"EC with a sign byte":      {ec, ecJWK.with(fields{"y": base64URL(append([]byte{0}, point[33:]...))}), both},
		"Ed25519 with padding":     {ed, edJWK, both},

		"for encryption":          changed(neither, fields{"use": "enc"}),
		"only to encrypt":         changed(neither, fields{"key_ops": []string{"encrypt"}}),
		"another key's x5c":       changed(neither, fields{"x5c": []string{std(certificate(odd))}}),
		"only a certificate":      changed(neither, fields{"x5c": []string{std(der)}, "n": nil, "e": nil}),
		"a type in lower case":    changed(neither, fields{"kty": "rsa"}),
		"1024 bits":               {small, smallJWK, onlyKlamm},
		"another use":             changed(onlyKlamm, fields{"use": "jwt-svid"}),
		"a malformed certificate": changed(onlyKlamm, fields{"x5c": []string{"none"}}),
	}
}

func TestTokensAndTheirKeysWorkAsInKafka(t *testing.T) {
	keys := spellingsOfKeys(t)
	var set []fields
	for _, id := range slices.Sorted(maps.Keys(keys)) {
		set = append(set, keys[id].jwk.with(fields{"kid": id}))
	}
	file := filepath.Join(t.TempDir(), "keys.json")
	if err := os.WriteFile(file, fields{"keys": set}.json(t), 0o600); err != nil {
		t.Fatal(err)
	}
	const own, classes = "listener.name.sso.oauthbearer.", "org.apache.kafka.common.security.oauthbearer.OAuthBearer"
	w := startTwins(t, map[string]string{"SSO": "SASL_PLAINTEXT"},
		[]string{"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file://" + file},
		"sasl.enabled.mechanisms=OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=file://"+file,
		"sasl.oauthbearer.expected.audience=kafka", "sasl.oauthbearer.expected.issuer=https://sso.test",
		own+"sasl.jaas.config="+classes+"LoginModule required;",
		own+"sasl.server.callback.handler.class="+classes+"ValidatorCallbackHandler")
	compare := func(fact, token string, want verdict) {
		t.Helper()
		w.compare(fact, "SSO", want, kgo.SASL(oauth.Auth{Token: token}.AsMechanism()))
	}
	now := time.Now().Unix()
	header := fields{"alg": "RS256", "kid": "usual"}
	claims := fields{"sub": "alice", "iss": "https://sso.test", "aud": "kafka", "iat": now, "exp": now + 3600}
	sign := func(key crypto.Signer, header, claims fields) string {
		return signJWT(t, key, base64URL(header.json(t))+"."+base64URL(claims.json(t)))
	}
	for id, k := range keys {
		algorithm := map[any]string{"EC": "ES256", "OKP": "EdDSA", "RSA": "RS256", "rsa": "RS256"}[k.jwk["kty"]]
		compare("a token of the key with "+id, sign(k.private, fields{"alg": algorithm, "kid": id}, claims), k.want)
		if isLogged := w.klamm.Log.Contains(fmt.Sprintf("kid=%q", id)); k.want == neither && !isLogged {
			t.Errorf("klamm skips the key with %s in silence", id)
		}
	}
	key, null := keys["usual"].private, json.RawMessage("null")
	for fact, c := range map[string]struct {
		header, claims fields
		want           verdict
	}{
		"iat two minutes ahead":   {nil, fields{"iat": now + 120}, both},
		"fractions of seconds":    {nil, fields{"iat": float64(now) + 0.5, "exp": float64(now) + 3600.5}, both},
		"null in optional claims": {nil, fields{"nbf": null, "jti": null, "scope": null}, both},
		"several audiences":       {nil, fields{"aud": []string{"web", "kafka"}}, both},
		"an odd subject":          {nil, fields{"sub": " auth0|jörg, a=b/c "}, both},
		"claims in capitals":      {nil, fields{"AUD": 1, "Exp": "never"}, both},
		"another type":            {fields{"typ": "at+jwt", "x5t": "a"}, nil, both},
		"no key id":               {fields{"kid": nil}, nil, onlyKlamm},
		"a scope twice":           {nil, fields{"scope": []string{"a", "a"}}, onlyKlamm},
		"a malformed x5c":         {fields{"x5c": []string{"none"}}, nil, onlyKafka},
		"more than 32 KiB":        {nil, fields{"groups": strings.Repeat("g", 32<<10)}, onlyKafka},
		"exp before iat":          {nil, fields{"iat": now + 7200}, neither},
		"no iat":                  {nil, fields{"iat": nil}, neither},
		"exp as text":             {nil, fields{"exp": fmt.Sprint(now + 3600)}, neither},
		"nbf an hour ahead":       {nil, fields{"nbf": now + 3500}, neither},
		"a number as subject":     {nil, fields{"sub": 7}, neither},
		"a number as jti":         {nil, fields{"jti": 7}, neither},
		"another audience":        {nil, fields{"aud": "payroll"}, neither},
		"another issuer":          {nil, fields{"iss": "https://sso.test/"}, neither},
		"an unknown crit":         {fields{"crit": []string{"a"}, "a": 1}, nil, neither},
	} {
		compare("a token with "+fact, sign(key, header.with(c.header), claims.with(c.claims)), c.want)
	}
	compare("a token with a padded signature", sign(key, header, claims)+"==", both)
	padded := base64.URLEncoding.EncodeToString([]byte(`{"alg":"RS256","kid":"usual"}`)) // it ends with =
	compare("a token with a padded header", signJWT(t, key, padded+"."+base64URL(claims.json(t))), neither)
}
