package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestNoSecurityCheckIsDroppedInSilence(t *testing.T) {
	const (
		own  = "listener.name.sso."
		jaas = own + "oauthbearer.sasl.jaas.config"
	)
	options := func(text string) string { return jaas + "=" + loginModules[oauthBearer] + " required " + text + ";" }
	for fact, c := range map[string]struct {
		settings, env []string
		missing       map[string][]string // parts of the reason, by key
		warning       string
	}{
		"all checks": {},
		"no audience and no issuer": {settings: []string{audienceKey + "=", issuerKey + "="},
			missing: map[string][]string{audienceKey: {"other services", anyAudienceKey}, issuerKey: {"every issuer"}}},
		"a listener's empty audience": {settings: []string{own + "oauthbearer." + audienceKey + "="},
			missing: map[string][]string{own + "oauthbearer." + audienceKey: {"listener SSO"}},
			warning: "has no effect in klamm: " + audienceKey},
		"a waived audience": {settings: []string{audienceKey + "=", own + anyAudienceKey + "=TRUE"},
			warning: "listener SSO accepts tokens that are meant for other services"},
		"a waiver that is not true": {settings: []string{issuerKey + "=", anyIssuerKey + "=yes"},
			missing: map[string][]string{issuerKey: nil}},
		"Strimzi's checks without settings": {
			settings: []string{audienceKey + "=", anyAudienceKey + "=true",
				options(`oauth.valid.issuer.uri="https://geheim" oauth.check.audience="true" oauth.custom.claim.check="x"`)},
			missing: map[string][]string{jaas: {"oauth.valid.issuer.uri (use " + issuerKey + ")",
				"oauth.check.audience (use " + audienceKey + ")", "oauth.custom.claim.check,"}},
			warning: "other services"},
		"Strimzi's checks with settings": {
			settings: []string{options(`oauth.valid.issuer.uri="https://sso" oauth.check.audience="true" ` +
				`oauth.check.access.token.type="false" oauth.client.secret="geheim" oauth.read.timeout.seconds="5"`)},
			warning: "oauth.check.audience (use " + audienceKey + "), oauth.client.secret"},
		"Strimzi's variables": {
			env: []string{"OAUTH_USERNAME_CLAIM=email", "OAUTH_VALID_ISSUER_URI=https://sso", "OAUTH_CLIENT_SECRET=geheim",
				"KAFKA_OPTS=-Doauth.custom.claim.check=x"},
			missing: map[string][]string{"oauth.username.claim": {subClaimKey, "OAUTH_USERNAME_CLAIM"},
				"oauth.custom.claim.check": nil}},
		"Kafka's own options": {settings: []string{options(`clientId="a" unsecuredLoginStringClaim_sub="a"`)}},
		"a required scope": {settings: []string{options(`unsecuredValidatorRequiredScope="kafka"`)},
			missing: map[string][]string{jaas: {"unsecuredValidatorRequiredScope"}}},
		"Confluent's key": {settings: []string{options(`publicKeyPath="/mds.pem"`)}, warning: "publicKeyPath (use " + jwksKey},
		"an option of an unknown handler": {settings: []string{options(`allowedTenant="geheim"`)},
			missing: map[string][]string{jaas: {"allowedTenant"}}},
		"the provider's CA in PEM": {settings: []string{options(`ssl.truststore.certificates="geheim"`)},
			missing: map[string][]string{jaas: {"use the JAAS option ssl.truststore.location"}}},
		"tokens over PLAIN": {
			settings: []string{own + "sasl.enabled.mechanisms=PLAIN",
				own + "plain.sasl.jaas.config=" + loginModules["PLAIN"] + ` required user_a="geheim" oauth.check.audience="true";`},
			warning: "ignores these options of " + own + "plain.sasl.jaas.config: oauth.check.audience"},
		"a listener's principal builder": {settings: []string{own + "principal.builder.class=com.example.Builder"},
			missing: map[string][]string{own + "principal.builder.class": {"default principals"}}},
		"a validator of one's own": {settings: []string{own + "oauthbearer." + jwtValidatorKey + "=com.example.Strict"},
			missing: map[string][]string{own + "oauthbearer." + jwtValidatorKey: {"no Java classes"}}},
		"certificates without a trust store": {settings: []string{own + "ssl.client.auth=required"},
			missing: map[string][]string{own + "ssl.client.auth": {"every public CA"}}},
		"certificates with the JVM's trust store": {settings: []string{own + "ssl.client.auth=required"},
			env: []string{"KAFKA_OPTS=-Djavax.net.ssl.trustStore=/ca.jks"}},
		"a provider's trust manager": {settings: []string{"ssl.trustmanager.algorithm=Spiffe"},
			missing: map[string][]string{"ssl.trustmanager.algorithm": {"security providers"}}},
		"revocation by the JVM": {env: []string{"KAFKA_OPTS=-D" + revocationProperty + "=true"},
			missing: map[string][]string{revocationProperty: {"klamm.ssl.crl.location"}}},
		"revocation by a file": {settings: []string{"klamm.ssl.crl.location=/crl.pem"},
			env: []string{"KAFKA_OPTS=-D" + revocationProperty + "=true"}},
		"a forbidden module": {env: []string{"KAFKA_OPTS=-D" + allowedModulesProperty + "=" + loginModules["PLAIN"]},
			missing: map[string][]string{allowedModulesProperty: {"OAuthBearerLoginModule"}}},
		"a token endpoint that is not allowed": {
			settings: []string{"inter.broker.listener.name=SSO", "sasl.mechanism.inter.broker.protocol=OAUTHBEARER",
				tokenURLKey + "=file:///token", allowedURLsKey + "=https://sso/keys"},
			missing: map[string][]string{allowedURLsKey: {tokenURLKey}}},
		"suites without TLS 1.3": {settings: []string{"ssl.cipher.suites=TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"},
			warning: "only limits TLS 1.2"},
	} {
		b, warnings, err := load("", append([]string{
			"listeners=PLAINTEXT://h:1,SSO://h:2", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSO:SASL_SSL",
			"ssl.keystore.location=/key.pem", own + "sasl.enabled.mechanisms=OAUTHBEARER", jwksKey + "=https://sso/keys",
			audienceKey + "=kafka", issuerKey + "=https://sso",
		}, c.settings...), c.env, machineWith())
		if err != nil {
			t.Errorf("%s: the settings are not valid: %v", fact, err)
			continue
		}
		got := problemsByKey(b.refusals)
		if !slices.Equal(slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(c.missing))) {
			t.Errorf("%s: missing are %q, want %q", fact, got, c.missing)
		}
		for key, parts := range c.missing {
			for _, part := range parts {
				if !strings.Contains(got[key], part) {
					t.Errorf("%s: %q lacks %q", fact, got[key], part)
				}
			}
		}
		if text := fmt.Sprint(warnings); !strings.Contains(text, c.warning) || c.warning == "" && len(warnings) > 0 {
			t.Errorf("%s: the warnings are %s, want %q", fact, text, c.warning)
		}
		if text := fmt.Sprint(got, warnings); strings.Contains(text, "geheim") {
			t.Errorf("%s: the value of an option is in %s", fact, text)
		}
	}
}

func problemsByKey(faults []Fault) map[string]string {
	problems := map[string]string{}
	for _, f := range faults {
		problems[f.Key] += f.String()
	}
	return problems
}

func TestAListenerWithOnlyAJWKSLacksTwoChecks(t *testing.T) {
	b, _, err := FromProperties(over(map[string]string{"sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER", jwksKey: "https://a/keys"}))
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"listener.name.sasl_ssl." + audienceKey, "listener.name.sasl_ssl." + issuerKey}
	if got := slices.Sorted(maps.Keys(problemsByKey(b.refusals))); !slices.Equal(got, want) {
		t.Errorf("missing are %v, want %v", got, want)
	}
}

func TestACommandNamesTheOptionsOfStrimziThatItIgnores(t *testing.T) {
	got := ClientWarnings(map[string]string{"security.protocol": "SASL_SSL",
		jaasKey: loginModules[oauthBearer] + ` required scope="a" oauth.ssl.truststore.location="/ca.p12";`})
	if len(got) != 1 || !strings.HasSuffix(got[0], ": oauth.ssl.truststore.location (use the JAAS option "+trustOption+")") {
		t.Errorf("the warnings are %q", got)
	}
}
