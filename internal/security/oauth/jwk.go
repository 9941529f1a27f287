package oauth

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"klamm/internal/base/textfile"
)

// This file reads a JWKS (RFC 7517). go-jose refuses a whole key for the spelling of a number or of an optional field,
// and real providers publish such keys. Kafka's library, jose4j, accepts them.

// key is an entry of a JWKS.
type key struct {
	id      string
	public  crypto.PublicKey // nil if the key is skipped
	skipped error            // the reason
}

func (k key) isUsable() bool { return k.skipped == nil }

// errNotForSignatures is the reason to skip a key that has no fault.
var errNotForSignatures = errors.New("it is not meant for signatures")

const (
	rsaBitsMin      = 1024 // Go verifies with no smaller key
	rsaBitsMinKafka = 2048 // RFC 7518, section 3.3
)

// parseKeys returns all entries of a JWKS, also those that cannot be used.
func parseKeys(text []byte) ([]key, error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := textfile.JSON("", strings.TrimPrefix(string(text), textfile.BOM), &set); err != nil {
		return nil, fmt.Errorf("parse the key set: %w", err)
	}
	keys := make([]key, len(set.Keys))
	for i, raw := range set.Keys {
		var fields jwk
		if err := json.Unmarshal(raw, &fields); err != nil {
			keys[i].skipped = errors.New("it is not a JSON object")
			continue
		}
		keys[i].id = fields.text("kid")
		if public, err := fields.signingKey(); err != nil {
			keys[i].skipped = err
		} else {
			keys[i].public = public
		}
	}
	return keys, nil
}

// jwk has the fields of one key.
type jwk map[string]any

// text returns a field, or "" if it is absent or has another type.
func (j jwk) text(field string) string {
	s, _ := j[field].(string)
	return s
}

// signingKey returns the public key. Like Kafka, it ignores the field alg: the type of the key limits the algorithms.
func (j jwk) signingKey() (public crypto.PublicKey, err error) {
	ops, _ := j["key_ops"].([]any)
	if j.text("use") == "enc" || len(ops) > 0 && !slices.Contains(ops, "verify") && !slices.Contains(ops, "sign") {
		return nil, errNotForSignatures
	}
	switch kind := j.text("kty"); kind {
	case "RSA":
		public, err = j.rsaKey()
	case "EC":
		public, err = j.ecdsaKey()
	case "OKP":
		public, err = j.ed25519Key()
	case "oct":
		err = errors.New("it is a shared secret, with which everybody who reads the key set could sign tokens")
	default:
		err = fmt.Errorf("its type %.20q is not RSA, EC or OKP", kind)
	}
	if err == nil && j.contradicts(public) {
		err = errors.New("its certificate in x5c is for another key")
	}
	return public, err
}

func (j jwk) rsaKey() (*rsa.PublicKey, error) {
	n, errN := j.number("n")
	e, errE := j.number("e")
	switch {
	case errN != nil || errE != nil:
		return nil, cmp.Or(errN, errE)
	case n.BitLen() < rsaBitsMin:
		return nil, fmt.Errorf("it has only %d bits", n.BitLen())
	case e.BitLen() < 2 || e.BitLen() > 31 || e.Bit(0) == 0:
		return nil, errors.New("its exponent e is not an odd number from 3 to 2^31-1")
	}
	return &rsa.PublicKey{N: n, E: int(e.Int64())}, nil
}

func (j jwk) ecdsaKey() (*ecdsa.PublicKey, error) {
	curves := map[string]elliptic.Curve{"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521()}
	curve := curves[j.text("crv")]
	if curve == nil {
		return nil, fmt.Errorf("its curve %.20q is not P-256, P-384 or P-521", j.text("crv"))
	}
	size := (curve.Params().BitSize + 7) / 8
	point := []byte{4} // the mark of the uncompressed form
	for _, field := range []string{"x", "y"} {
		coordinate, err := j.number(field) // providers drop leading zeros, or add one for the sign
		if err != nil {
			return nil, err
		}
		if coordinate.BitLen() > 8*size {
			return nil, fmt.Errorf("its field %s is too long for the curve", field)
		}
		point = append(point, coordinate.FillBytes(make([]byte, size))...)
	}
	public, err := ecdsa.ParseUncompressedPublicKey(curve, point)
	if err != nil {
		return nil, errors.New("its point is not on the curve")
	}
	return public, nil
}

func (j jwk) ed25519Key() (ed25519.PublicKey, error) {
	if curve := j.text("crv"); curve != "Ed25519" {
		return nil, fmt.Errorf("its curve %.20q is not Ed25519", curve)
	}
	x, ok := decodeBase64(j.text("x"))
	if !ok || len(x) != ed25519.PublicKeySize {
		return nil, fmt.Errorf("its field x does not have %d bytes in base64", ed25519.PublicKeySize)
	}
	return x, nil
}

// contradicts reports whether the key's certificate has another key. The certificate is not needed, so one that cannot
// be read does not count.
func (j jwk) contradicts(public crypto.PublicKey) bool {
	chain, _ := j["x5c"].([]any)
	if len(chain) == 0 {
		return false
	}
	text, _ := chain[0].(string)
	der, _ := decodeBase64(text)
	c, err := x509.ParseCertificate(der)
	if err != nil {
		return false
	}
	certified, ok := c.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
	return ok && !certified.Equal(public)
}

func (j jwk) number(field string) (*big.Int, error) {
	b, ok := decodeBase64(j.text(field))
	if !ok {
		return nil, fmt.Errorf("its field %s is missing, or is not base64", field)
	}
	return new(big.Int).SetBytes(b), nil
}

var toURLAlphabet = strings.NewReplacer("+", "-", "/", "_", " ", "", "\t", "", "\r", "", "\n", "")

// decodeBase64 accepts both alphabets, padding and white space. It reports false for other text, and for none.
func decodeBase64(text string) ([]byte, bool) {
	b, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(toURLAlphabet.Replace(text), "="))
	return b, err == nil && len(b) > 0
}
