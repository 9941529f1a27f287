package config

import (
	"net/url"
	"slices"
	"strings"
)

// WebSite is how browsers reach the web address.
type WebSite struct {
	Console  string `key:"web.console" default:"auto" oneof:"auto,open,off" is:"own" doc:"Who gets the console: with auto, visitors who also reach its Kafka listener; with open, all who reach web.listen; with off, nobody. Metrics, probes and the API stay."`
	Name     string `key:"web.cluster.name" default:"" is:"own" doc:"Name of the cluster in the console's frame and titles, such as prod. Empty: the cluster id."`
	URL      string `key:"web.url" default:"" is:"own" doc:"Address of the console in browsers if it is behind a proxy, such as https://ops.example.net/kafka. Empty: the address in the request."`
	CertFile string `key:"web.tls.cert" default:"" is:"own" doc:"PEM file with the certificate chain of web.listen, for HTTPS. Other machines get the console only that way. Empty: the certificate of the Kafka listener, if that has TLS."`
	KeyFile  string `key:"web.tls.key" default:"" is:"own" doc:"PEM file with the key of web.tls.cert."`

	MetricsToken string `key:"web.metrics.token" default:"" is:"password own" doc:"Bearer token with which /metrics has all series, such as consumer lag, whatever the listeners and ACLs demand."`

	Open         []string `key:"web.open" default:"" is:"own" doc:"What everybody who reaches web.listen gets as User:ANONYMOUS, without a login or TLS: api, metrics or both. Empty: other machines need what the Kafka listener needs."`
	WithoutTLS   bool     `key:"web.without.tls" default:"false" is:"own" doc:"Lets other machines use web.listen by plain HTTP although the Kafka listener has TLS, as for a proxy that ends TLS. With web.tls.cert, the console still needs HTTPS."`
	RegistryOpen bool     `key:"schema.registry.open" default:"false" is:"own" doc:"Lets the schema registry answer at addresses to which its Kafka listener is not bound. It still needs that listener's login and TLS."`
}

// checkWebSite checks the keys of WebSite.
func (c *checker) checkWebSite() {
	if (c.text("web.tls.cert") == "") != (c.text("web.tls.key") == "") {
		c.fault("web.tls.cert", "web.tls.cert and web.tls.key must be set together")
	}
	parts, _ := c.values["web.open"].([]string)
	if slices.ContainsFunc(parts, func(part string) bool { return part != "api" && part != "metrics" }) {
		c.fault("web.open", "must be api, metrics or api,metrics; the console has web.console=open")
	}
	text := c.text("web.url")
	if text == "" {
		return
	}
	at, err := url.Parse(text)
	if err != nil || at.Scheme != "http" && at.Scheme != "https" || at.Host == "" || at.User != nil || at.RawQuery != "" || at.Fragment != "" {
		c.fault("web.url", "must be an address such as https://kafka.example.net or https://ops.example.net/kafka")
	} else if strings.Contains(at.Path, "//") || strings.ContainsFunc(at.EscapedPath(), isOddInPath) {
		c.fault("web.url", "the parts of its path may only have letters, digits, dots, hyphens and underscores")
	}
}

func isOddInPath(r rune) bool {
	return !('a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || strings.ContainsRune("/._-", r))
}
