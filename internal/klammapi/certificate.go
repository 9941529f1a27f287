package klammapi

import (
	"fmt"
	"time"
)

// Certificate is a certificate that a broker depends on.
type Certificate struct {
	Use       string    `json:"use"`  // "listener NAME", "etcd", "zookeeper", "web" or "https"
	Role      string    `json:"role"` // CertificateOwn, CertificateIssuer or CertificateTrusted
	Subject   string    `json:"subject"`
	Serial    string    `json:"serial"`
	NotBefore time.Time `json:"notBefore"`
	NotAfter  time.Time `json:"notAfter"`
	// Internal reports that the broker needs it for other brokers or for the metadata store.
	Internal bool `json:"internal,omitempty"`
	// Due and Expired go by the broker's clock.
	Due     bool `json:"due,omitempty"`
	Expired bool `json:"expired,omitempty"`
}

// The values of Certificate.Role.
const (
	CertificateOwn     = "own"
	CertificateIssuer  = "issuer"  // a CA in the chain of an own certificate
	CertificateTrusted = "trusted" // another certificate of a trust store, which may be unused
)

// DueAt returns the time from which a person should renew the certificate: 30 days before its end, but not before its
// last quarter. cert-manager and ACME clients renew when a third is left.
func (c Certificate) DueAt() time.Time {
	return c.NotAfter.Add(-min(30*24*time.Hour, c.NotAfter.Sub(c.NotBefore)/4))
}

// At returns the certificate with its state at a time.
func (c Certificate) At(now time.Time) Certificate {
	c.Due, c.Expired = !now.Before(c.DueAt()), now.After(c.NotAfter)
	return c
}

// IsRefused reports whether others refuse the broker because of this certificate.
func (c Certificate) IsRefused() bool { return c.Expired && c.Role != CertificateTrusted }

// String names the certificate and its end, as a part of a sentence.
func (c Certificate) String() string {
	kind := map[string]string{CertificateIssuer: "CA ", CertificateTrusted: "trusted "}[c.Role]
	verb := "expires"
	if c.Expired {
		verb = "expired"
	}
	return fmt.Sprintf("the %scertificate %q for %s %s on %s UTC", kind, c.Subject, c.Use, verb,
		c.NotAfter.UTC().Format("2006-01-02 at 15:04"))
}
