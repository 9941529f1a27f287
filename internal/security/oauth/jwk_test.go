package oauth

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func keySetOf(t *testing.T, keys ...jwk) []byte {
	t.Helper()
	text, err := json.Marshal(map[string]any{"keys": keys})
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestAKeyIsReadWhateverItsSpelling(t *testing.T) {
	n := []byte(strings.Repeat("\xfb\xff", 128))
	want := &rsa.PublicKey{N: new(big.Int).SetBytes(n), E: 65537}
	std := base64.StdEncoding.EncodeToString
	for _, c := range []struct {
		changes jwk
		skipped string
	}{
		{jwk{"n": base64.URLEncoding.EncodeToString(n)}, ""},
		{jwk{"n": std(n)[:64] + "\r\n " + std(n)[64:]}, ""},
		{jwk{"n": std(append([]byte{0}, n...)), "e": "AAEAAQ=="}, ""},
		{jwk{"alg": "RSA", "use": nil, "kid": 7, "x5t": "AB:CD", "x5u": "%", "x5c": "none", "key_ops": "verify"}, ""},
		{jwk{"x5c": []string{"none"}, "d": "", "N": "AQAB"}, ""},
		{jwk{"use": "enc"}, "not meant for signatures"},
		{jwk{"key_ops": []string{"encrypt"}}, "not meant for signatures"},
		{jwk{"n": "a?"}, "field n is missing, or is not base64"},
		{jwk{"n": std(n[:64])}, "only 512 bits"},
		{jwk{"e": "AQAAAAE"}, "exponent"},
		{jwk{"kty": "oct"}, "shared secret"},
		{jwk{"kty": "OKP", "crv": "Ed448"}, `"Ed448" is not Ed25519`},
		{jwk{"kty": "EC", "crv": "P-256", "x": "AQ", "y": "AQ"}, "not on the curve"},
		{jwk{"kty": "EC", "crv": "P-256", "x": std(n), "y": "AQ"}, "too long"},
	} {
		fields := jwk{"kty": "RSA", "n": base64.RawURLEncoding.EncodeToString(n), "e": "AQAB"}
		maps.Copy(fields, c.changes)
		keys, err := parseKeys(keySetOf(t, fields))
		if err != nil {
			t.Fatal(err)
		}
		if k := keys[0]; c.skipped == "" && !want.Equal(k.public) || !strings.Contains(fmt.Sprint(k.skipped), c.skipped) {
			t.Errorf("%.200v is skipped because %v, want %q", c.changes, k.skipped, c.skipped)
		}
	}
}

func TestACoordinateMayHaveAnyNumberOfLeadingZeros(t *testing.T) {
	curve, encode := elliptic.P521().Params(), base64.RawURLEncoding.EncodeToString
	// The generator's x has 65 bytes without its leading zero.
	fields := jwk{"kty": "EC", "crv": "P-521", "x": encode(curve.Gx.Bytes()), "y": encode(curve.Gy.FillBytes(make([]byte, 67)))}
	if public, err := fields.signingKey(); err != nil || public.(*ecdsa.PublicKey).Curve != elliptic.P521() {
		t.Errorf("the key is %v, %v", public, err)
	}
}

func TestASkippedKeyIsLoggedOnceAndNamedForItsTokens(t *testing.T) {
	p := newProvider(t)
	weak := base64.RawURLEncoding.EncodeToString([]byte(strings.Repeat("\xff", 128)))
	file := filepath.Join(t.TempDir(), "keys.json")
	keys := keySetOf(t, jwk{"kid": p.id, "kty": "EC", "crv": "secp256k1"}, jwk{"kid": "old", "kty": "RSA", "n": weak, "e": "AQAB"})
	if err := os.WriteFile(file, keys, 0o600); err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	o := options("file://" + file)
	o.Log = slog.New(slog.NewTextHandler(&log, nil))
	v := New(o)
	_, err := v.Validate(t.Context(), p.token(good(nil)))
	if !strings.Contains(fmt.Sprint(err), `which is skipped because its curve "secp256k1"`) {
		t.Errorf("its token gets %v", err)
	}
	if err := v.keys.refresh(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`kid=first reason="its curve`, `kid=old reason="it has only 1024 bits"`} {
		if strings.Count(log.String(), want) != 1 {
			t.Errorf("want %s once in\n%s", want, &log)
		}
	}
}
