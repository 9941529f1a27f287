package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// This file says why a certificate is refused. Go's errors name neither the certificate nor a remedy, and Java accepts
// some of these certificates, so their owners have no reason to suspect them.

// ExplainHandshake adds the cause to the error of a handshake that has refused the other side's certificate.
func ExplainHandshake(err error) error {
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok && len(e.UnverifiedCertificates) > 0 {
		return explain(err, e.UnverifiedCertificates)
	}
	if strings.Contains(err.Error(), "tls: failed to parse") { // the error has no type
		return fmt.Errorf("%w; klamm does not read malformed certificates, although Java reads some: have it issued again", err)
	}
	return err
}

// explain adds the cause to an error of the verification of a chain.
func explain(err error, sent []*x509.Certificate) error {
	if cause := checkSignatures(sent); cause != nil {
		return fmt.Errorf("%w; %v", err, cause)
	}
	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](err)
	switch unknown, isUnknown := errors.AsType[x509.UnknownAuthorityError](err); {
	case isUnknown && unknown.Cert != nil:
		return fmt.Errorf("%w; the chain of %.200q ends at the CA %.200q, which must be trusted, valid now, and named "+
			"there with the same bytes", err, sent[0].Subject, sent[len(sent)-1].Issuer)
	case isInvalid && invalid.Reason == x509.IncompatibleUsage:
		return fmt.Errorf("%w; the extended key usage of %.200q and of each of its CAs must allow this side of TLS",
			err, sent[0].Subject)
	case isInvalid && invalid.Cert != nil:
		return fmt.Errorf("%w; that is the certificate of %.200q", err, invalid.Cert.Subject)
	}
	return fmt.Errorf("%w; the chain is that of %.200q", err, sent[0].Subject)
}

var refusedSignatures = []x509.SignatureAlgorithm{
	x509.MD5WithRSA, x509.SHA1WithRSA, x509.ECDSAWithSHA1, x509.DSAWithSHA1, x509.DSAWithSHA256,
}

// checkSignatures returns an error if Go cannot verify a signature of a chain.
func checkSignatures(chain []*x509.Certificate) error {
	const next = "have it signed with SHA-256"
	for _, c := range chain {
		switch {
		case isRoot(c): // nobody checks its signature
		case slices.Contains(refusedSignatures, c.SignatureAlgorithm):
			return fmt.Errorf("%.200s is signed with %v, which is not supported: %s", c.Subject, c.SignatureAlgorithm, next)
		case c.SignatureAlgorithm == x509.UnknownSignatureAlgorithm:
			return fmt.Errorf("%.200s has a signature that is not supported, such as SHA-224, Ed448, or RSA-PSS with a "+
				"salt of another length than its hash: %s", c.Subject, next)
		}
	}
	return nil
}
