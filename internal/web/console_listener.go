package web

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"klamm/internal/protocol/wire"
)

// The console is a client on the broker's machine, so it reaches listeners that its visitors may not. This file decides
// which listener it uses. The gate of every HTTP port follows the same one.

// Listener is a listener of the broker for Kafka's protocol.
type Listener struct {
	Name             string
	Bound            netip.AddrPort
	AdvertisedHost   string
	InterBroker      bool
	ControlPlane     bool
	SASL             bool
	Mechanisms       []string
	UserClaim        string                        // the claim of an OAUTHBEARER token that names the user
	Audiences        []string                      // of which such a token must name one
	TLS              func(host string) *tls.Config // makes the configuration of a client; nil without TLS
	NeedsCertificate bool                          // ssl.client.auth=required, which the console cannot fulfil

	// A gate authenticates its clients with these. They are nil without TLS or SASL.
	ServerTLS   *tls.Config
	PrincipalOf func(tls.ConnectionState) (string, error)
	Withdrawal  func(tls.ConnectionState) func() error // see wire.Listener.TLSWithdrawal
	Login       *wire.SASL
}

// isAt reports whether a client that reaches this machine at an address also reaches the listener. A client of a
// loopback address runs on this machine, and reaches all listeners.
func (l Listener) isAt(at netip.Addr) bool {
	return at.IsLoopback() || l.Bound.Addr().IsUnspecified() || l.Bound.Addr() == at
}

func (l Listener) isAnonymous() bool { return !l.SASL && !l.NeedsCertificate }
func (l Listener) isPlaintext() bool { return !l.SASL && l.TLS == nil }

// admitsConsole reports whether the console has a way to authenticate.
func (l Listener) admitsConsole() bool {
	return !l.NeedsCertificate && !slices.Equal(l.Mechanisms, []string{"GSSAPI"})
}

func (l Listener) advertisesLoopback() bool {
	return strings.EqualFold(l.AdvertisedHost, "localhost") || net.ParseIP(l.AdvertisedHost).IsLoopback()
}

// dialAddress returns the address of the listener for a client on this machine.
func (l Listener) dialAddress() string {
	if l.Bound.Addr().IsUnspecified() {
		return fmt.Sprint("127.0.0.1:", l.Bound.Port())
	}
	return l.Bound.String()
}

// HasTLS reports whether the listener that an HTTP port at an address follows has TLS.
func HasTLS(listeners []Listener, at netip.Addr) bool {
	return consoleListener(listeners, at).TLS != nil
}

// consoleListener returns the listener for a console at the address web. One with SASL always comes first, and the
// brokers' own never replaces one that demands certificates: only a firewall may protect the others.
func consoleListener(listeners []Listener, web netip.Addr) Listener {
	rank := func(l Listener) (rank int) {
		isReached := l.isAt(web) || web.IsUnspecified() && !l.Bound.Addr().IsLoopback()
		for _, holds := range []bool{ // the most important first
			l.SASL, l.SASL && l.admitsConsole(), l.SASL && isReached, !l.ControlPlane, !l.InterBroker, l.admitsConsole(),
		} {
			rank *= 2
			if holds {
				rank++
			}
		}
		return rank
	}
	best := slices.MaxFunc(listeners, func(a, b Listener) int { return cmp.Compare(rank(a), rank(b)) })
	// In a container, an advertised loopback address is for the host, and does not lead to the other brokers.
	for _, l := range listeners {
		if l.InterBroker && l.isPlaintext() && best.isPlaintext() && best.advertisesLoopback() && !l.advertisesLoopback() {
			return l
		}
	}
	return best
}
