package certs

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
)

const (
	authorityLife = 20 * 365 * 24 * time.Hour
	// clockSkew is the difference between the clocks of two machines that a new certificate allows.
	clockSkew = time.Hour
	// leastRSABits is the limit of OpenSSL's security level 2, the default of common distributions.
	leastRSABits = 2048
)

// Identity is a private key with its certificate, which may be followed by those of its CAs.
type Identity struct {
	Key   crypto.Signer
	Chain []*x509.Certificate
}

// ReadIdentity reads files in PEM or DER that together have a key and its certificates, in any order.
func ReadIdentity(files ...string) (*Identity, error) {
	var text []byte
	for _, file := range files {
		blocks, err := readAsPEM(file)
		if err != nil {
			return nil, err
		}
		text = append(text, blocks...)
	}
	id, err := parseIdentity(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", strings.Join(files, " and "), err)
	}
	return id, nil
}

func parseIdentity(text []byte) (*Identity, error) {
	s, err := parsePEMStore(text)
	if err != nil || s.keys == nil {
		return nil, cmp.Or(err, errors.New("there is no private key in PEM"))
	}
	key, ok := parseKey(s.keys[0].key).(crypto.Signer)
	if !ok {
		return nil, errors.New("the private key is encrypted, or not one of RSA, ECDSA or Ed25519: convert it with openssl pkey")
	}
	all, err := x509.ParseCertificates(slices.Concat(s.trusted...))
	if err != nil {
		return nil, err
	}
	public := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	i := slices.IndexFunc(all, func(c *x509.Certificate) bool { return public.Equal(c.PublicKey) })
	if i < 0 {
		return nil, errors.New("no certificate belongs to the private key")
	}
	id := &Identity{Key: key}
	for c := all[i]; c != nil && !slices.ContainsFunc(id.Chain, c.Equal); c = issuerOf(c, all) {
		id.Chain = append(id.Chain, c)
	}
	return id, nil
}

// NewCA returns a new root CA.
func NewCA(commonName string) (*Identity, error) {
	return sign(nil, authorityLife, &x509.Certificate{
		Subject: pkix.Name{CommonName: commonName}, IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	})
}

// Request describes the certificate of a server.
type Request struct {
	CommonName string
	Host       string   // a name or an address
	Aliases    []string // further ones
	Client     bool     // it is valid for a client, too
	Life       time.Duration
}

// Issue returns a new key with a certificate of this CA.
func (id *Identity) Issue(r Request) (*Identity, error) {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: r.CommonName}, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	if r.Client {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
	}
	for _, name := range append([]string{r.Host}, r.Aliases...) {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	return sign(id, r.Life, template)
}

// sign returns a new key with a certificate. Without a CA, it is self-signed.
func sign(ca *Identity, life time.Duration, template *x509.Certificate) (*Identity, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	ca = cmp.Or(ca, &Identity{key, []*x509.Certificate{template}})
	template.NotBefore, template.NotAfter = time.Now().Add(-clockSkew), time.Now().Add(life)
	der, err := x509.CreateCertificate(rand.Reader, template, ca.Chain[0], key.Public(), ca.Key)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	return &Identity{key, append([]*x509.Certificate{cert}, slices.DeleteFunc(slices.Clone(ca.Chain), isRoot)...)}, err
}

// IsFrom reports whether the chain leads to one of some CAs, whatever its dates.
func (id *Identity) IsFrom(cas []*x509.Certificate) bool {
	return slices.ContainsFunc(id.Chain, func(c *x509.Certificate) bool {
		return slices.ContainsFunc(cas, c.Equal) || issuerOf(c, cas) != nil
	})
}

// Verify returns the reason why one of Kafka's clients or a browser that trusts some CAs would refuse the certificate
// for a host.
func (id *Identity) Verify(host string, cas []*x509.Certificate) error {
	leaf, path := id.Chain[0], id.path(cas)
	top := path[len(path)-1]
	_, err := leaf.Verify(x509.VerifyOptions{DNSName: host, Roots: poolOf(cas), Intermediates: poolOf(id.Chain[1:])})
	if _, isUnknown := errors.AsType[x509.UnknownAuthorityError](err); isUnknown {
		return fmt.Errorf("%w: the chain ends at the CA %q, which is missing or not trusted", err, top.Issuer)
	}
	if err != nil {
		return err
	}
	if leaf.KeyUsage != 0 && leaf.KeyUsage&x509.KeyUsageDigitalSignature == 0 {
		return errors.New("its key usage lacks digitalSignature, which TLS 1.3 needs")
	}
	for _, c := range path {
		if key, ok := c.PublicKey.(*rsa.PublicKey); ok && key.N.BitLen() < leastRSABits {
			return fmt.Errorf("%q has an RSA key of %d bits, and OpenSSL needs %d", c.Subject, key.N.BitLen(), leastRSABits)
		}
	}
	// Go and Java stop at any trusted certificate. OpenSSL goes on to a root, and judges all CAs on the way.
	roots := slices.DeleteFunc(slices.Clone(cas), func(c *x509.Certificate) bool { return !isRoot(c) })
	others := poolOf(slices.Concat(id.Chain[1:], cas))
	_, err = leaf.Verify(x509.VerifyOptions{DNSName: host, Roots: poolOf(roots), Intermediates: others})
	if err != nil && !slices.ContainsFunc(roots, top.Equal) {
		return fmt.Errorf("%w: the CA %q is missing", ErrNoRoot, top.Issuer)
	}
	return err
}

// ErrNoRoot is the fault of a chain that ends at a trusted CA which is not self-signed.
var ErrNoRoot = errors.New("librdkafka and other clients with OpenSSL need the chain up to the root CA")

func isRoot(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, c.RawIssuer) }

// path returns the certificate and its issuers, as far as they are known. Like clients, it prefers the trusted ones.
func (id *Identity) path(cas []*x509.Certificate) (path []*x509.Certificate) {
	for c := id.Chain[0]; c != nil && !slices.ContainsFunc(path, c.Equal); {
		path = append(path, c)
		c = cmp.Or(issuerOf(c, cas), issuerOf(c, id.Chain))
	}
	return path
}

// Complete adds the intermediate CAs that the chain lacks, for clients that only know the root.
func (id *Identity) Complete(cas []*x509.Certificate) {
	last := &Identity{Chain: id.Chain[len(id.Chain)-1:]}
	id.Chain = append(id.Chain, slices.DeleteFunc(last.path(cas)[1:], isRoot)...)
}

// FirstToExpire returns the certificate, or one of its CAs if that expires earlier.
func (id *Identity) FirstToExpire(cas []*x509.Certificate) *x509.Certificate {
	return slices.MinFunc(id.path(cas), func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
}

// PEM returns the key and the chain as one file, so that a renewal cannot replace only one of them.
func (id *Identity) PEM() []byte { return append(id.keyPEM(), EncodePEM(id.Chain)...) }

func (id *Identity) keyPEM() []byte {
	der, err := x509.MarshalPKCS8PrivateKey(id.Key)
	if err != nil {
		panic(err) // package x509 has made the key
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
}

// EncodePEM returns a file with certificates.
func EncodePEM(certs []*x509.Certificate) (text []byte) {
	for _, c := range certs {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text
}
