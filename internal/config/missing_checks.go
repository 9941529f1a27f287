package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file finds the security checks that a configuration asks for, and that klamm would not make. A broker does not
// start without them.

// System properties of Java that ask for a check. They come from KAFKA_OPTS.
const (
	revocationProperty        = "com.sun.net.ssl.checkRevocation"
	allowedModulesProperty    = "org.apache.kafka.allowed.login.modules"
	disallowedModulesProperty = "org.apache.kafka.disallowed.login.modules"
)

// With these settings of Kafka 4.4, an operator accepts that a claim of tokens is not checked.
const (
	anyAudienceKey = "sasl.oauthbearer.allow.unverified.audience"
	anyIssuerKey   = "sasl.oauthbearer.allow.unverified.issuer"
)

// systemCAsKey lets a listener without a trust store accept the client certificates of the system's CAs, as Kafka does.
const systemCAsKey = "klamm.ssl.allow.system.cas"

// missing records a missing check that has no waiver.
func (c *checker) missing(key, format string, args ...any) { c.refuseStart("", key, format, args...) }

// findMissingChecks runs after the listeners were read.
func (c *checker) findMissingChecks(b *Broker) {
	for _, key := range slices.Sorted(maps.Keys(c.set)) {
		switch {
		case isCheckProperty(key), key == anyAudienceKey, key == anyIssuerKey:
			c.used[key] = true
		case key == "zookeeper.ssl.crl.enable" || key == "zookeeper.ssl.ocsp.enable":
			if c.values[key] == true && c.text("zookeeper.connect") != "" {
				c.missing(key, "%s. Replace the CA if a key is stolen, and remove the setting", gapOf(key).reason)
			}
		}
	}
	for _, l := range b.Listeners {
		k, s := listenerKeys{c: c, listener: l.Name}, b.Security[l.Name]
		key, class := k.find("principal.builder.class")
		if class = strings.TrimSpace(class); class != "" && class != brokerIndex["principal.builder.class"].Default {
			c.missing(key, "klamm loads no Java classes, so the clients of listener %s have Kafka's default "+
				"principals. Check that the ACLs name those, and remove the setting", l.Name)
		}
		if s.TLS != nil {
			c.findMissingTLSChecks(k, s.TLS)
		}
		if s.SASL != nil {
			c.findMissingSASLChecks(k, s.SASL)
		}
	}
}

// isCheckProperty reports whether a system property asks for a security check.
func isCheckProperty(name string) bool {
	option, isOption := tokenOptions[name]
	return isOption && option.role != tunes && strings.HasPrefix(name, strimziPrefix) ||
		name == revocationProperty || name == allowedModulesProperty || name == disallowedModulesProperty
}

// tls13Suites are all suites of TLS 1.3 that Go has. It cannot turn any of them off.
var tls13Suites = []string{"TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"}

func (c *checker) findMissingTLSChecks(k listenerKeys, t *TLS) {
	if t.ClientAuth != "none" && t.TrustStore.Location == "" && t.Trusted == "" && c.values[systemCAsKey] != true {
		key, _ := k.find("ssl.client.auth")
		c.refuseStart(systemCAsKey, key, "listener %s has no trust store, so it would accept the client certificates of every "+
			"public CA. Set ssl.truststore.location to the CAs of your clients, or set %s=true", k.listener, systemCAsKey)
	}
	key, algorithm := k.find("ssl.trustmanager.algorithm")
	if !slices.Contains([]string{"", "PKIX", "SUNPKIX", "SUNX509", "X509", "X.509"}, upperTrimmed(algorithm)) {
		c.missing(key, "klamm loads no Java security providers, and accepts every valid certificate of a trusted CA. "+
			"Limit the trust store or ssl.principal.mapping.rules, and remove the setting")
	}
	if upperTrimmed(c.set[revocationProperty]) == "TRUE" && t.Revoked == "" {
		c.missing(revocationProperty, "klamm fetches no CRLs and asks no OCSP responder, so it would accept revoked "+
			"certificates. Set klamm.ssl.crl.location to a file with the CRLs")
	}
	// This is only a warning, because TLS 1.3 has no weak suites.
	hasTLS13 := len(t.Protocols) == 0 || slices.Contains(t.Protocols, "TLSv1.3")
	isLeftOut := func(suite string) bool { return !slices.Contains(t.CipherSuites, suite) }
	if hasTLS13 && len(t.CipherSuites) > 0 && slices.ContainsFunc(tls13Suites, isLeftOut) {
		key, _ := k.find("ssl.cipher.suites")
		c.doubt(key, "%s only limits TLS 1.2, and TLS 1.3 has %s: add them, or set ssl.enabled.protocols=TLSv1.2",
			key, strings.Join(tls13Suites, ", "))
	}
}

func (c *checker) findMissingSASLChecks(k listenerKeys, s *SASL) {
	for _, k.mechanism = range s.Mechanisms {
		c.checkModuleLists(loginModules[k.mechanism])
		if k.mechanism != oauthBearer {
			c.warnOfIgnoredOptions(k, s.Logins[k.mechanism].Options)
			continue
		}
		c.requireClaim(k, len(s.OAuth.Audiences) > 0, audienceKey, anyAudienceKey,
			"tokens that are meant for other services", "the claim aud of this cluster's tokens")
		c.requireClaim(k, s.OAuth.Issuer != "", issuerKey, anyIssuerKey,
			"tokens of every issuer that signs with the same keys", "the claim iss of your provider's tokens")
		c.findIgnoredTokenOptions(k, s)
		key, class := k.find(jwtValidatorKey)
		if class = strings.TrimSpace(class); class != "" && !strings.HasPrefix(class, "org.apache.kafka.common.security.oauthbearer.") {
			c.missing(key, "%s. It checks the signature, times, issuer and audience of a token. "+
				"Remove the setting if that is enough", gapOf(jwtValidatorKey).reason)
		}
		allowed, isRestricted := c.set[allowedURLsKey]
		if isRestricted && s.Token != nil && !slices.Contains(splitEntries(allowed), s.Token.URL) {
			c.missing(allowedURLsKey, "it does not have %s, but the broker gets its own tokens there. "+
				"Add that address, or correct it", tokenURLKey)
		}
	}
}

// requireClaim reports a claim of tokens that is not checked. If the operator has waived it, a warning remains, as in
// Kafka.
func (c *checker) requireClaim(k listenerKeys, isChecked bool, key, waiver, accepted, wanted string) {
	waiverName, waived := k.find(waiver)
	name, _ := k.find(key)
	if _, set := c.set[name]; !set {
		name = "listener.name." + strings.ToLower(k.listener) + "." + key
	}
	switch {
	case isChecked:
	case upperTrimmed(waived) == "TRUE":
		c.doubt(waiverName, "listener %s accepts %s, because of %s=true", k.listener, accepted, waiverName)
	default:
		c.refuseStart(waiver, name, "it has no value, so listener %s would accept %s. Set it to %s, or set %s=true if that is intended",
			k.listener, accepted, wanted, waiver)
	}
}

// checkModuleLists compares a login module with the lists of Kafka's JaasContext.
func (c *checker) checkModuleLists(module string) {
	key, isAllowed := disallowedModulesProperty, !slices.Contains(splitEntries(c.set[disallowedModulesProperty]), module)
	if allowed, set := c.set[allowedModulesProperty]; set {
		key, isAllowed = allowedModulesProperty, slices.Contains(splitEntries(allowed), module)
	}
	if !isAllowed {
		c.missing(key, "it forbids %s, but a listener offers its mechanism. "+
			"Remove that from sasl.enabled.mechanisms, or correct the list", module)
	}
}

// doubt records a warning once, although several listeners may cause it.
func (c *checker) doubt(key, format string, args ...any) {
	if w := (Warning{key, fmt.Sprintf(format, args...)}); !slices.Contains(c.doubts, w) {
		c.doubts = append(c.doubts, w)
	}
}

func upperTrimmed(text string) string { return strings.ToUpper(strings.TrimSpace(text)) }
