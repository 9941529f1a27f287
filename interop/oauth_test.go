//go:build interop

package interop

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

// tokenProvider is a small provider of tokens. Its keys are at /keys, and /token returns a token for a client's id and
// secret (RFC 6749, client credentials).
type tokenProvider struct {
	t      *testing.T
	url    string
	key    *ecdsa.PrivateKey
	life   time.Duration
	issued atomic.Int64
}

const clientSecret = "the secret of all clients"

func startTokenProvider(t *testing.T) *tokenProvider {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	p := &tokenProvider{t: t, key: key, life: time.Minute}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /keys", func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: "k", Algorithm: "ES256", Use: "sig"}}})
	})
	mux.HandleFunc("POST /token", func(w http.ResponseWriter, r *http.Request) {
		id, secret, ok := r.BasicAuth()
		if !ok || secret != clientSecret && secret != strings.ReplaceAll(clientSecret, " ", "+") {
			http.Error(w, `{"error":"invalid_client"}`, http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]any{"access_token": p.token(id, "kafka"), "token_type": "Bearer", "expires_in": int(p.life.Seconds())})
	})
	srv := httptest.NewServer(mux)
	t.Cleanup(srv.Close)
	p.url = srv.URL
	return p
}

func (p *tokenProvider) token(subject, audience string) string {
	p.issued.Add(1)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: p.key, KeyID: "k"}}, nil)
	if err != nil {
		p.t.Error(err)
		return ""
	}
	now := time.Now()
	text, err := jwt.Signed(signer).Claims(map[string]any{"sub": subject, "iss": p.url, "aud": audience, "scope": "kafka", "iat": now.Unix(), "exp": now.Add(p.life).Unix()}).Serialize()
	if err != nil {
		p.t.Error(err)
	}
	return text
}

// Java, librdkafka and franz-go log in with tokens, and each has the subject of its token as principal.
func TestClientsLogInWithTokensOfAProvider(t *testing.T) {
	p := startTokenProvider(t)
	b := startBroker(t, "listeners=PLAINTEXT://127.0.0.1:0,SSO://127.0.0.1:0", "inter.broker.listener.name=PLAINTEXT",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSO:SASL_PLAINTEXT", "listener.name.sso.sasl.enabled.mechanisms=OAUTHBEARER",
		"listener.name.sso.oauthbearer.sasl.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
		"sasl.oauthbearer.jwks.endpoint.url="+p.url+"/keys", "sasl.oauthbearer.expected.audience=kafka", "sasl.oauthbearer.expected.issuer="+p.url,
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS;User:java;User:librdkafka;User:franz",
		"offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0")
	sso := b.Listener("SSO")

	t.Run("franz-go", func(t *testing.T) {
		p.life = 6 * time.Second
		defer func() { p.life = time.Minute }()
		cl := tokenClient(t, sso, func() string { return p.token("franz", "kafka") })
		issued := p.issued.Load()
		// The client logs in again on its connections before its tokens expire (KIP-368).
		for end := time.Now().Add(10 * time.Second); time.Now().Before(end); {
			if err := cl.Ping(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(100 * time.Millisecond)
		}
		if p.issued.Load() < issued+2 {
			t.Error("the client kept its first token")
		}
		if n := strings.Count(b.Log.Tail(200), "the client did not repeat its authentication in time"); n > 0 {
			t.Errorf("%d connections were closed at the end of a token", n)
		}
	})
	t.Run("tokens for others", func(t *testing.T) {
		for fact, token := range map[string]string{"for another audience": p.token("franz", "web"), "of another provider": startTokenProvider(t).token("franz", "kafka")} {
			if err := tokenClient(t, sso, func() string { return token }).Ping(t.Context()); !errors.Is(err, kerr.SaslAuthenticationFailed) && !strings.Contains(errText(err), "invalid_token") {
				t.Errorf("a token %s: %v", fact, err)
			}
		}
	})
	t.Run("librdkafka", func(t *testing.T) {
		command(t, testcluster.Installed(t, "INTEROP_PYTHON"), "testdata/oauth.py", sso, p.url+"/token", "librdkafka", clientSecret, "python").ok(t)
	})
	t.Run("Java", func(t *testing.T) {
		config := filepath.Join(b.Dir, "client.properties")
		text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=" + p.url + "/token\n" +
			"sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler\n" +
			`sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required clientId="java" clientSecret="` + clientSecret + `";` + "\n"
		if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv("JAVA_TOOL_OPTIONS", "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls="+p.url+"/token")
		k := newKafkaTools(t, testcluster.Installed(t, "KAFKA_JARS_3_9_1"), b, false)
		k.run("", "org.apache.kafka.tools.TopicCommand", "--bootstrap-server", sso, "--command-config", config, "--create", "--topic", "java").ok(t)
	})
}

func tokenClient(t *testing.T, addr string, token func() string) *kgo.Client {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.RetryTimeout(5*time.Second), kgo.SASL(oauth.Oauth(func(context.Context) (oauth.Auth, error) { return oauth.Auth{Token: token()}, nil })))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}
