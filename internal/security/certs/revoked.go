package certs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"time"
)

// revocations holds lists of revoked certificates (CRLs) by the subject of their issuer.
type revocations map[string][]*x509.RevocationList

// readRevoked reads the lists in a file, in PEM or one in DER. It returns nil without a file.
func readRevoked(path string) (revocations, error) {
	if path == "" {
		return nil, nil
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("klamm.ssl.crl.location: %w", err)
	}
	blocks := []pem.Block{{Type: "X509 CRL", Bytes: data}}
	if isPEM(data) {
		if blocks, err = parsePEM(data); err != nil {
			return nil, fmt.Errorf("klamm.ssl.crl.location %s: %w", path, err)
		}
	}
	r := revocations{}
	for _, b := range blocks {
		if b.Type != "X509 CRL" {
			continue
		}
		list, err := x509.ParseRevocationList(b.Bytes)
		if err != nil {
			return nil, fmt.Errorf("klamm.ssl.crl.location %s: %w", path, err)
		}
		r[string(list.RawIssuer)] = append(r[string(list.RawIssuer)], list)
	}
	if len(r) == 0 {
		return nil, fmt.Errorf("klamm.ssl.crl.location %s: there is no list of revoked certificates in it", path)
	}
	return r, nil
}

// overdue returns the issuer of a list that should have been replaced by now, or "".
func (r revocations) overdue(now time.Time) string {
	for _, lists := range r {
		for _, l := range lists {
			if !l.NextUpdate.IsZero() && now.After(l.NextUpdate) {
				return l.Issuer.String()
			}
		}
	}
	return ""
}

// check refuses a connection if every verified chain has a revoked certificate. A list counts only if the issuer in the
// chain signed it.
func (r revocations) check(cs tls.ConnectionState) error { return r.checkChains(cs.VerifiedChains) }

func (r revocations) checkChains(chains [][]*x509.Certificate) error {
	var err error
	for _, chain := range chains {
		if err = r.checkChain(chain); err == nil {
			return nil
		}
	}
	return err // nil without a chain: the other side has no certificate, and need not have one
}

func (r revocations) checkChain(chain []*x509.Certificate) error {
	for i, c := range chain[:len(chain)-1] {
		for _, list := range r[string(c.RawIssuer)] {
			// CheckSignatureFrom would also skip the list of a CA without the key usage cRLSign, and one with SHA-1. To
			// ignore a revocation in silence is worse than to follow such a list.
			if chain[i+1].CheckSignature(list.SignatureAlgorithm, list.RawTBSRevocationList, list.Signature) != nil {
				continue // of another authority with the same name
			}
			for _, e := range list.RevokedCertificateEntries {
				if e.SerialNumber.Cmp(c.SerialNumber) == 0 {
					return &revokedError{c}
				}
			}
		}
	}
	return nil
}

type revokedError struct{ c *x509.Certificate }

func (e *revokedError) Error() string {
	return fmt.Sprintf("the certificate of %s with the serial number %x is revoked", e.c.Subject, e.c.SerialNumber)
}

var errNoCertificate = errors.New("the server shows no certificate")
