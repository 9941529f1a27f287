//go:build interop

package config

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"math/big"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"klamm/internal/config"
	"klamm/internal/security/certs"
)

func subjects(t *testing.T, r *rand.Rand) (out []question) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	types := []asn1.ObjectIdentifier{{2, 5, 4, 3}, {2, 5, 4, 5}, {2, 5, 4, 9}, {2, 5, 4, 11}, {1, 2, 840, 113549, 1, 9, 1}, {0, 9, 2342, 19200300, 100, 1, 25}}
	for range 300 {
		name := make(pkix.RDNSequence, 1+r.IntN(3))
		for i := range name {
			for range 1 + r.IntN(5)/4 {
				value := "a" + join(r, 4, "b", " ", "=", "#", ",", "+", `"`, `\`, "<", ";", "ö", "@", "/")
				name[i] = append(name[i], pkix.AttributeTypeAndValue{Type: types[r.IntN(len(types))], Value: join(r, 2, " ", "#") + value})
			}
		}
		raw, err := asn1.Marshal(name)
		if err != nil {
			t.Fatal(err)
		}
		template := &x509.Certificate{SerialNumber: big.NewInt(1), RawSubject: raw}
		der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		text, err := certs.Subject(template)
		out = append(out, question{kind: "subject", first: string(der), ours: []string{text}, err: err})
	}
	return out
}

// stores asks about the files of stores.sh, about PEM in settings, and about lists of protocols and suites.
func stores(t *testing.T) (out []question) {
	here, _ := os.Getwd()
	dir := t.TempDir()
	script := exec.Command("bash", filepath.Join(here, "stores.sh"))
	keytool := exec.Command("java", "-XX:TieredStopAtLevel=1", "--add-exports", "java.base/sun.security.tools.keytool=ALL-UNNAMED", filepath.Join(here, "Keytool.java"))
	script.Dir, keytool.Dir = dir, dir
	run(t, keytool, run(t, script, ""))
	ask := func(text string) *question {
		ours, err := describeTLS(text)
		out = append(out, question{kind: "tls", first: text, ours: ours, err: err})
		return &out[len(out)-1]
	}
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		use, _, _ := strings.Cut(f.Name(), "-")
		kind := strings.ToUpper(strings.Replace(filepath.Ext(f.Name())[1:], "p12", "PKCS12", 1))
		for _, prefix := range map[string][]string{"key": {"ssl.keystore"}, "trust": {"ssl.truststore"}, "both": {"ssl.keystore", "ssl.truststore"}}[use] {
			store := prefix + ".type=" + kind + "\n" + prefix + ".location=" + filepath.Join(dir, f.Name()) + "\n"
			password := prefix + ".password=changeit \n"
			switch {
			case strings.Contains(f.Name(), "encrypted"):
				ask(store + "ssl.key.password=wrong").wrong = true
				password = "ssl.key.password=changeit"
			case kind == "PEM":
				password = ""
			case strings.Contains(f.Name(), "umlaut"):
				password = prefix + `.password=gr\u00f6\u00dfe1`
			case strings.Contains(f.Name(), "own-password"):
				password += "ssl.key.password=different"
			case !strings.Contains(f.Name(), "no-mac"):
				ask(store + prefix + ".password=wrong").wrong = true
			}
			ask(store + password).needed = true
			if prefix == "ssl.truststore" && kind == "JKS" {
				ask(store).needed = true
			}
		}
	}
	read := func(name string) string {
		data, _ := os.ReadFile(filepath.Join(dir, name))
		return strings.TrimSpace(string(data))
	}
	for _, separator := range []string{" \\\n  ", `\n`, `\r\n`, "\\n\\\n", " ", `\t`, "\\\n"} {
		value := func(name string) string { return strings.ReplaceAll(read(name), "\n", separator) }
		trusted, chain := "trust-two.pem", "chain.pem"
		if !strings.Contains(separator, `\n`) { // of several certificates on one line, Kafka loses all but the last
			trusted, chain = "root.pem", "broker.pem"
		}
		ask("ssl.truststore.type=PEM\nssl.keystore.type=PEM\nssl.truststore.certificates=" + value(trusted) +
			"\nssl.keystore.key=" + value("broker.key") + "\nssl.keystore.certificate.chain=" + value(chain)).needed = true
	}
	for _, list := range []string{"TLSv1.2,TLSv1.1,TLSv1", "TLSv1.3", "TLSv1.3 , TLSv1.2", "SSLv3,TLSv1.2", ""} {
		ask("ssl.enabled.protocols=" + list).needed = true
	}
	ask("ssl.enabled.protocols=TLS1.2").wrong = true
	for _, list := range []string{
		"TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384, TLS_DHE_RSA_WITH_AES_256_GCM_SHA384", "TLS_AES_128_GCM_SHA256,TLS_EMPTY_RENEGOTIATION_INFO_SCSV",
		"TLS_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256,TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
	} {
		ask("ssl.cipher.suites=" + list).needed = true
	}
	ask("ssl.cipher.suites=ECDHE-RSA-AES256-GCM-SHA384").wrong = true
	return out
}

// lacking reports whether a fact is about a protocol or a suite that klamm does not have.
func lacking(fact string) bool {
	return slices.Contains([]string{"protocol SSLv3", "protocol TLSv1", "protocol TLSv1.1"}, fact) || strings.Contains(fact, "_DHE_") || strings.HasSuffix(fact, "_SCSV")
}

// describeTLS returns the facts that Oracle.java returns for the properties of a client.
func describeTLS(text string) (facts []string, err error) {
	props, err := config.ParseProperties("security.protocol=SSL\n" + text)
	if err != nil {
		return nil, err
	}
	client, err := config.ParseClient(props)
	if err != nil {
		return nil, err
	}
	c, err := certs.Client(client.TLS)
	if err != nil {
		return nil, err
	}
	for _, key := range c.Certificates {
		var names []string
		for _, der := range key.Certificate {
			cert, err := x509.ParseCertificate(der)
			if err != nil {
				return nil, err
			}
			names = append(names, cert.Subject.String())
		}
		facts = append(facts, "key "+strings.Join(names, " < "))
	}
	if c.RootCAs != nil {
		//lint:ignore SA1019 the pool is not that of the system
		for _, raw := range c.RootCAs.Subjects() {
			name, _ := certs.Subject(&x509.Certificate{RawSubject: raw})
			facts = append(facts, "trust "+name)
		}
	}
	for v := c.MinVersion; v <= c.MaxVersion; v++ {
		facts = append(facts, "protocol "+strings.Replace(tls.VersionName(v), " ", "v", 1))
	}
	for _, id := range c.CipherSuites {
		facts = append(facts, "suite "+tls.CipherSuiteName(id))
	}
	slices.Sort(facts)
	return facts, nil
}
