package node

import (
	"crypto/tls"
	"net"
	"net/netip"

	"klamm/internal/config"
	"klamm/internal/web"
)

// Openings returns what the HTTP ports of a configuration refuse to other machines, and the lines that allow it.
func Openings(c *config.Broker) []web.Opening {
	site := c.WebSite
	p := web.Ports{Web: boundAddress(c.WebListen), Registry: boundAddress(c.SchemaRegistryListen), HasProxy: site.URL != "",
		HasOwnTLS: site.CertFile != "", HasConsole: site.Console != "off", Open: site.Open, WithoutTLS: site.WithoutTLS,
		RegistryOpen: site.RegistryOpen}
	for _, e := range c.Listeners {
		s := c.Security[e.Name]
		l := web.Listener{Name: e.Name, Bound: netip.AddrPortFrom(boundAddress(e.Address()), 0), SASL: s.SASL != nil,
			InterBroker: e.Name == c.InterBrokerListener, ControlPlane: e.Name == c.ControlPlaneListener}
		if s.SASL != nil {
			l.Mechanisms = s.SASL.Mechanisms
		}
		if s.TLS != nil {
			l.TLS, l.NeedsCertificate = func(string) *tls.Config { return nil }, s.TLS.ClientAuth == "required"
		}
		p.Listeners = append(p.Listeners, l)
	}
	return p.Openings()
}

// boundAddress returns the address to which a listener would be bound, or the zero value.
func boundAddress(hostPort string) netip.Addr {
	at, err := net.ResolveTCPAddr("tcp", hostPort)
	switch {
	case hostPort == "" || err != nil:
		return netip.Addr{}
	case at.IP == nil:
		return netip.IPv6Unspecified()
	}
	return at.AddrPort().Addr().Unmap()
}
