//go:build interop

package interop

import (
	"cmp"
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/security/certs"
	"klamm/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
)

// pki makes keys and certificates with OpenSSL, which signs what Go would not.
type pki struct {
	t    *testing.T
	dir  string
	keys map[string]string // files, by the options that made them
}

// certificateSpec describes a certificate. The zero value has a key of P-256 and no extensions, so it has version 1.
type certificateSpec struct {
	key        string // options of openssl genpkey
	subject    asn1.RawValue
	extensions string // lines of an extension file
	options    string // of openssl x509
	issuer     *issued
}

// issued is a certificate, with the files that OpenSSL needs to sign with it.
type issued struct {
	keyFile, file string
	der           []byte
	issuer        *issued
}

func (p *pki) write(text []byte) string {
	f := orFatal(os.CreateTemp(p.dir, ""))(p.t)
	orFatal(f.Write(text))(p.t)
	if err := f.Close(); err != nil {
		p.t.Fatal(err)
	}
	return f.Name()
}

func (p *pki) openssl(args string) []byte {
	p.t.Helper()
	return []byte(command(p.t, "openssl", strings.Fields(args)...).ok(p.t))
}

func (p *pki) signer(keyFile string) crypto.Signer {
	block, _ := pem.Decode(orFatal(os.ReadFile(keyFile))(p.t))
	return orFatal(x509.ParsePKCS8PrivateKey(block.Bytes))(p.t).(crypto.Signer)
}

func (p *pki) key(options string) string {
	options = cmp.Or(options, "-algorithm EC -pkeyopt ec_paramgen_curve:P-256")
	if p.keys[options] == "" {
		p.keys[options] = p.write(p.openssl("genpkey " + options))
	}
	return p.keys[options]
}

// issue signs a certificate. Without an issuer, it is self-signed.
func (p *pki) issue(s certificateSpec) *issued {
	p.t.Helper()
	c := &issued{keyFile: p.key(s.key), issuer: s.issuer}
	// The request only carries the subject, whose bytes OpenSSL keeps.
	subject := pkix.RDNSequence{{{Type: asn1.ObjectIdentifier{2, 5, 4, 3}, Value: s.subject}}}
	template := &x509.CertificateRequest{RawSubject: orFatal(asn1.Marshal(subject))(p.t)}
	request := orFatal(x509.CreateCertificateRequest(rand.Reader, template, p.signer(p.key(""))))(p.t)
	args := "x509 -req -in " + p.write(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: request}))
	if s.issuer == nil {
		args += " -key " + c.keyFile
	} else {
		public := p.write(p.openssl("pkey -pubout -in " + c.keyFile))
		args += fmt.Sprintf(" -force_pubkey %s -CA %s -CAkey %s", public, s.issuer.file, s.issuer.keyFile)
	}
	if s.extensions != "" {
		args += " -extfile " + p.write([]byte("authorityKeyIdentifier=none\n"+s.extensions))
	}
	text := p.openssl(args + " " + s.options)
	block, _ := pem.Decode(text)
	c.file, c.der = p.write(text), block.Bytes
	return c
}

// login returns the options of a client that sends a certificate and its CAs, without the root.
func (p *pki) login(c *issued, server *tls.Config) kgo.Opt {
	pair := &tls.Certificate{Certificate: [][]byte{c.der}, PrivateKey: p.signer(c.keyFile)}
	for ca := c.issuer; ca != nil && ca.issuer != nil; ca = ca.issuer {
		pair.Certificate = append(pair.Certificate, ca.der)
	}
	cfg := server.Clone()
	cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return pair, nil }
	return kgo.DialTLSConfig(cfg)
}

func asn1Text(tag int, text string) asn1.RawValue {
	return asn1.RawValue{Tag: tag, Bytes: []byte(text)}
}

func TestCertificatesOfClientsWorkAsInKafka(t *testing.T) {
	p := &pki{t, t.TempDir(), map[string]string{}}
	const isCA, rsaKey = "basicConstraints=critical,CA:true\n", "-algorithm RSA -pkeyopt rsa_keygen_bits:"
	name := func(text string) asn1.RawValue { return asn1Text(asn1.TagUTF8String, text) }
	var trusted []byte
	trust := func(s certificateSpec) *issued {
		c := p.issue(s)
		trusted = append(trusted, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.der})...)
		return c
	}
	type spec = certificateSpec
	root := trust(spec{key: rsaKey + "2048", subject: name("root"), extensions: isCA})
	trust(spec{subject: asn1Text(asn1.TagPrintableString, "renewed"), extensions: isCA})
	below := func(s spec) spec { return spec{issuer: trust(s)} }
	untrusted := p.issue(spec{subject: name("untrusted"), extensions: isCA})
	cases := map[string]struct {
		spec
		want verdict
	}{
		"version 1":                  {spec{}, both},
		"a negative serial number":   {spec{options: "-set_serial -5"}, both},
		"the serial number 0":        {spec{options: "-set_serial 0"}, both},
		"a long serial number":       {spec{options: "-set_serial 0x" + strings.Repeat("7f", 30)}, both},
		"RSA with 1024 bits":         {spec{key: rsaKey + "1024"}, both},
		"RSA with 2047 bits":         {spec{key: rsaKey + "2047"}, both},
		"RSA with the exponent 3":    {spec{key: rsaKey + "2048 -pkeyopt rsa_keygen_pubexp:3"}, both},
		"P-521":                      {spec{key: "-algorithm EC -pkeyopt ec_paramgen_curve:P-521"}, both},
		"Ed25519":                    {spec{key: "-algorithm ED25519"}, both},
		"RSA-PSS":                    {spec{options: "-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:digest"}, both},
		"the flag of a CA":           {spec{extensions: isCA}, both},
		"any extended key usage":     {spec{extensions: "extendedKeyUsage=anyExtendedKeyUsage"}, both},
		"odd alternative names":      {spec{extensions: "subjectAltName=DNS:a_b.,DNS:10.0.0.1,email:a,URI:spiffe://a/b"}, both},
		"a subject to escape":        {spec{subject: name(` jörg, "a+b" #1\ `)}, both},
		"a printable star":           {spec{subject: asn1Text(asn1.TagPrintableString, "*.a&b")}, both},
		"a subject in IA5":           {spec{subject: asn1Text(asn1.TagIA5String, "a_b@c")}, both},
		"a subject in T61":           {spec{subject: asn1Text(asn1.TagT61String, "a_b")}, both},
		"a root of version 1":        {below(spec{subject: name("v1")}), both},
		"a root with SHA-1":          {below(spec{subject: name("sha1"), extensions: isCA, options: "-sha1"}), both},
		"a root with 1024 bits":      {below(spec{subject: name("small"), extensions: isCA, key: rsaKey + "1024"}), both},
		"only its own CA trusted":    {below(spec{subject: name("middle"), extensions: isCA, issuer: untrusted}), both},
		"a root without the CA flag": {below(spec{subject: name("no flag"), extensions: "subjectKeyIdentifier=hash"}), neither},
		"an untrusted root":          {spec{issuer: untrusted}, neither},
		"MD5":                        {spec{options: "-md5"}, neither},
		"SHA-224":                    {spec{options: "-sha224"}, neither},
		"an end in the past":         {spec{options: "-days -1"}, neither},
		"only serverAuth":            {spec{extensions: "extendedKeyUsage=serverAuth"}, neither},
		"a critical extension":       {spec{extensions: "1.2.3.4=critical,DER:0500"}, neither},
		"no digitalSignature":        {spec{extensions: "keyUsage=keyEncipherment"}, onlyKlamm},

		"SHA-1":                    {spec{options: "-sha1"}, onlyKafka},
		"RSA-PSS with a long salt": {spec{options: "-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:max"}, onlyKafka},
		"a printable underscore":   {spec{subject: asn1Text(asn1.TagPrintableString, "a_b")}, onlyKafka},
		"a root with Ed448":        {below(spec{subject: name("ed448"), extensions: isCA, key: "-algorithm ED448"}), onlyKafka},
		"an expired root":          {below(spec{subject: name("expired"), extensions: isCA, options: "-days -1"}), onlyKafka},
		"another encoding of its issuer": {
			spec{issuer: p.issue(spec{subject: name("renewed"), extensions: isCA})}, onlyKafka},
		"a CA for servers": {
			spec{issuer: p.issue(spec{subject: name("web"), extensions: isCA + "extendedKeyUsage=serverAuth", issuer: root})},
			onlyKafka},
	}
	selfSigned := trust(spec{subject: name("self-signed"), extensions: "subjectKeyIdentifier=hash", key: rsaKey + "2047"})
	ca := testcluster.NewCA(t)
	own := ca.Issue("localhost", "localhost")
	w := startTwins(t, map[string]string{"MTLS": "SSL"}, nil, "ssl.client.auth=required",
		"ssl.keystore.type=PEM", "ssl.keystore.location="+p.write([]byte(own.KeyPEM+own.CertPEM)),
		"ssl.truststore.type=PEM", "ssl.truststore.location="+p.write(trusted))
	for fact, c := range cases {
		c.issuer = cmp.Or(c.issuer, root)
		if c.subject.Bytes == nil {
			c.subject = name("client")
		}
		w.compare("a certificate with "+fact, "MTLS", c.want, p.login(p.issue(c.spec), ca.Client()))
	}
	w.compare("a certificate that is trusted itself", "MTLS", both, p.login(selfSigned, ca.Client()))
	for want, subject := range map[string]asn1.RawValue{
		"User:CN=ab":   asn1Text(asn1.TagBMPString, "\x00a\x00b"),
		"User:CN=jörg": asn1Text(asn1.TagT61String, "j\xf6rg"),
	} {
		login := p.login(p.issue(spec{subject: subject, issuer: root}), ca.Client())
		for _, b := range []*broker{w.klamm, w.kafka} {
			if got, err := principal(t.Context(), w.addrs[b]["MTLS"], login); got != want {
				t.Errorf("%s: the principal is %q, %v; want %q", b.Name, got, err, want)
			}
		}
	}
}

// Here klamm is the client, of other brokers. The oracle is the class with which Java's clients check a broker's name.
func TestNamesInCertificatesOfBrokersWorkAsInJava(t *testing.T) {
	const host = "kafka-1.cluster.test"
	ca := testcluster.NewCA(t)
	args := []string{"--add-exports", "java.base/sun.security.util=ALL-UNNAMED", filepath.Join("testdata", "HostNames.java"), host}
	cases := []struct {
		own  testcluster.Certificate
		want verdict
	}{
		{ca.Issue(host), both},
		{ca.Issue("*.cluster.test"), both},
		{ca.Issue("a", "KAFKA-1.Cluster.test"), both},
		{ca.Issue("a", "kafka-*.cluster.test"), both},
		{ca.Issue("*-1.cluster.test"), both},
		{ca.Issue(host, "10.0.0.1"), both},
		{ca.Issue("a", "kafka-1.*.test"), neither},
		{ca.Issue(host, "other.test"), neither},
		{ca.Issue("a", "zk-*.cluster.test"), neither},
		{ca.Issue("a", "kafka-*.test"), neither},
		{ca.Issue("a", "*"), neither},
	}
	p := &pki{t: t, dir: t.TempDir()}
	for _, c := range cases {
		args = append(args, p.write([]byte(c.own.CertPEM)))
	}
	java := strings.Fields(command(t, "java", args...).ok(t))
	for i, c := range cases {
		leaf := c.own.Pair.Leaf
		err := certs.ForHost(ca.Client(), host).VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}})
		if got := verdictOf(err == nil, java[i] == "true"); got != c.want {
			t.Errorf("%s with %v is accepted by %s, want %s: %v", leaf.Subject, leaf.DNSNames, got, c.want, err)
		}
	}
}
