//go:build interop

package interop

import (
	"crypto/tls"
	"encoding/asn1"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Each key store serves a listener. The tests in interop/config have many more files, but do not use their keys.
func TestKeyStoresWorkAsInKafka(t *testing.T) {
	p := &pki{t, t.TempDir(), map[string]string{}}
	const rsaKey = "-algorithm RSA -pkeyopt rsa_keygen_bits:"
	read := func(file string) []byte { return orFatal(os.ReadFile(file))(t) }
	root := p.issue(certificateSpec{subject: asn1Text(asn1.TagUTF8String, "root"), extensions: "basicConstraints=CA:true"})
	issue := func(key, options string) *issued {
		return p.issue(certificateSpec{subject: asn1Text(asn1.TagUTF8String, "localhost"), issuer: root, key: key, options: options})
	}
	pem := func(c *issued, before string) []string {
		file := p.write(slices.Concat([]byte(before), read(c.keyFile), read(c.file)))
		return []string{"ssl.keystore.type=PEM", "ssl.keystore.location=" + file}
	}
	pkcs12 := func(c *issued, declared, options string) []string {
		file := filepath.Join(t.TempDir(), "store")
		p.openssl("pkcs12 -export -passout pass:secret -inkey " + c.keyFile + " -in " + c.file + " -out " + file + " " + options)
		return []string{"ssl.keystore.type=" + declared, "ssl.keystore.location=" + file, "ssl.keystore.password=secret"}
	}
	usual := issue("", "")
	encrypted := p.openssl("pkcs8 -topk8 -v1 PBE-SHA1-3DES -passout pass:secret -in " + usual.keyFile)
	jks := filepath.Join(p.dir, "store.jks")
	command(t, "keytool", "-importkeystore", "-srcstorepass", "secret", "-deststoretype", "JKS", "-deststorepass", "secret",
		"-srckeystore", strings.TrimPrefix(pkcs12(usual, "", "")[1], "ssl.keystore.location="), "-destkeystore", jks).ok(t)
	stores := map[string][]string{
		"PARAMETERS": pem(usual, "Bag Attributes\r\n"+string(p.openssl("ecparam -name prime256v1"))),
		"NEGATIVE":   pem(issue("", "-set_serial -5"), ""),
		"SMALL":      pem(issue(rsaKey+"1024", ""), ""),
		"ODD":        pem(issue(rsaKey+"2047 -pkeyopt rsa_keygen_pubexp:3", ""), ""),
		"ENCRYPTED": {"ssl.keystore.type=PEM", "ssl.key.password=secret",
			"ssl.keystore.location=" + p.write(append(encrypted, read(usual.file)...))},
		"PKCS12":    pkcs12(usual, "PKCS12", ""),
		"LEGACY":    pkcs12(usual, "PKCS12", "-legacy"),
		"WRONGTYPE": pkcs12(usual, "JKS", ""),
		"ED25519":   pkcs12(issue("-algorithm ED25519", ""), "PKCS12", ""),
		"JKS":       {"ssl.keystore.location=" + jks, "ssl.keystore.password=secret"},
	}
	protocols := map[string]string{}
	settings := []string{"ssl.client.auth=required", "ssl.truststore.type=PEM", "ssl.truststore.location=" + root.file}
	for name, lines := range stores {
		protocols[name] = "SSL"
		for _, line := range lines {
			settings = append(settings, "listener.name."+strings.ToLower(name)+"."+line)
		}
	}
	w := startTwins(t, protocols, nil, settings...)
	// The handshake still proves that the broker has the key of its certificate.
	login := p.login(usual, &tls.Config{InsecureSkipVerify: true})
	for name := range stores {
		w.compare("a connection with the key store "+name, name, both, login)
	}
}
