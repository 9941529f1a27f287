package node

import (
	"net"

	"klamm/internal/web"
)

// advertisedRegistry returns the URL of schema.registry.listen for the clients of a listener, or "". It prefers the
// listener's advertised host, because clients reach that, and find it in the certificate.
func (b *entrance) advertisedRegistry(listener string) string {
	if b.registryAddress == nil {
		return ""
	}
	at := b.registryAddress.Addr()
	host, _, _ := net.SplitHostPort(b.cfg.SchemaRegistryListen) // it is bound
	for _, l := range b.bound {
		if l.name == listener && (at.IP.IsUnspecified() || at.IP.Equal(l.net.Addr().(*net.TCPAddr).IP)) {
			host = l.advertised.Host
		}
	}
	scheme := "http://"
	if b.cfg.WebSite.CertFile != "" || web.InheritsTLS(b.describeListeners(), at.AddrPort().Addr().Unmap()) {
		scheme = "https://"
	}
	return scheme + hostPort(host, int32(at.Port))
}
