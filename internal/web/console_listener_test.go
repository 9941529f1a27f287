package web

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

// listenersOf reads listeners in the form KIND@ADDRESS. The first one is that of the brokers.
func listenersOf(text string) (all []Listener) {
	for i, name := range strings.Fields(text) {
		kind, host, _ := strings.Cut(name, "@")
		l := Listener{Name: name, Bound: netip.AddrPortFrom(netip.MustParseAddr(host), 9092), AdvertisedHost: host}
		l.InterBroker = i == 0
		switch kind {
		case "PLAIN", "GSSAPI":
			l.SASL, l.Mechanisms = true, []string{kind}
		case "mTLS":
			l.TLS, l.NeedsCertificate = func(string) *tls.Config { return nil }, true
		}
		all = append(all, l)
	}
	return all
}

func TestTheConsoleGivesNoRightsOfAClosedListener(t *testing.T) {
	const local, inner, outer = "127.0.0.1", "192.0.2.1", "2001:db8::1"
	for _, c := range []struct {
		listeners, used string
		servedAt        []string
	}{
		{"open@::", "open@::", []string{local, inner, outer}},
		{"open@127.0.0.1", "open@127.0.0.1", []string{local}},
		{"open@192.0.2.1", "open@192.0.2.1", []string{local, inner}},
		{"open@:: open@192.0.2.1", "open@192.0.2.1", []string{local, inner, outer}},
		{"open@192.0.2.1 open@127.0.0.1", "open@192.0.2.1", []string{local, inner}},
		{"PLAIN@192.0.2.1 open@127.0.0.1", "PLAIN@192.0.2.1", []string{local, inner}},
		{"PLAIN@:: open@::", "PLAIN@::", []string{local, inner, outer}},
		{"open@:: PLAIN@127.0.0.1", "PLAIN@127.0.0.1", []string{local}},
		{"PLAIN@:: PLAIN@127.0.0.1", "PLAIN@::", []string{local, inner, outer}},
		{"PLAIN@:: GSSAPI@:: open@::", "PLAIN@::", []string{local, inner, outer}},
		{"GSSAPI@:: open@127.0.0.1", "GSSAPI@::", []string{local, inner, outer}},
		{"mTLS@:: open@127.0.0.1", "open@127.0.0.1", []string{local}},
		{"mTLS@:: open@192.0.2.1", "open@192.0.2.1", []string{local, inner}},
		{"open@:: mTLS@::", "mTLS@::", []string{local, inner, outer}}, // which refuses the console
	} {
		all := listenersOf(c.listeners)
		for range all { // rotations and their reversals are all orders of up to three
			all = append(all[1:], all[0])
			for range 2 {
				slices.Reverse(all)
				used := consoleListener(all, netip.IPv6Unspecified())
				servedAt := slices.DeleteFunc([]string{local, inner, outer}, func(at string) bool {
					return statusAt(at, gate{used: used, all: all}.forClients(http.HandlerFunc(serveAlive))) != http.StatusOK
				})
				if used.Name != c.used || !slices.Equal(servedAt, c.servedAt) {
					t.Errorf("%s, beginning with %s: the console uses %s at %v", c.listeners, all[0].Name, used.Name, servedAt)
				}
			}
		}
	}
}

// statusAt returns the status of a request that a sidecar has passed to an address.
func statusAt(address string, h http.Handler) int {
	ctx := context.WithValue(context.Background(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(address)})
	r, rw := httptest.NewRequestWithContext(ctx, http.MethodGet, "http://localhost/", nil), httptest.NewRecorder()
	r.RemoteAddr = "127.0.0.6:40000"
	h.ServeHTTP(rw, r)
	return rw.Code
}
