package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"golang.org/x/text/encoding/unicode"
	"software.sslmate.com/src/go-pkcs12"

	"klamm/internal/config"
	"klamm/internal/testkit/testcluster"
)

// The tests in interop/config compare many more stores, from keytool and OpenSSL, with Kafka.
func TestStoresAsPeopleHaveThemServeBothSides(t *testing.T) {
	ca := newAuthority(t)
	key, cert := ca.issue(pkix.Name{CommonName: "broker"}, "b0")
	must := func(data []byte, err error) string {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return ca.write("store", data)
	}
	const inline = "PEM in the keys"
	for fact, c := range map[string]struct {
		form   string
		change func(*config.TLS)
		warns  string
	}{
		"PEM on one line": {inline, func(c *config.TLS) {
			c.Key, c.Trusted = strings.ReplaceAll(c.Key, "\n", " "), strings.ReplaceAll(c.Trusted, "\n", `\n`)
			c.Certificates = strings.ReplaceAll(c.Certificates+pemOf("CERTIFICATE", ca.cert.Raw), "\n", "")
		}, ""},
		"PEM with a mark": {inline, func(c *config.TLS) { c.Trusted, c.TrustStore.Location = "", must([]byte("\uFEFF"+c.Trusted), nil) }, ""},
		"PEM in UTF-16": {inline, func(c *config.TLS) {
			c.Trusted, c.TrustStore.Location = "", must(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes([]byte(c.Trusted)))
		}, ""},
		"a key in OpenSSL's older form": {inline, func(c *config.TLS) {
			der, _ := x509.MarshalECPrivateKey(key)
			c.Key = pemOf("EC PRIVATE KEY", der)
		}, ""},
		"an unusable authority": {inline, func(c *config.TLS) { c.Trusted += pemOf("CERTIFICATE", []byte{0x30, 0}) }, "certificate number 2 cannot be used"},
		"old protocols":         {inline, func(c *config.TLS) { c.Protocols = []string{"TLSv1.2", "TLSv1.1", "TLSv1"} }, "TLSv1.1, TLSv1 is not supported"},
		"old suites": {inline, func(c *config.TLS) {
			c.CipherSuites = []string{"TLS_DHE_DSS_WITH_AES_128_CBC_SHA", "TLS_AES_128_GCM_SHA256"}
		}, "TLS_DHE_DSS"},
		"JKS without a password": {"JKS", func(c *config.TLS) { c.TrustStore.Password = "" }, ""},
		"one PKCS12 for both": {"PKCS12", func(c *config.TLS) {
			c.KeyStore.Location = must(pkcs12.Modern.Encode(ca.key, ca.cert, nil, "changeit"))
			c.TrustStore, c.VerifyHost = c.KeyStore, false
		}, ""},
		"PKCS12 without a MAC": {"PKCS12", func(c *config.TLS) {
			c.TrustStore.Location = must(pkcs12.Passwordless.EncodeTrustStore([]*x509.Certificate{ca.cert}, ""))
		}, ""},
		"PKCS12 of Java 8": {"PKCS12", func(c *config.TLS) {
			c.KeyStore.Password = "größe"
			c.KeyStore.Location = must(pkcs12.LegacyRC2.Encode(key, cert, nil, c.KeyStore.Password))
		}, ""},
		"PKCS12 with PBMAC1": {"PKCS12", func(c *config.TLS) { c.KeyStore.Location = must(pkcs12.Modern2026.Encode(key, cert, nil, "changeit")) }, ""},
	} {
		cfg := ca.stores(key, cert)[c.form]
		c.change(cfg)
		var log strings.Builder
		s, err := Open("L", cfg, slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil {
			t.Errorf("%s: %v", fact, err)
			continue
		}
		if _, errServer, errClient := shake(t, s, s, "b0"); errServer != nil || errClient != nil {
			t.Errorf("%s: server %v, client %v", fact, errServer, errClient)
		}
		if !strings.Contains(log.String(), c.warns) || c.warns == "" && log.Len() > 0 {
			t.Errorf("%s: the log is %q", fact, &log)
		}
	}
}

func TestAStoreWithOpenLengthsIsRead(t *testing.T) {
	ca := newAuthority(t)
	cfg := ca.stores(ca.issue(pkix.Name{CommonName: "broker"}, "b0"))["PKCS12"]
	data, _ := os.ReadFile(cfg.KeyStore.Location)
	pfx, err := parseBER(data)
	if err != nil {
		t.Fatal(err)
	}
	open := func(tag byte, parts ...[]byte) (out []byte) {
		for _, p := range parts {
			out = append(out, p...)
		}
		return append(append([]byte{tag, 0x80}, out...), 0, 0)
	}
	var pieces [][]byte
	for _, b := range pfx.at(1, 1).bytes() {
		pieces = append(pieces, []byte{4, 1, b})
	}
	cfg.KeyStore.Location = ca.write("ber", open(tagSequence, pfx.at(0).raw, open(tagSequence, pfx.at(1, 0).raw, open(0xa0, open(0x24, pieces...))), pfx.at(2).raw))
	var keys []tls.Certificate
	if keys, err = readKeys(cfg, func(text string) { t.Error(text) }); err != nil || len(keys[0].Certificate) != 2 {
		t.Error(keys, err)
	}
}

func TestAKeyThatIsLeftOutIsNamed(t *testing.T) {
	ca, store := newAuthority(t), keystore.New()
	pair := testcluster.NewCA(t).Issue("broker").Pair
	der, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	entry := keystore.PrivateKeyEntry{PrivateKey: der, CertificateChain: []keystore.Certificate{{Type: "X509", Content: pair.Certificate[0]}}}
	var file bytes.Buffer
	err = errors.Join(err, store.SetPrivateKeyEntry("a", entry, []byte("secret")),
		store.SetPrivateKeyEntry("b", entry, []byte("another")), store.Store(&file, []byte("secret")))
	if err != nil {
		t.Fatal(err)
	}
	var warnings []string
	cfg := &config.TLS{KeyStore: config.Store{Location: ca.write("two.jks", file.Bytes()), Password: "secret"}}
	keys, err := readKeys(cfg, func(text string) { warnings = append(warnings, text) })
	if len(keys) != 1 || len(warnings) != 1 || !strings.Contains(warnings[0], "is not used: the private key: it is encrypted") {
		t.Errorf("%d keys, %v, and the warnings %q", len(keys), err, warnings)
	}
}

func TestDamagedPEMNamesTheLine(t *testing.T) {
	for text, want := range map[string]string{
		"x\n-----BEGIN CERTIFICATE-----\nMAA=\n":                       "line 2: the CERTIFICATE has no END line",
		"-----BEGIN CERTIFICATE-----\nM*A=\n-----END CERTIFICATE-----": "line 1: the CERTIFICATE is damaged",
	} {
		if _, err := parsePEM([]byte(text)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestPEMThatALibraryWouldMisreadIsNamed(t *testing.T) {
	ca := newAuthority(t)
	one := pemOf("CERTIFICATE", ca.cert.Raw)
	for text, plain := range map[string]bool{"# ours\n" + one + one: true, strings.ReplaceAll(one, "\n", "\r\n"): true, "\uFEFF" + one + one: false} {
		if err := CheckPlainPEM(ca.write("ca.pem", []byte(text))); (err == nil) != plain {
			t.Errorf("%q: %v", text, err)
		}
	}
}
