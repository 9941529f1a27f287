package web

import (
	"net/netip"
	"slices"
	"strings"
)

// Ports describes the HTTP ports of a broker that need not run.
type Ports struct {
	Listeners     []Listener
	Web, Registry netip.Addr // not valid for a port that is off
	HasProxy      bool       // web.url is set
	HasOwnTLS     bool       // web.tls.cert is set
	HasConsole    bool
	// The settings that open them.
	Open                     []string
	WithoutTLS, RegistryOpen bool
}

// Opening is something that the gate refuses to other machines, and the line of the configuration that allows it.
type Opening struct {
	Closed string `json:"closed"`
	Line   string `json:"line"`
}

// Openings returns what a scraper, a script or a proxy on another machine may lack.
func (p Ports) Openings() (all []Opening) {
	if p.Web.IsValid() {
		g, isRemote := gate{used: consoleListener(p.Listeners, p.Web), all: p.Listeners}, !p.Web.IsLoopback()
		needsTLS := isRemote && g.used.TLS != nil && !p.WithoutTLS
		var needs []string
		if isRemote && !g.isAt(p.Web) {
			needs = append(needs, "an address")
		}
		if needsTLS {
			needs = append(needs, "the TLS")
		}
		if (isRemote || p.HasProxy) && !g.used.isAnonymous() {
			needs = append(needs, "the credentials")
		}
		if needs != nil && !(slices.Contains(p.Open, openAPI) && slices.Contains(p.Open, openMetrics)) {
			all = append(all, Opening{"on other machines, the HTTP API and the names in /metrics need " + strings.Join(needs, " and ") +
				" of listener " + g.used.Name + "; a scraper can use web.metrics.token", "web.open=api,metrics"})
		}
		if needsTLS && p.HasConsole && !p.HasOwnTLS && g.used.admitsConsole() {
			all = append(all, Opening{"other machines, such as a proxy, get the console only by HTTPS, with the certificate of listener " +
				g.used.Name, "web.without.tls=true"})
		}
	}
	if p.Registry.IsValid() && !p.Registry.IsLoopback() && !p.RegistryOpen {
		if g := (gate{used: consoleListener(p.Listeners, p.Registry), all: p.Listeners}); !g.isAt(p.Registry) {
			all = append(all, Opening{"the schema registry only answers at the addresses of listener " + g.used.Name,
				"schema.registry.open=true"})
		}
	}
	return all
}
