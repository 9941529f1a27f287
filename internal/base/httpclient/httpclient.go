// Package httpclient makes the transports of all of klamm's HTTP clients, so that each chooses between a proxy and
// none, and says whom it trusts.
package httpclient

import (
	"crypto/tls"
	"net/http"
	"net/url"

	"golang.org/x/net/http/httpproxy"
)

// Direct returns a transport to brokers and their platform, which never uses a proxy. trust is nil for the system's
// CAs. It keeps no connections: the requests are rare, and a broker may be back at another address.
func Direct(trust *tls.Config) *http.Transport {
	return &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true}
}

// Outside returns a transport to a server that a user has named, such as an identity provider or a schema registry. It
// follows HTTP_PROXY, HTTPS_PROXY and NO_PROXY. trust is nil for the system's CAs.
func Outside(trust *tls.Config) *http.Transport {
	// http.ProxyFromEnvironment would return no proxy; see etcdmember.BypassProxies.
	proxyOf := httpproxy.FromEnvironment().ProxyFunc()
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.Proxy = func(r *http.Request) (*url.URL, error) { return proxyOf(r.URL) }
	t.TLSClientConfig = trust.Clone()
	return t
}
