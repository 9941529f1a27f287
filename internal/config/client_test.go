package config

import (
	"strings"
	"testing"
)

func TestClientsReadTheSettingsOfTokens(t *testing.T) {
	const jaas = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "
	parse := func(set ...string) (Client, error) {
		props := map[string]string{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER"}
		for i := 0; i < len(set); i += 2 {
			props[set[i]] = set[i+1]
		}
		return ParseClient(props)
	}
	const at, id, secret = tokenURLKey, "sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.credentials.client.secret"
	c, err := parse(at, "https://sso.example.org/token", id, "new", "sasl.login.callback.handler.class", ownHandlers["sasl.login.callback.handler.class"][1],
		"sasl.jaas.config", jaas+`clientId="old" clientSecret='s3' scope="a b" extension_logicalCluster="lkc-1" ssl.truststore.location="/ca.pem";`)
	if err != nil {
		t.Fatal(err)
	}
	l := c.Token
	if l.ClientID != "new" || l.ClientSecret != "s3" || l.Scope != "a b" || l.Extensions["logicalCluster"] != "lkc-1" || l.TLS == nil || l.TLS.TrustStore.Location != "/ca.pem" || !l.TLS.VerifyHost {
		t.Errorf("the login is %+v", l)
	}
	if c, err := parse(at, "file:/run/token", "sasl.jaas.config", jaas+";"); err != nil || c.Token.URL != "file:/run/token" {
		t.Errorf("a token in a file: %+v, %v", c.Token, err)
	}
	for _, c := range []struct {
		want string
		set  []string
	}{
		{"https address of the provider", nil},
		{"https address of the provider", []string{at, "/run/token"}},
		{"needs client credentials", []string{at, "https://sso.example.org/token", id, "a"}},
		{"org.example.Handler, which klamm cannot load", []string{at, "file:/t", "sasl.login.callback.handler.class", "org.example.Handler"}},
		{"JwtBearerJwtRetriever, which klamm cannot load", []string{at, "file:/t", "sasl.oauthbearer.jwt.retriever.class", "org.apache.kafka.common.security.oauthbearer.JwtBearerJwtRetriever"}},
		{"sasl.jaas.config is not valid", []string{at, "file:/t", "sasl.jaas.config", `PlainLoginModule required username="a" password="hidden";`}},
		{"extension_auth", []string{at, "file:/t", "sasl.jaas.config", jaas + `extension_auth="x";`}},
	} {
		if _, err := parse(c.set...); err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%q: error %v, want %q", c.set, err, c.want)
		}
	}
}
