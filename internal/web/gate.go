package web

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// A gate has the one rule of the HTTP ports: other machines get no more there than a Kafka listener gives them. The
// console, the API, the metrics, the profiles and the schema registry all ask it three questions:
//
//  1. Could the client connect to the listener? See checkReach.
//  2. Has it the listener's TLS? See lacksTLS.
//  3. Who would it be there? See identify. The console asks that with its own sign-in.
//
// The ACLs of that principal decide about the rest.
type gate struct {
	used   Listener // see consoleListener
	all    []Listener
	logins *logins // nil without SASL
}

// newGate returns the gate of a port that is bound to an address.
func newGate(all []Listener, at netip.Addr, log *slog.Logger) gate {
	g := gate{used: consoleListener(all, at), all: all}
	if g.used.Login != nil {
		g.logins = newLogins(g.used.Login, log)
	}
	return g
}

// InheritsTLS reports whether a port that is bound to an address has the TLS of a Kafka listener.
func InheritsTLS(all []Listener, at netip.Addr) bool {
	return consoleListener(all, at).ServerTLS != nil
}

func refusal(status int, format string, args ...any) error {
	return &klammapi.Refusal{Status: status, Text: fmt.Sprintf(format, args...)}
}

// connectedTo returns the address of this machine to which a client has connected. It shows where the client is better
// than the client's own address, which is a loopback address behind a sidecar.
func connectedTo(r *http.Request) netip.Addr {
	local, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return local.AddrPort().Addr().Unmap()
}

// isAt reports whether a client of an address could also connect to the listener, or to one with the same rights.
func (g gate) isAt(at netip.Addr) bool {
	isEqual := func(l Listener) bool { return g.used.isAnonymous() && l.isAnonymous() && l.isAt(at) }
	return g.used.isAt(at) || slices.ContainsFunc(g.all, isEqual)
}

// checkReach refuses a client that could not connect to the listener. opening is the setting that admits it.
func (g gate) checkReach(r *http.Request, what, opening string) error {
	if at := connectedTo(r); !g.isAt(at) {
		return refusal(http.StatusForbidden, "%s is closed at %s, because the Kafka listener %s is not bound to that address. "+
			"Use the listener's address or an SSH tunnel. To admit everybody who can connect here, set %s on the broker",
			what, at, g.used.Name, opening)
	}
	return nil
}

// isExposed reports whether a request has crossed the network in clear. A proxy or a tunnel here needs no TLS.
func isExposed(r *http.Request) bool {
	from, _ := netip.ParseAddrPort(r.RemoteAddr)
	return r.TLS == nil && !from.Addr().IsLoopback()
}

// lacksTLS reports whether the listener would have encrypted what a request has sent in clear.
func (g gate) lacksTLS(r *http.Request) bool { return g.used.TLS != nil && isExposed(r) }

// identify returns the principal that a client would have on the listener.
func (g gate) identify(r *http.Request) (string, error) {
	hasCertificate := r.TLS != nil && len(r.TLS.VerifiedChains) > 0
	if g.used.NeedsCertificate && !hasCertificate {
		return "", refusal(http.StatusForbidden, "this needs TLS, with the client certificate that you have for Kafka")
	}
	if hasCertificate { // a connection can outlast a revocation
		if err := g.used.Withdrawal(*r.TLS)(); err != nil {
			return "", refusal(http.StatusForbidden, "your certificate is no longer accepted: %v", err)
		}
	}
	switch {
	case g.logins != nil:
		return g.logins.check(r)
	case hasCertificate:
		principal, err := g.used.PrincipalOf(*r.TLS)
		if err != nil {
			return "", refusal(http.StatusForbidden, "your certificate has no principal: %v", err)
		}
		if principal != "" {
			return principal, nil
		}
	}
	return cluster.AnonymousPrincipal, nil
}

// serverTLS returns the TLS of the HTTP listener: the Kafka listener's, with the certificate of web.tls.cert if there
// is one. It returns nil if neither has any. A client certificate is optional, because probes and scrapers have none.
func (g gate) serverTLS(hello *tls.ClientHelloInfo, own *certificate) (*tls.Config, error) {
	if g.used.ServerTLS == nil {
		return own.config(), nil
	}
	config, err := g.used.ServerTLS.GetConfigForClient(hello)
	switch {
	case err != nil:
		return nil, err
	case config.ClientAuth == tls.NoClientCert && own != nil:
		return own.config(), nil
	}
	config = config.Clone()
	if own != nil {
		config.GetCertificate = own.get
	}
	if config.ClientAuth == tls.RequireAndVerifyClientCert {
		config.ClientAuth = tls.VerifyClientCertIfGiven
	}
	return config, nil
}

// forClients refuses the visitors of the console who could not connect to the listener.
func (g gate) forClients(next http.Handler) http.Handler {
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if err := g.checkReach(r, "the console", "web.console=open"); err != nil {
			http.Error(rw, err.Error(), klammapi.StatusOf(err))
			return
		}
		next.ServeHTTP(rw, r)
	})
}

// challenge tells a client with status 401 how to log in.
func challenge(rw http.ResponseWriter, status int) {
	if status == http.StatusUnauthorized {
		rw.Header().Set("WWW-Authenticate", `Basic realm="klamm", charset="UTF-8"`)
	}
}
