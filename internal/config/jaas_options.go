package config

import (
	"maps"
	"slices"
	"strings"
)

// This file names the options of JAAS entries that klamm ignores. In Java, the handler class decides what an option
// means. klamm loads no handlers, so the options stay behind when an operator removes the class.

const (
	audienceKey = "sasl.oauthbearer.expected.audience"
	issuerKey   = "sasl.oauthbearer.expected.issuer"
	jwksKey     = "sasl.oauthbearer.jwks.endpoint.url"
	subClaimKey = "sasl.oauthbearer.sub.claim.name"
	// trustOption is an option of the JAAS entry, and not the listener's setting of that name.
	trustOption = "ssl.truststore.location"

	strimziPrefix = "oauth."
)

// optionRole is what an option does in the handler that knows it.
type optionRole int

const (
	decides  optionRole = iota // it decides which tokens are valid, or whose they are
	switches                   // it turns such a check on or off
	tunes                      // it cannot refuse a token
)

// tokenOption is an option for OAUTHBEARER that klamm ignores.
type tokenOption struct {
	role    optionRole
	setting string // that does the same in klamm; "" for none
	same    bool   // the setting must have the option's value to replace it
}

// tokenOptions has the options of Strimzi's handlers, of Kafka's handler for unsigned tokens, of Kafka's connections
// to a provider, and of Confluent's handlers. Any other option may be a check of somebody's own handler, so it counts
// as one that decides.
var tokenOptions = map[string]tokenOption{
	"oauth.valid.issuer.uri":            {decides, issuerKey, true},
	"oauth.check.issuer":                {switches, issuerKey, false},
	"oauth.check.audience":              {switches, audienceKey, false},
	"oauth.jwks.endpoint.uri":           {decides, jwksKey, true},
	"oauth.username.claim":              {decides, subClaimKey, true},
	"oauth.ssl.truststore.location":     {decides, trustOption, false},
	"oauth.ssl.truststore.certificates": {decides, trustOption, false},
	"oauth.check.access.token.type":     {role: switches},
	"oauth.custom.claim.check":          {role: decides},
	"oauth.valid.token.type":            {role: decides},
	"oauth.introspection.endpoint.uri":  {role: decides},
	"oauth.username.prefix":             {role: decides},
	"oauth.jwks.expiry.seconds":         {role: decides},
	"oauth.jwks.refresh.seconds":        {tunes, "sasl.oauthbearer.jwks.endpoint.refresh.ms", false},
	"oauth.token.endpoint.uri":          {tunes, tokenURLKey, false},
	"oauth.client.id":                   {tunes, "sasl.oauthbearer.client.credentials.client.id", false},
	"oauth.client.secret":               {tunes, "sasl.oauthbearer.client.credentials.client.secret", false},
	"oauth.scope":                       {tunes, "sasl.oauthbearer.scope", false},

	"unsecuredValidatorPrincipalClaimName":   {decides, subClaimKey, true},
	"unsecuredValidatorRequiredScope":        {role: decides},
	"unsecuredValidatorScopeClaimName":       {tunes, "sasl.oauthbearer.scope.claim.name", false},
	"unsecuredValidatorAllowableClockSkewMs": {tunes, "sasl.oauthbearer.clock.skew.seconds", false},

	"ssl.truststore.certificates": {decides, trustOption, false},

	"publicKeyPath": {decides, jwksKey, false},
}

// tuningTokenOptions are patterns of further options that cannot refuse a token. Without a fallback claim, klamm
// refuses more tokens, and not fewer.
const tuningTokenOptions = "oauth.*.timeout.seconds oauth.http.* oauth.jwks.refresh.* oauth.jwks.ignore.key.use " +
	"oauth.fallback.* oauth.groups.* oauth.userinfo.* oauth.access.token* oauth.refresh.token* oauth.client.* " +
	"oauth.password.* oauth.server.bearer.* oauth.sasl.extension.* oauth.audience oauth.max.token.expiry.seconds " +
	"oauth.config.id oauth.enable.metrics oauth.fail.fast oauth.include.accept.header oauth.crypto.* " +
	"oauth.validation.skip.type.check oauth.ssl.* ssl.key* ssl.endpoint.identification.algorithm ssl.protocol " +
	"metadataServerUrls"

// quietOptions has patterns of the options that klamm reads, or whose effect it has anyway, by mechanism.
var quietOptions = map[string]string{
	oauthBearer: "clientId clientSecret scope extension_* ssl.truststore.location ssl.truststore.password " +
		"ssl.truststore.type unsecuredLogin*",
	gssapi: "useKeyTab storeKey keyTab principal serviceName debug doNotPrompt isInitiator refreshKrb5Config " +
		"renewTGT useTicketCache",
}

func tokenOptionOf(name string) tokenOption {
	if o, known := tokenOptions[name]; known {
		return o
	}
	if matchesAny(tuningTokenOptions, name) {
		return tokenOption{role: tunes}
	}
	return tokenOption{role: decides}
}

// ignoredOptions returns the sorted names of the options that klamm ignores.
func ignoredOptions(mechanism string, options map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(options)), func(name string) bool {
		return matchesAny(quietOptions[mechanism]+" serviceName", name)
	})
}

// describeOptions lists options with the settings that replace them.
func describeOptions(names []string) string {
	parts := slices.Clone(names)
	for i, name := range names {
		switch setting := tokenOptionOf(name).setting; setting {
		case "":
		case trustOption:
			parts[i] += " (use the JAAS option " + setting + ")"
		default:
			parts[i] += " (use " + setting + ")"
		}
	}
	return strings.Join(parts, ", ")
}

// warnOfIgnoredOptions is for the mechanisms with passwords or tickets. There, only a handler class can give an option
// a meaning, and without it the listener accepts fewer clients, and not more.
func (c *checker) warnOfIgnoredOptions(k listenerKeys, options map[string]string) {
	if names := ignoredOptions(k.mechanism, options); len(names) > 0 {
		key, _ := k.find(jaasKey)
		c.doubt(key, "klamm ignores these options of %s: %s", key, strings.Join(names, ", "))
	}
}

// findIgnoredTokenOptions reports the options that ask for a check which the listener does not make, and warns of the
// others. Strimzi's handlers also read theirs from system properties and variables.
func (c *checker) findIgnoredTokenOptions(k listenerKeys, s *SASL) {
	key, _ := k.find(jaasKey)
	options := s.Logins[oauthBearer].Options
	var checks, others []string
	for _, name := range ignoredOptions(oauthBearer, options) {
		switch {
		case tokenOptionOf(name).isMissing(options[name], k, s.OAuth):
			checks = append(checks, name)
		case s.Token == nil || !strings.HasPrefix(name, "ssl."): // those apply to the token endpoint
			others = append(others, name)
		}
	}
	const next = "Remove each option when a setting replaces it, or if you can do without its check"
	if len(checks) > 0 {
		c.missing(key, "klamm ignores these options when it checks tokens: %s. %s", describeOptions(checks), next)
	}
	if len(others) > 0 {
		c.doubt(key, "klamm ignores these options of %s: %s", key, describeOptions(others))
	}
	for _, name := range slices.Sorted(maps.Keys(c.set)) {
		if o, known := tokenOptions[name]; known && isCheckProperty(name) && o.isMissing(c.set[name], k, s.OAuth) {
			c.missing(name, "klamm ignores Strimzi's option %s, also as the variable %s. %s",
				describeOptions([]string{name}), strimziVariable(name), next)
		}
	}
}

// isMissing reports whether an option with a value asks for a check that no setting of the listener makes.
func (o tokenOption) isMissing(value string, k listenerKeys, accepted *OAuth) bool {
	value = strings.TrimSpace(value)
	switch {
	case o.role == tunes, value == "":
		return false
	case o.role == switches && slices.Contains([]string{"FALSE", "NO", "N", "0"}, upperTrimmed(value)):
		return false
	case o.setting == "":
		return true
	case o.setting == trustOption:
		return accepted.TrustStore.Location == "" && strings.HasPrefix(accepted.JWKS, "https:")
	}
	_, setting := k.find(o.setting)
	setting = strings.TrimSpace(setting)
	return setting == "" || o.same && setting != value
}

// strimziVariable returns the variable from which Strimzi's handlers read an option.
func strimziVariable(option string) string {
	return strings.ToUpper(strings.ReplaceAll(option, ".", "_"))
}

// addStrimziVariables adds the options that are set as variables. A system property has precedence, as in Strimzi.
func (p systemProperties) addStrimziVariables(env []string) {
	for _, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		option := strings.ToLower(strings.ReplaceAll(name, "_", "."))
		if _, set := p[option]; !set && strings.HasPrefix(option, strimziPrefix) && isCheckProperty(option) {
			p[option] = value
		}
	}
}
