package certs

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"klamm/internal/config"
)

// store is the content of a key store or a trust store, in DER.
type store struct {
	keys    []keyEntry
	trusted [][]byte
}

// keyEntry is a private key, which may be encrypted, and its certificates.
type keyEntry struct {
	key   []byte
	chain [][]byte
}

// readStore reads the file of ssl.keystore or ssl.truststore. Its content shows its format. Java ignores a wrong type,
// too, since the default of keytool has changed from JKS to PKCS12.
func readStore(prefix string, file config.Store) (*store, error) {
	var parts [][]byte
	for _, path := range storeFiles(prefix, file.Location) {
		part, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("%s.location: %w", prefix, err)
		}
		parts = append(parts, part)
	}
	data := bytes.Join(parts, []byte("\n"))
	var s *store
	var err error
	switch _, notDER := x509.ParseCertificate(data); {
	case len(data) == 0:
		err = errors.New("it is empty")
	case notDER == nil:
		s = &store{trusted: [][]byte{data}}
	case isJKS(data):
		s, err = parseJKS(data, file.Password)
	case isPEM(data):
		s, err = parsePEMStore(data)
	default:
		s, err = parsePKCS12(data, file.Password)
	}
	if errors.Is(err, errPassword) {
		err = passwordError(prefix+".password", file.Password)
	}
	if err != nil {
		return nil, fmt.Errorf("%s.location %s: %w", prefix, file.Location, err)
	}
	return s, nil
}

// storeFiles returns the files of a store. A key store may be the folder of a TLS secret of Kubernetes.
func storeFiles(prefix, location string) []string {
	if info, err := os.Stat(location); prefix == "ssl.keystore" && err == nil && info.IsDir() {
		return []string{filepath.Join(location, "tls.key"), filepath.Join(location, "tls.crt")}
	}
	return []string{location}
}

func passwordError(key, password string) error {
	if password == "" {
		return fmt.Errorf("it is encrypted: set %s", key)
	}
	return fmt.Errorf("%s is wrong, or the file is damaged", key)
}

// readKeys reads the private keys with their chains. Those with expired certificates come last. It passes the reason
// for each key that it leaves out to warn.
func readKeys(cfg *config.TLS, warn func(string)) ([]tls.Certificate, error) {
	var s *store
	var err error
	name := "ssl.keystore.location " + cfg.KeyStore.Location
	if cfg.KeyStore.Location != "" {
		if s, err = readStore("ssl.keystore", cfg.KeyStore); err != nil {
			return nil, err
		}
	} else {
		name = "ssl.keystore.key and ssl.keystore.certificate.chain"
		chain, err := parsePEMStore([]byte(cfg.Certificates))
		if err != nil {
			return nil, fmt.Errorf("ssl.keystore.certificate.chain: %w", err)
		}
		if s, err = parsePEMStore([]byte(cfg.Key)); err != nil {
			return nil, fmt.Errorf("ssl.keystore.key: %w", err)
		}
		if s.keys != nil {
			s.keys[0].chain = chain.trusted
		}
	}
	var valid, expired []tls.Certificate
	var failure error
	var skipped []string
	for i, entry := range s.keys {
		switch c, err := entry.open(cfg); {
		case err != nil:
			failure = cmp.Or(failure, err)
			skipped = append(skipped, fmt.Sprintf("%s: key number %d is not used: %v", name, i+1, err))
		case time.Now().After(c.Leaf.NotAfter):
			expired = append(expired, c)
		default:
			valid = append(valid, c)
		}
	}
	if valid == nil && (expired == nil || failure != nil) {
		return nil, fmt.Errorf("%s: %w", name, cmp.Or(failure, errors.New("there is no private key in it")))
	}
	for _, reason := range skipped {
		warn(reason)
	}
	return append(valid, expired...), nil
}

// open decrypts the key, and checks that it belongs to the first certificate.
func (k keyEntry) open(cfg *config.TLS) (tls.Certificate, error) {
	c := tls.Certificate{Certificate: k.chain}
	if len(k.chain) == 0 {
		return c, errors.New("there is no certificate for the private key")
	}
	key, err := parseBER(k.key)
	if algorithm, data := key.at(0), key.at(1).bytes(); algorithm.tag == tagSequence {
		password := cmp.Or(cfg.KeyPassword, cfg.KeyStore.Password)
		// keytool ignores -keypass for PKCS12, so many configurations have a key password that the file never had.
		if key, err = decrypt(algorithm, data, password); errors.Is(err, errPassword) && password != cfg.KeyStore.Password {
			key, err = decrypt(algorithm, data, cfg.KeyStore.Password)
		}
	}
	if errors.Is(err, errPassword) {
		err = passwordError("ssl.key.password", cfg.KeyPassword)
	}
	if err != nil {
		return c, fmt.Errorf("the private key: %w", err)
	}
	signer, ok := parseKey(key.raw).(crypto.Signer)
	if !ok {
		return c, errors.New("the private key is not one of RSA, ECDSA or Ed25519: create a new one, for example with keytool -keyalg RSA")
	}
	if c.Leaf, err = x509.ParseCertificate(k.chain[0]); err != nil {
		return c, fmt.Errorf("the certificate of the private key: %w", err)
	}
	if public, ok := signer.Public().(interface{ Equal(crypto.PublicKey) bool }); !ok || !public.Equal(c.Leaf.PublicKey) {
		return c, fmt.Errorf("the private key does not match the first certificate, that of %s", c.Leaf.Subject)
	}
	c.PrivateKey = signer
	return c, nil
}

// parseKey returns the key in PKCS#8 or in OpenSSL's older forms, or nil.
func parseKey(der []byte) any {
	if k, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		return k
	}
	if k, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return k
	}
	if k, err := x509.ParseECPrivateKey(der); err == nil {
		return k
	}
	return nil
}

// Trusted returns the certificates of a trust store, or nil without one. It leaves out those that Go cannot parse,
// since large stores have some, and passes the reason to warn.
func Trusted(cfg *config.TLS, warn func(string)) (trusted []*x509.Certificate, _ error) {
	var s *store
	var err error
	name := "ssl.truststore.certificates"
	switch {
	case cfg.Trusted != "":
		if s, err = parsePEMStore([]byte(cfg.Trusted)); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	case cfg.TrustStore.Location == "":
		return nil, nil
	default:
		name = "ssl.truststore.location " + cfg.TrustStore.Location
		if s, err = readStore("ssl.truststore", cfg.TrustStore); err != nil {
			return nil, err
		}
	}
	var skipped []string
	for i, der := range s.trusted {
		if c, err := x509.ParseCertificate(der); err != nil {
			skipped = append(skipped, fmt.Sprintf("certificate number %d cannot be used (%s)", i+1, strings.TrimPrefix(err.Error(), "x509: ")))
		} else {
			trusted = append(trusted, c)
		}
	}
	if len(skipped) == len(s.trusted) {
		return nil, fmt.Errorf("%s: %s", name, slices.Concat(skipped, []string{"there is no certificate in it"})[0])
	}
	for _, reason := range skipped {
		warn(name + ": " + reason + ", and is not trusted")
	}
	return trusted, nil
}
