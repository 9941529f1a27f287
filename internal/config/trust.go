package config

import (
	"os"
	"slices"
	"strings"
)

// JavaTrustStore returns the trust store that the options of a JVM name in this process's environment.
func JavaTrustStore() TLS {
	p := systemPropertiesOf(os.Environ())
	return TLS{TrustStore: Store{Location: p["javax.net.ssl.trustStore"], Password: p["javax.net.ssl.trustStorePassword"]}}
}

// TrustStoreOf returns the trust store of ssl.truststore.*, whether or not a Kafka connection uses TLS.
func TrustStoreOf(props map[string]string) TLS {
	text := func(key string) string { return strings.TrimSpace(props["ssl.truststore."+key]) }
	return TLS{TrustStore: Store{text("type"), text("location"), text("password")}, Trusted: text("certificates")}
}

// TrustStores returns the broker's ssl.truststore.*, and the trust stores for its identity providers.
func (b *Broker) TrustStores() []TLS {
	stores := []TLS{TrustStoreOf(b.explicit)}
	for _, l := range b.Listeners {
		if s := b.Security[l.Name].SASL; s != nil && s.OAuth != nil {
			stores = append(stores, TLS{TrustStore: s.OAuth.TrustStore})
		}
	}
	return stores
}

// OutsideTrustStores returns the trust stores that the broker uses for identity providers and a schema registry.
func (b *Broker) OutsideTrustStores() []TLS {
	stores := b.TrustStores()
	if b.WebOIDC.Issuer == "" && b.WebSchemaRegistry == "" {
		stores = stores[1:] // only the console uses the broker's own
	}
	if len(stores) > 0 {
		stores = append(stores, JavaTrustStore())
	}
	return slices.DeleteFunc(stores, func(s TLS) bool { return s.TrustStore.Location == "" && s.Trusted == "" })
}
