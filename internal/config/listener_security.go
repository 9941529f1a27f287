package config

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
)

// ListenerSecurity is how the connections of one listener are secured.
type ListenerSecurity struct {
	TLS  *TLS  // nil without
	SASL *SASL // nil without
}

// TLS is the ssl.* keys of a listener.
type TLS struct {
	KeyStore, TrustStore Store
	KeyPassword          string   // ssl.key.password
	Key, Certificates    string   // ssl.keystore.key and ssl.keystore.certificate.chain, in PEM; instead of a key store
	Trusted              string   // ssl.truststore.certificates, in PEM; instead of a trust store
	ClientAuth           string   // ssl.client.auth: required, requested or none
	Protocols            []string // ssl.enabled.protocols
	CipherSuites         []string // ssl.cipher.suites; empty for Go's choice
	VerifyHost           bool     // ssl.endpoint.identification.algorithm is not empty: of servers this broker connects to
	PrincipalRules       string   // ssl.principal.mapping.rules
	Revoked              string   // klamm.ssl.crl.location: file with lists of revoked certificates; "" for none
}

// Store is a file with keys or certificates.
type Store struct {
	Type     string // PEM, JKS or PKCS12, as configured; the content decides
	Location string // "" for none
	Password string
}

// SASL is the sasl.* keys of a listener.
type SASL struct {
	Mechanisms           []string                 // offered, in order
	Logins               map[string]Login         // by mechanism
	ReauthMax            map[string]time.Duration // connections.max.reauth.ms by mechanism; 0 for no limit
	FailureDelay         time.Duration            // connection.failed.authentication.delay.ms
	InterBrokerMechanism string                   // sasl.mechanism.inter.broker.protocol
	OAuth                *OAuth                   // nil without OAUTHBEARER
	Token                *TokenLogin              // nil unless brokers log in with OAUTHBEARER
	Kerberos             *Kerberos                // nil without GSSAPI
	Ticket               *TicketLogin             // nil unless brokers log in with GSSAPI
}

// Kerberos is the service that clients of a listener get tickets for.
type Kerberos struct {
	Keytab, Principal string   // of the JAAS entry
	Rules             []string // sasl.kerberos.principal.to.local.rules
}

// OAuth is the sasl.oauthbearer.* keys of a listener: the tokens that it accepts.
type OAuth struct {
	JWKS                                   string // sasl.oauthbearer.jwks.endpoint.url
	TrustStore                             Store  // of the authorities for JWKS, from the JAAS entry
	Refresh, RetryBackoff, RetryBackoffMax time.Duration
	ClockSkew                              time.Duration
	Audiences                              []string
	Issuer                                 string
	ScopeClaim, SubClaim                   string
}

// Login is a JAAS entry. It has the broker's own user, and for PLAIN the users that may log in.
type Login struct {
	Username, Password string
	Users              map[string]string // passwords by name, of the options user_NAME
	Options            map[string]string // the other options
}

// ScramLogin is how a broker logs in to the others.
type ScramLogin struct{ Mechanism, User, Password string }

// ScramLogin returns the zero value unless brokers log in to each other with SCRAM.
func (b *Broker) ScramLogin() ScramLogin {
	s := cmp.Or(b.Security[b.InterBrokerListener].SASL, b.Security[b.ControlPlaneListener].SASL)
	if s == nil || !strings.HasPrefix(s.InterBrokerMechanism, "SCRAM-") {
		return ScramLogin{}
	}
	login := s.Logins[s.InterBrokerMechanism]
	return ScramLogin{s.InterBrokerMechanism, login.Username, login.Password}
}

const (
	oauthBearer = "OAUTHBEARER"
	gssapi      = "GSSAPI"
)

// SASLMechanisms are the mechanisms of listeners and of clients.
var SASLMechanisms = []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", oauthBearer, gssapi}

// loginModules are the classes that JAAS entries name, by mechanism.
var loginModules = map[string]string{
	"PLAIN":         "org.apache.kafka.common.security.plain.PlainLoginModule",
	"SCRAM-SHA-256": "org.apache.kafka.common.security.scram.ScramLoginModule",
	"SCRAM-SHA-512": "org.apache.kafka.common.security.scram.ScramLoginModule",
	oauthBearer:     "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule",
	gssapi:          "com.sun.security.auth.module.Krb5LoginModule",
}

// oauthValidators are the names that Kafka's validator of signed tokens has had. Kafka needs the setting, since its
// default accepts tokens without a signature; klamm never does.
var oauthValidators = []string{
	"org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
	"org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
}

// allowedURLsKey is a system property of Kafka: the only addresses that keys of token providers may come from.
const allowedURLsKey = "org.apache.kafka.sasl.oauthbearer.allowed.urls"

// checkListenerSecurity reads the keys of every listener that is not PLAINTEXT and sets them on b.
func (c *checker) checkListenerSecurity(b *Broker) {
	b.Security = map[string]ListenerSecurity{}
	for _, l := range b.Listeners {
		var s ListenerSecurity
		k := listenerKeys{c: c, listener: l.Name}
		if strings.HasSuffix(l.Protocol, "SSL") {
			s.TLS = c.listenerTLS(k)
			// Clients of SASL_SSL have passwords, so only the listener's own key asks them for certificates (KIP-684).
			if key, _ := k.find("ssl.client.auth"); l.Protocol == "SASL_SSL" && key == "ssl.client.auth" && s.TLS.ClientAuth != "none" {
				s.TLS.ClientAuth = "none"
				c.doubts = append(c.doubts, Warning{key, fmt.Sprintf("ssl.client.auth does not apply to listener %s, which has SASL_SSL: to ask its clients for certificates, set listener.name.%s.ssl.client.auth",
					l.Name, strings.ToLower(l.Name))})
			}
		}
		if strings.HasPrefix(l.Protocol, "SASL_") {
			s.SASL = c.listenerSASL(k, l.Name == b.InterBrokerListener || l.Name == b.ControlPlaneListener)
		}
		b.Security[l.Name] = s
	}
	if class := c.text("principal.builder.class"); class != "" && class != brokerIndex["principal.builder.class"].Default {
		c.fault("principal.builder.class",
			"names a Java class that builds principals; klamm cannot load it and does not start without it: remove the key")
	}
	c.findMissingChecks(b)
}

// listenerKeys looks keys up as one listener, and one mechanism of it, has them.
type listenerKeys struct {
	c         *checker
	listener  string
	mechanism string // "" where it does not matter
}

// find returns the key that takes precedence and its text: the mechanism's, the listener's, the general one, its
// default.
func (k listenerKeys) find(key string) (name, text string) {
	prefix := "listener.name." + strings.ToLower(k.listener) + "."
	names := []string{prefix + key, key}
	if k.mechanism != "" {
		names = append([]string{prefix + strings.ToLower(k.mechanism) + "." + key}, names...)
	}
	for _, n := range names {
		if v, set := k.c.set[n]; set {
			k.c.used[n] = true
			return n, v
		}
	}
	if d := brokerIndex[key]; d != nil {
		return key, d.Default
	}
	return key, ""
}

// value parses a key by its definition. For an invalid value it records a fault and returns zero.
func value[T any](k listenerKeys, key string) T {
	name, text := k.find(key)
	var zero T
	d := brokerIndex[key]
	if text == "" && !d.HasDefault {
		return zero
	}
	v, err := d.parse(text)
	if err != nil {
		k.c.fault(name, "%s", err.Allowed)
		return zero
	}
	return v.(T)
}

func (c *checker) listenerTLS(k listenerKeys) *TLS {
	text := func(key string) string { return strings.TrimSpace(value[string](k, key)) }
	t := &TLS{
		KeyStore:    Store{text("ssl.keystore.type"), text("ssl.keystore.location"), value[string](k, "ssl.keystore.password")},
		TrustStore:  Store{text("ssl.truststore.type"), text("ssl.truststore.location"), value[string](k, "ssl.truststore.password")},
		KeyPassword: value[string](k, "ssl.key.password"),
		Key:         text("ssl.keystore.key"), Certificates: text("ssl.keystore.certificate.chain"), Trusted: text("ssl.truststore.certificates"),
		ClientAuth: text("ssl.client.auth"), Protocols: value[[]string](k, "ssl.enabled.protocols"), CipherSuites: value[[]string](k, "ssl.cipher.suites"),
		VerifyHost: text("ssl.endpoint.identification.algorithm") != "", PrincipalRules: text("ssl.principal.mapping.rules"),
		Revoked: text("klamm.ssl.crl.location"),
	}
	keyStore, _ := k.find("ssl.keystore.location")
	switch {
	case t.KeyStore.Location == "" && (t.Key == "" || t.Certificates == ""):
		c.fault(keyStore, "listener %s uses TLS and has no key: set ssl.keystore.location, or ssl.keystore.type=PEM with ssl.keystore.key and ssl.keystore.certificate.chain", k.listener)
	case t.KeyStore.Location != "" && t.Key != "":
		c.fault(keyStore, "only one of ssl.keystore.location and ssl.keystore.key may be set")
	}
	if t.TrustStore.Location != "" && t.Trusted != "" {
		name, _ := k.find("ssl.truststore.location")
		c.fault(name, "only one of ssl.truststore.location and ssl.truststore.certificates may be set")
	}
	if name, class := k.find("ssl.engine.factory.class"); class != "" {
		c.fault(name, "names a Java class; klamm loads none: remove the key")
	}
	return t
}

func (c *checker) listenerSASL(k listenerKeys, betweenBrokers bool) *SASL {
	s := &SASL{Mechanisms: value[[]string](k, "sasl.enabled.mechanisms"), Logins: map[string]Login{}, ReauthMax: map[string]time.Duration{}}
	s.FailureDelay = millis(c.num("connection.failed.authentication.delay.ms"))
	c.used["connection.failed.authentication.delay.ms"] = true
	name, _ := k.find("sasl.enabled.mechanisms")
	if len(s.Mechanisms) == 0 {
		c.fault(name, "listener %s needs a mechanism; supported are %s", k.listener, strings.Join(SASLMechanisms, ", "))
	}
	for _, m := range s.Mechanisms {
		if !slices.Contains(SASLMechanisms, m) {
			c.fault(name, "listener %s cannot offer %s: set sasl.enabled.mechanisms to some of %s", k.listener, m, strings.Join(SASLMechanisms, ", "))
			continue
		}
		c.mechanism(s, listenerKeys{c, k.listener, m}, m)
	}
	if betweenBrokers {
		c.brokerLogin(s, k)
	}
	return s
}

// mechanism reads the keys of one mechanism.
func (c *checker) mechanism(s *SASL, k listenerKeys, m string) {
	s.ReauthMax[m] = max(0, millis(value[int64](k, "connections.max.reauth.ms")))
	for _, class := range []string{"sasl.server.callback.handler.class", "sasl.login.class", "sasl.login.callback.handler.class"} {
		own := append(slices.Clone(ownHandlers[class]), oauthValidators...)
		if name, text := k.find(class); text != "" && !(m == oauthBearer && slices.Contains(own, strings.TrimSpace(text))) {
			next := "remove the key"
			if m == oauthBearer && class == "sasl.server.callback.handler.class" {
				next = fmt.Sprintf("replace the key by %s, %s and %s", jwksKey, issuerKey, audienceKey)
			}
			c.fault(name, "names a Java class that decides who may authenticate; klamm loads none: %s", next)
		}
	}
	name, text := k.find("sasl.jaas.config")
	if m == oauthBearer {
		defer func() { s.OAuth = c.oauth(k, s.Logins[m]) }()
	}
	if m == gssapi {
		defer func() { s.Kerberos = c.kerberos(k, s.Logins[m]) }()
	}
	if strings.TrimSpace(text) == "" {
		if m == "PLAIN" {
			c.fault(name, "listener %s offers PLAIN and has no users: set listener.name.%s.plain.sasl.jaas.config to %s "+
				"required user_NAME=\"password\"; or name a JAAS file with a section KafkaServer in KAFKA_OPTS",
				k.listener, strings.ToLower(k.listener), loginModules[m])
		}
		return
	}
	login, err := parseJAAS(text, loginModules[m])
	if err != nil {
		if _, malformed := ParseLoginModule(text); name == "sasl.jaas.config" && m != "PLAIN" && malformed == nil {
			return // one entry for all mechanisms: it is another one's
		}
		c.fault(name, "%s", err)
		return
	}
	s.Logins[m] = login
	if m == "PLAIN" && len(login.Users) == 0 {
		c.doubts = append(c.doubts, Warning{name, fmt.Sprintf("nobody can authenticate with PLAIN on listener %s: %s needs an option user_NAME=\"password\" of %s for each user", k.listener, name, loginModules[m])})
	}
}

// kerberos reads the keys about tickets.
func (c *checker) kerberos(k listenerKeys, login Login) *Kerberos {
	o := &Kerberos{Keytab: login.Options["keyTab"], Principal: login.Options["principal"], Rules: value[[]string](k, "sasl.kerberos.principal.to.local.rules")}
	if o.Keytab == "" || o.Principal == "" {
		c.fault(fmt.Sprintf("listener.name.%s.gssapi.sasl.jaas.config", strings.ToLower(k.listener)),
			`listener %s offers GSSAPI and has no keytab: set it to %s required useKeyTab=true storeKey=true keyTab="FILE" principal="kafka/HOST@REALM"; or set sasl.enabled.mechanisms to other mechanisms`,
			k.listener, loginModules[gssapi])
		return o
	}
	name, service := k.find("sasl.kerberos.service.name")
	if own, _, _ := strings.Cut(o.Principal, "/"); service != "" && strings.TrimSpace(service) != own {
		c.fault(name, "is not the service of principal %s: clients would get tickets for another one", o.Principal)
	}
	return o
}

// oauth reads the keys about tokens.
func (c *checker) oauth(k listenerKeys, login Login) *OAuth {
	ms := func(key string) time.Duration { return millis(value[int64](k, key)) }
	text := func(key string) string { return strings.TrimSpace(value[string](k, key)) }
	o := &OAuth{
		JWKS:    text("sasl.oauthbearer.jwks.endpoint.url"),
		Refresh: ms("sasl.oauthbearer.jwks.endpoint.refresh.ms"), RetryBackoff: ms("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms"),
		RetryBackoffMax: ms("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"),
		ClockSkew:       time.Duration(value[int64](k, "sasl.oauthbearer.clock.skew.seconds")) * time.Second,
		Audiences:       value[[]string](k, "sasl.oauthbearer.expected.audience"), Issuer: text("sasl.oauthbearer.expected.issuer"),
		ScopeClaim: text("sasl.oauthbearer.scope.claim.name"), SubClaim: text("sasl.oauthbearer.sub.claim.name"),
		TrustStore: Store{Location: login.Options["ssl.truststore.location"], Password: login.Options["ssl.truststore.password"]},
	}
	name, _ := k.find("sasl.oauthbearer.jwks.endpoint.url")
	from, err := url.Parse(o.JWKS)
	allowed, restricted := c.set[allowedURLsKey]
	c.used[allowedURLsKey] = true
	switch {
	case err != nil || !slices.Contains([]string{"https", "http", "file"}, from.Scheme):
		c.fault(name, "listener %s offers OAUTHBEARER and needs the keys that sign its tokens: set it to the https or file address of the token provider's JWKS", k.listener)
	case restricted && !slices.Contains(strings.FieldsFunc(allowed, func(r rune) bool { return r == ',' || r == ' ' }), o.JWKS):
		c.fault(name, "is not among the addresses of %s", allowedURLsKey)
	case o.Refresh <= 0 || o.RetryBackoff <= 0:
		c.fault(name, "sasl.oauthbearer.jwks.endpoint.refresh.ms and .retry.backoff.ms must be above 0")
	}
	return o
}

// brokerLogin checks that this broker can log in to others, and to itself, on the listener.
func (c *checker) brokerLogin(s *SASL, k listenerKeys) {
	name, m := k.find("sasl.mechanism.inter.broker.protocol")
	s.InterBrokerMechanism = strings.TrimSpace(m)
	switch login, known := s.Logins[s.InterBrokerMechanism]; {
	case !slices.Contains(s.Mechanisms, s.InterBrokerMechanism):
		c.fault(name, "brokers cannot authenticate with %s, which listener %s does not offer: set it to one of its sasl.enabled.mechanisms, %s",
			s.InterBrokerMechanism, k.listener, strings.Join(s.Mechanisms, ", "))
	case s.InterBrokerMechanism == oauthBearer:
		s.Token = c.tokenLogin(k)
	case s.InterBrokerMechanism == gssapi:
		service, _, _ := strings.Cut(s.Kerberos.Principal, "/")
		s.Ticket = &TicketLogin{Service: service, Principal: s.Kerberos.Principal, Keytab: s.Kerberos.Keytab, Realms: c.set[krb5FileProperty]}
		c.used[krb5FileProperty] = true
	case !known || login.Username == "" || login.Password == "":
		c.fault(fmt.Sprintf("listener.name.%s.%s.sasl.jaas.config", strings.ToLower(k.listener), strings.ToLower(s.InterBrokerMechanism)),
			"brokers authenticate with %s on listener %s: the entry needs username and password", s.InterBrokerMechanism, k.listener)
	}
}

// tokenLogin reads the keys by which this broker gets its own tokens. They are those of clients.
func (c *checker) tokenLogin(k listenerKeys) *TokenLogin {
	k.mechanism = oauthBearer
	props := map[string]string{}
	for _, key := range tokenLoginKeys {
		_, props[key] = k.find(key)
	}
	login, err := readTokenLogin(props)
	if err != nil {
		c.fault("sasl.mechanism.inter.broker.protocol", "brokers authenticate with OAUTHBEARER on listener %s: %s", k.listener, err)
	}
	return login
}
