package certs

import (
	"crypto/tls"
	"crypto/x509"
	"slices"

	"klamm/internal/config"
)

// Outside returns the configuration of HTTPS connections to servers outside the cluster. It trusts the system's CAs,
// Java's trust store in KAFKA_OPTS, and the given trust stores. It is nil if there are only the system's. A store that
// cannot be read is left out with a warning, because the server may not need it.
func Outside(warn func(string), stores ...config.TLS) *tls.Config {
	stores = slices.DeleteFunc(append([]config.TLS{config.JavaTrustStore()}, stores...), func(s config.TLS) bool {
		return s.TrustStore.Location == "" && s.Trusted == ""
	})
	if len(stores) == 0 {
		return nil
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool()
	}
	for _, s := range stores {
		trusted, err := Trusted(&s, warn)
		if err != nil {
			warn(err.Error())
		}
		for _, c := range trusted {
			pool.AddCert(c)
		}
	}
	return &tls.Config{RootCAs: pool}
}
