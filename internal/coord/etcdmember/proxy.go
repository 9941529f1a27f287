package etcdmember

import (
	"net/http"
	"net/url"
	"os"

	"golang.org/x/net/http/httpproxy"
)

// BypassProxies keeps the traffic between members away from proxies. A program must call it before any use of HTTP.
//
// HTTP_PROXY and HTTPS_PROXY are meant for services outside, such as an identity provider, and Docker may set them in
// every container. But etcd builds its transports between members with http.ProxyFromEnvironment, and uses one of them
// before klamm can change it. That function reads the variables once. So it gets no proxy, and the real values go
// to http.DefaultTransport.
func BypassProxies() {
	wanted := httpproxy.FromEnvironment()
	if wanted.HTTPProxy == "" && wanted.HTTPSProxy == "" {
		return
	}
	proxyOf := wanted.ProxyFunc()
	http.DefaultTransport.(*http.Transport).Proxy = func(r *http.Request) (*url.URL, error) { return proxyOf(r.URL) }

	const exceptions = "NO_PROXY"
	before, set := os.LookupEnv(exceptions)
	_ = os.Setenv(exceptions, "*") // these calls only fail for invalid names
	_, _ = http.ProxyFromEnvironment(&http.Request{URL: &url.URL{}})
	if set {
		_ = os.Setenv(exceptions, before)
	} else {
		_ = os.Unsetenv(exceptions)
	}
}
