package certs

import (
	"bytes"
	"crypto/hmac"
	"crypto/x509"
	"errors"
	"slices"
)

// The identifiers of RFC 7292, and Java's mark of a trusted certificate.
const (
	oidData           = oidRSADSI + "1.7.1"
	oidEncryptedData  = oidRSADSI + "1.7.6"
	oidKeyBag         = oidPKCS12 + "10.1.1"
	oidShroudedKeyBag = oidPKCS12 + "10.1.2"
	oidCertBag        = oidPKCS12 + "10.1.3"
	oidLocalKeyID     = oidRSADSI + "1.9.21"
	oidTrusted        = "2.16.840.1.113894.746875.1.1"
)

// bag is a key or a certificate in PKCS12.
type bag struct {
	der     []byte
	keyID   string // joins a key and its certificate
	trusted bool
}

// parsePKCS12 parses a store with any number of keys and certificates, in any order.
func parsePKCS12(data []byte, password string) (*store, error) {
	pfx, err := parseBER(data)
	if err != nil || pfx.at(0).tag != tagInteger || pfx.at(1, 0).oid() != oidData {
		return nil, errors.New("it is neither PEM, PKCS12 nor JKS, or it is damaged")
	}
	content := pfx.at(1, 1).bytes()
	if mac := pfx.at(2); mac.raw != nil && password != "" {
		if err := verifyMAC(mac, content, password); err != nil {
			return nil, err
		}
	}
	parts, err := parseBER(content)
	if err != nil {
		return nil, err
	}
	var keys, certificates []bag
	for _, part := range parts.children {
		var bags element
		if info := part.at(1, 0, 1); part.at(0).oid() == oidEncryptedData {
			bags, err = decrypt(info.at(1), info.at(2).bytes(), password)
		} else {
			bags, err = parseBER(part.at(1).bytes())
		}
		if err != nil {
			return nil, err
		}
		for _, e := range bags.children {
			b := bag{der: e.at(1, 0).raw}
			for _, attribute := range e.at(2).children {
				b.trusted = b.trusted || attribute.at(0).oid() == oidTrusted
				if attribute.at(0).oid() == oidLocalKeyID {
					b.keyID = string(attribute.at(1).bytes())
				}
			}
			switch e.at(0).oid() {
			case oidKeyBag, oidShroudedKeyBag:
				keys = append(keys, b)
			case oidCertBag:
				b.der = e.at(1, 0, 1).bytes()
				certificates = append(certificates, b)
			}
		}
	}
	return storeOfBags(keys, certificates), nil
}

func verifyMAC(mac element, content []byte, password string) error {
	algorithm, iterations := mac.at(0, 0), mac.at(2).number()
	id := algorithm.at(0).oid()
	var key []byte
	if id == oidPKCS5+"14" { // PBMAC1, RFC 9579
		var err error
		if key, err = deriveKey(algorithm.at(1, 0), password, 0); err != nil {
			return err
		}
		id = algorithm.at(1, 1, 0).oid()
	}
	h := hashes[id]
	switch {
	case h == 0:
		return unsupported(id)
	case iterations > iterationsMax:
		return errDamaged
	case key == nil:
		key = pkcs12Key(h, 3, password, mac.at(1).bytes(), iterations, h.Size())
	}
	sum := hmac.New(h.New, key)
	sum.Write(content)
	if !hmac.Equal(sum.Sum(nil), mac.at(0, 1).bytes()) {
		return errPassword
	}
	return nil
}

// storeOfBags finds the chain of each key. As in Java, the marked certificates and those of the keys are trusted.
func storeOfBags(keys, certificates []bag) *store {
	s := &store{}
	var all []*x509.Certificate
	for _, b := range certificates {
		if c, err := x509.ParseCertificate(b.der); err == nil {
			all = append(all, c)
		}
		if b.trusted {
			s.trusted = append(s.trusted, b.der)
		}
	}
	for _, k := range keys {
		i := slices.IndexFunc(certificates, func(c bag) bool { return c.keyID == k.keyID && !c.trusted })
		if i < 0 && len(keys) == 1 && len(certificates) > 0 {
			i = 0
		}
		entry := keyEntry{key: k.der}
		if i >= 0 {
			entry.chain = chainOf(certificates[i].der, all)
			s.trusted = append(s.trusted, certificates[i].der)
		}
		s.keys = append(s.keys, entry)
	}
	if s.trusted == nil { // OpenSSL marks none
		for _, b := range certificates {
			s.trusted = append(s.trusted, b.der)
		}
	}
	return s
}

// chainOf returns a certificate and those of its issuers that are among all.
func chainOf(leaf []byte, all []*x509.Certificate) [][]byte {
	const longest = 10
	chain := [][]byte{leaf}
	c, _ := x509.ParseCertificate(leaf) // the use of the key reports the error
	for c != nil && len(chain) < longest && !bytes.Equal(c.RawIssuer, c.RawSubject) {
		i := slices.IndexFunc(all, func(issuer *x509.Certificate) bool {
			return bytes.Equal(issuer.RawSubject, c.RawIssuer) &&
				(c.AuthorityKeyId == nil || issuer.SubjectKeyId == nil || bytes.Equal(c.AuthorityKeyId, issuer.SubjectKeyId))
		})
		if i < 0 {
			break
		}
		c = all[i]
		chain = append(chain, c.Raw)
	}
	return chain
}
