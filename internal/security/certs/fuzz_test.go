package certs

import (
	"crypto/sha1"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"software.sslmate.com/src/go-pkcs12"

	"klamm/internal/config"
	"klamm/internal/testkit/fuzz"
)

// FuzzStores reads files with anything in them as key stores, trust stores and lists of revoked certificates.
func FuzzStores(f *testing.F) {
	ca := newAuthorityOf(f)
	f.Add([]byte(pemOf("CERTIFICATE", ca.cert.Raw)+pemOf("PRIVATE KEY", pkcs8Of(ca.key))), "changeit")
	f.Add([]byte{0xfe, 0xed, 0xfe, 0xed, 0, 0, 0, 2, 0, 0, 0, 1, 0, 0, 0, 2}, "changeit")
	f.Add([]byte("-----BEGIN X509 CRL-----\nMAA=\n-----END X509 CRL-----\n"), "")
	for _, stores := range ca.stores(ca.issue(pkix.Name{CommonName: "broker"})) {
		for _, path := range []string{stores.KeyStore.Location, stores.TrustStore.Location} {
			if data, err := os.ReadFile(path); err == nil && isJKS(data) {
				f.Add(data, "changeit")
			}
		}
	}
	// Without a password there is no checksum, which random changes would never pass.
	plain, err := pkcs12.Passwordless.Encode(ca.key, ca.cert, nil, "")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(plain, "")
	path := filepath.Join(f.TempDir(), "store")
	f.Fuzz(func(t *testing.T, data []byte, password string) {
		fuzz.LimitAllocations(t, fuzz.Small, len(data)+len(password))
		if err := os.WriteFile(path, withJKSChecksum(data, password), 0o600); err != nil {
			t.Fatal(err)
		}
		store := config.Store{Location: path, Password: password}
		_, _ = readKeys(&config.TLS{KeyStore: store, KeyPassword: password}, func(string) {})
		_, _ = Trusted(&config.TLS{TrustStore: store}, func(string) {})
		_, _ = readRevoked(path)
	})
}

// withJKSChecksum returns a JKS file with the correct checksum at its end, and other files unchanged.
func withJKSChecksum(data []byte, password string) []byte {
	if !isJKS(data) || len(data) < sha1.Size {
		return data
	}
	sum, content := sha1.New(), slices.Clip(data[:len(data)-sha1.Size])
	for _, b := range []byte(password) {
		sum.Write([]byte{0, b})
	}
	sum.Write([]byte("Mighty Aphrodite")) // a constant of the format
	sum.Write(content)
	return sum.Sum(content)
}

// FuzzPrincipal maps the subjects of certificates with any content to principals.
func FuzzPrincipal(f *testing.F) {
	f.Add(newAuthorityOf(f).cert.RawSubject, "x")
	mapper, err := ParseMapper(`RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L,RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1@$0/U,DEFAULT`)
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, subject []byte, rules string) {
		fuzz.LimitAllocations(t, fuzz.Small, len(subject)+len(rules))
		name, err := mapper.Principal(tls.ConnectionState{PeerCertificates: []*x509.Certificate{{RawSubject: subject}}})
		if err == nil && !strings.HasPrefix(name, "User:") {
			t.Errorf("the principal is %q", name)
		}
		_, _ = ParseMapper(rules)
	})
}
