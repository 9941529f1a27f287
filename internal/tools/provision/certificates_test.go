package provision

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"klamm/internal/security/certs"
	"klamm/internal/testkit/testcluster"
)

func wantWarning(t *testing.T, p *Plan, text string) {
	t.Helper()
	if strings.Count(fmt.Sprint(p.Warnings), text) != 1 {
		t.Errorf("warnings %q, want %q once", p.Warnings, text)
	}
}

func TestAChainMustReachItsRoot(t *testing.T) {
	root, files := testcluster.NewCA(t), testcluster.NewNode(t, "files")
	issuing := root.Sign(&x509.Certificate{Subject: pkix.Name{CommonName: "issuing"}, IsCA: true, BasicConstraintsValid: true})
	o := options(t.TempDir(), "a")
	o.CA, o.CAKey = issuing.CertFile, issuing.KeyFile
	wantRefusal(t, o, "up to the root CA")

	ca, err := certs.ReadIdentity(o.CA, o.CAKey)
	must(t, err)
	issued, err := ca.Issue(certs.Request{Host: "a", Life: 100 * 365 * 24 * time.Hour})
	must(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(issued.Key)
	must(t, err)
	must(t, Write(files.Dir, []File{{"a.cer", issued.Chain[0].Raw, public}, {"a.key", key, secret}}))
	o.CAKey, o.Certs = "", files.Dir
	wantRefusal(t, o, "up to the root CA")
	o.CA = root.CertFile
	wantRefusal(t, o, `ends at the CA "CN=issuing"`)

	o.CA = files.Write("both.pem", issuing.CertPEM, root.CertPEM)
	p := run(t, o)
	wantWarning(t, p, "and its certificates with it")
	wantWarning(t, p, "825 days")
	server, err := certs.ReadIdentity(p.path("a", serverFile))
	must(t, err)
	must(t, server.Verify("a", []*x509.Certificate{root.Pair.Leaf}))

	o.CA = issuing.CertFile
	wantRefusal(t, o, "up to the root CA")
	must(t, os.WriteFile(p.path(companyFile), []byte(issuing.CertPEM), public)) // as 0.4.0 has accepted it
	o.Renew = true
	wantWarning(t, run(t, o), "up to the root CA")
}

func TestBootstrapNamesStayForNewHostsAndRenewals(t *testing.T) {
	o := options(t.TempDir(), "a")
	check := func(want bool) {
		t.Helper()
		p := run(t, o)
		for _, host := range o.Hosts {
			server, err := certs.ReadIdentity(p.path(host, serverFile))
			must(t, err)
			err = errors.Join(server.Verify("kafka.test", p.serverCAs), server.Verify("10.0.0.9", p.serverCAs))
			if (err == nil) != want {
				t.Errorf("%s with %+v: %v", host, o, err)
			}
		}
	}
	o.BootstrapNames = []string{"Kafka.test", "10.0.0.9"}
	check(true)
	o = options(o.Dir, "a,b")
	check(true)
	o.Renew = true
	check(true)
	o.BootstrapNames = []string{"none"}
	check(false)
	o.BootstrapNames, o.Renew = []string{"kafka.test"}, false
	wantRefusal(t, o, "add --renew")
}

func TestARefusalSaysWhatTheFileIs(t *testing.T) {
	root := testcluster.NewCA(t)
	for kind, data := range map[string]string{
		"a PKCS12 store":    "\x30\x05\x02\x01\x03\x30\x00",
		"a Java key store":  "\xfe\xed\xfe\xed\x00\x00\x00\x02",
		"a PKCS7 bundle":    "-----BEGIN PKCS7-----\nAA==\n-----END PKCS7-----\n",
		"a signing request": "-----BEGIN CERTIFICATE REQUEST-----\nAA==\n-----END CERTIFICATE REQUEST-----\n",
	} {
		o := options(t.TempDir(), "a")
		o.CA, o.Certs = root.CertFile, t.TempDir()
		must(t, Write(o.Certs, []File{{"a.pem", []byte(data), public}}))
		wantRefusal(t, o, "a.pem: it is "+kind)
		o.CA = filepath.Join(o.Certs, "a.pem")
		wantRefusal(t, o, "a.pem: it is "+kind)
	}
}
