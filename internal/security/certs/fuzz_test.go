package certs

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/config"
	"klamm/internal/fuzz"
)

// FuzzStores reads files with anything in them as key stores, trust stores and lists of revoked certificates.
func FuzzStores(f *testing.F) {
	ca := newAuthorityOf(f)
	f.Add([]byte(pemOf("CERTIFICATE", ca.cert.Raw)+pemOf("PRIVATE KEY", pkcs8Of(ca.key))), "changeit")
	f.Add([]byte{0xfe, 0xed, 0xfe, 0xed, 0, 0, 0, 2, 0, 0, 0, 1, 0, 0, 0, 2}, "changeit")
	f.Add([]byte("-----BEGIN X509 CRL-----\nMAA=\n-----END X509 CRL-----\n"), "")
	path := filepath.Join(f.TempDir(), "store")
	f.Fuzz(func(t *testing.T, data []byte, password string) {
		fuzz.LimitAllocations(t, fuzz.Small, len(data)+len(password))
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		store := config.Store{Location: path, Password: password}
		_, _ = readKey(&config.TLS{KeyStore: store, KeyPassword: password})
		_, _ = readTrusted(&config.TLS{TrustStore: store})
		_, _ = readRevoked(path)
	})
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
