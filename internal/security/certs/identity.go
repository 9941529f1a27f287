package certs

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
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
)

// Identity is a private key with its certificate, which may be followed by those of its CAs.
type Identity struct {
	Key   crypto.Signer
	Chain []*x509.Certificate
}

// ReadIdentity reads PEM files that together have a key and its certificates, in any order.
func ReadIdentity(files ...string) (*Identity, error) {
	var text []byte
	for _, file := range files {
		blocks, err := ReadPEM(file)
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
	Host       string // a name or an address
	Client     bool   // it is valid for a client, too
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
	if ip := net.ParseIP(r.Host); ip != nil {
		template.IPAddresses = []net.IP{ip}
	} else {
		template.DNSNames = []string{r.Host}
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
	isRoot := func(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, c.RawIssuer) }
	return &Identity{key, append([]*x509.Certificate{cert}, slices.DeleteFunc(slices.Clone(ca.Chain), isRoot)...)}, err
}

// IsFrom reports whether the chain leads to one of some CAs, whatever its dates.
func (id *Identity) IsFrom(cas []*x509.Certificate) bool {
	return slices.ContainsFunc(id.Chain, func(c *x509.Certificate) bool {
		return slices.ContainsFunc(cas, c.Equal) || issuerOf(c, cas) != nil
	})
}

// Verify returns the reason why a browser that trusts some CAs would refuse the certificate for a host.
func (id *Identity) Verify(host string, cas []*x509.Certificate) error {
	_, err := id.Chain[0].Verify(x509.VerifyOptions{DNSName: host, Roots: poolOf(cas), Intermediates: poolOf(id.Chain[1:])})
	return err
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
