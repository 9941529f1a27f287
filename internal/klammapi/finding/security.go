package finding

import (
	"fmt"
	"slices"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// CheckStoreTLS is the next step if the metadata store runs, but TLS with it fails.
const CheckStoreTLS = "Check the certificates and CAs for the metadata store on both sides, and " +
	"etcd.tls.allowed.names. The log of the other side has its reason."

const renewCertificates = "Replace the files as in docs/guide/certificates.md. That needs no restart."

// IsTLSError reports whether the text of an error comes from TLS, and so from a server that runs.
func IsTLSError(text string) bool {
	return strings.Contains(text, "tls: ") || strings.Contains(text, "x509: ")
}

func (s State) securityFindings() (out []Finding) {
	for _, b := range s.Brokers {
		out = append(out, certificateFindings(b)...)
		if b.StaleLogin != "" {
			out = append(out, Finding{
				Code: "broker-password-stale", Severity: Error, Subject: fmt.Sprint("broker ", b.ID),
				What:  fmt.Sprintf("Broker %d authenticates as User:%s with an outdated password.", b.ID, b.StaleLogin),
				Means: "Its open connections work, but new ones to other brokers fail. A broker that restarts cannot rejoin.",
				Ends:  "Set the password of its sasl.jaas.config again, and then rotate it as in docs/guide/certificates.md#the-brokers-password.",
				Next:  shell.Command("klamm user password", b.StaleLogin),
			})
		}
	}
	return out
}

// certificateFindings returns at most one finding of each kind, which begins with the earliest certificate.
func certificateFindings(b klammapi.Broker) []Finding {
	expired := Finding{Code: "certificate-expired", Severity: Error,
		Means: "Open connections work, but new ones fail. Do not restart brokers until it is renewed."}
	due := Finding{Code: "certificate-expires", Severity: Warning,
		Means: "After that date, new connections that need it fail. If it is an unused entry of a trust store, remove it."}
	byEnd := func(a, b klammapi.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
	for _, c := range slices.SortedStableFunc(slices.Values(b.Certificates), byEnd) {
		f := &due
		if c.IsRefused() {
			f = &expired
		}
		switch {
		case !c.Due:
		case f.What == "":
			f.Subject, f.What, f.Next = fmt.Sprint("broker ", b.ID), fmt.Sprintf("On broker %d, %s.", b.ID, c), renewCertificates
		default:
			f.Evidence = append(f.Evidence, Evidence{Where: "also", Value: c.String()})
		}
	}
	return slices.DeleteFunc([]Finding{expired, due}, func(f Finding) bool { return f.What == "" })
}

// Lockout returns the reason why a broker that restarts could not rejoin the others, or "".
func (s State) Lockout() string {
	for _, b := range s.Brokers {
		if b.StaleLogin != "" {
			return fmt.Sprintf("broker %d has a stale password for User:%s", b.ID, b.StaleLogin)
		}
		for _, c := range b.Certificates {
			if c.Internal && c.IsRefused() {
				return fmt.Sprintf("on broker %d, %s", b.ID, c)
			}
		}
	}
	return ""
}

// withMemberErrors adds the errors of missing etcd members to a finding. After one of TLS it drops the advice to start
// them, because they run, and a restart would only close the connections that still work.
func withMemberErrors(f Finding, v klammapi.Voters) Finding {
	f.Evidence = v.Errors
	if i := slices.IndexFunc(v.Errors, func(e Evidence) bool { return IsTLSError(e.Value) }); i >= 0 {
		f.What = fmt.Sprintf("Only %d of %d etcd members can be reached. TLS with %s fails.",
			len(v.Reached), v.All(), v.Errors[i].Where)
		f.Ends, f.Next = "Do not restart brokers until the certificates are valid.", CheckStoreTLS
	}
	return f
}
