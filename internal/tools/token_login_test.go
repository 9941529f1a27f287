package tools_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/twmb/franz-go/pkg/sr"

	"klamm/internal/compat/kafkatool"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/clientprops"
	"klamm/internal/tools/ops"
)

// klamm's own commands and Kafka's tools log in with tokens of a provider, and with a token in a file. The broker logs
// in to itself with tokens, too. Without that, no topic would get a leader.
func TestToolsLogInWithTokens(t *testing.T) {
	t.Parallel()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: key, KeyID: "k"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	token := func(user, audience string) string {
		text, err := jwt.Signed(signer).Claims(map[string]any{"sub": user, "iss": "sso", "aud": audience, "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix()}).Serialize()
		if err != nil {
			t.Error(err)
		}
		return text
	}
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, secret, _ := r.BasicAuth()
		if secret != "secret" {
			http.Error(w, `{"error":"invalid_client"}`, http.StatusUnauthorized)
			return
		}
		fmt.Fprintf(w, `{"access_token":%q,"expires_in":3600}`, token(user, "kafka"))
	}))
	defer provider.Close()
	dir := t.TempDir()
	write := func(name string, text []byte) string {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return "file://" + file
	}
	keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: "k", Algorithm: "ES256", Use: "sig"}}})
	if err != nil {
		t.Fatal(err)
	}
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{
		"listeners": "SSO://127.0.0.1:0,PLAINTEXT://127.0.0.1:0", "listener.security.protocol.map": "SSO:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT",
		"inter.broker.listener.name": "SSO", "listener.name.sso.sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER",
		"sasl.oauthbearer.token.endpoint.url":                             provider.URL,
		"listener.name.sso.oauthbearer.sasl.login.callback.handler.class": "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
		"listener.name.sso.oauthbearer.sasl.jaas.config":                  `org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required clientId="broker" clientSecret="secret";`,
		"sasl.oauthbearer.jwks.endpoint.url":                              write("keys.json", keys), "sasl.oauthbearer.expected.audience": "kafka",
		"sasl.oauthbearer.expected.issuer": "sso",
		"schema.registry.listen":           "127.0.0.1:0", "offsets.topic.replication.factor": "1",
	}))
	for audience, isValid := range map[string]bool{"kafka": true, "mail": false} {
		registry, err := sr.NewClient(sr.URLs(r.Registry), sr.BearerToken(token("app", audience)))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := registry.Subjects(t.Context()); (err == nil) != isValid {
			t.Errorf("the schema registry, with a token for %s: %v", audience, err)
		}
	}
	client := func(more ...string) string {
		props := map[string]string{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url": provider.URL,
			"sasl.oauthbearer.client.credentials.client.id": "app", "sasl.oauthbearer.client.credentials.client.secret": "secret"}
		for i := 0; i < len(more); i += 2 {
			props[more[i]] = more[i+1]
		}
		return writeProperties(t, props)
	}
	list := func(file string) error {
		opts, err := clientprops.Options(file)
		if err != nil {
			return err
		}
		c, err := ops.Open(t.Context(), []string{r.Addr}, opts...)
		if err != nil {
			return err
		}
		defer c.Close()
		_, err = c.Transactions(t.Context())
		return err
	}
	const at = "sasl.oauthbearer.token.endpoint.url"
	for _, c := range []struct{ fact, file, want string }{
		{"client credentials", client(), ""},
		{"a token in a file", client(at, write("token", []byte(token("app", "kafka")+"\n"))), ""},
		{"a wrong secret", client("sasl.oauthbearer.client.credentials.client.secret", "x"), "could not get a token from " + provider.URL + ": status 401"},
		{"a token for another service", client(at, write("other", []byte(token("app", "mail")))), "the brokers refuse the credentials: Authentication failed: the token is not valid"},
	} {
		err := list(c.file)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.fact, err, c.want)
		}
	}
	var stdout, stderr strings.Builder
	if exit := kafkatool.Main(t.Context(), "kafka-topics.sh", []string{"--bootstrap-server", r.Addr, "--command-config", client(), "--create", "--topic", "t"}, nil, &stdout, &stderr); exit != 0 {
		t.Errorf("kafka-topics.sh: exit %d\n%s%s", exit, stdout.String(), stderr.String())
	}
}
