package tools_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/testkit/testbroker"
)

// identityProvider is a small OpenID Connect provider at which everybody is anna.
type identityProvider struct {
	*httptest.Server
	token            func(audience string, more map[string]any) string
	nonce, challenge atomic.Value // of the last request
	wrongNonce       atomic.Bool
	codes            atomic.Int32 // exchanged for tokens
	brief            atomic.Bool  // access tokens of a sign-in have expired, and must be refreshed
	scope, prompt    atomic.Value // of the last request
	foreign          atomic.Bool  // access tokens are for the provider's own services, unless a scope names the brokers
	revoked          atomic.Bool  // refresh tokens are refused
	fleeting         atomic.Bool  // refreshed tokens expire so soon that each use refreshes them again
	refreshed        atomic.Int32
}

func startIdentityProvider(t *testing.T) *identityProvider {
	t.Helper()
	p := newIdentityProvider(t)
	p.Start()
	return p
}

func newIdentityProvider(t *testing.T) *identityProvider {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: key, KeyID: "k"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	p := &identityProvider{}
	token := func(audience string, more map[string]any) string {
		claims := map[string]any{"sub": "anna", "iss": p.URL, "aud": audience, "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix()}
		for k, v := range more {
			claims[k] = v
		}
		text, err := jwt.Signed(signer).Claims(claims).Serialize()
		if err != nil {
			t.Error(err)
		}
		return text
	}
	answer := func(w http.ResponseWriter, v any) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(v)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, map[string]any{"issuer": p.URL, "authorization_endpoint": p.URL + "/authorize", "token_endpoint": p.URL + "/token", "jwks_uri": p.URL + "/keys",
			"id_token_signing_alg_values_supported": []string{"ES256"}})
	})
	mux.HandleFunc("GET /keys", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: "k", Algorithm: "ES256", Use: "sig"}}})
	})
	mux.HandleFunc("GET /authorize", func(w http.ResponseWriter, r *http.Request) {
		q := r.URL.Query()
		if q.Get("client_id") != "console" || q.Get("code_challenge_method") != "S256" {
			t.Errorf("the console asks for %s", r.URL)
		}
		p.scope.Store(q.Get("scope"))
		p.prompt.Store(q.Get("prompt"))
		p.nonce.Store(q.Get("nonce"))
		p.challenge.Store(q.Get("code_challenge"))
		http.Redirect(w, r, q.Get("redirect_uri")+"?code=c&state="+url.QueryEscape(q.Get("state")), http.StatusFound)
	})
	mux.HandleFunc("POST /token", func(w http.ResponseWriter, r *http.Request) {
		if r.PostFormValue("grant_type") == "refresh_token" && r.PostFormValue("refresh_token") == "again" && !p.revoked.Load() {
			p.refreshed.Add(1)
			claims := map[string]any{}
			if p.fleeting.Load() {
				claims["exp"] = time.Now().Add(8 * time.Second).Unix()
			}
			answer(w, map[string]any{"access_token": token("kafka", claims), "token_type": "Bearer", "expires_in": 3600})
			return
		}
		sum := sha256.Sum256([]byte(r.PostFormValue("code_verifier")))
		if r.PostFormValue("code") != "c" || base64.RawURLEncoding.EncodeToString(sum[:]) != p.challenge.Load() {
			http.Error(w, `{"error":"invalid_grant"}`, http.StatusBadRequest)
			return
		}
		p.codes.Add(1)
		nonce := p.nonce.Load()
		if p.wrongNonce.Load() {
			nonce = "another"
		}
		access, life := token("kafka", nil), 3600
		if p.brief.Load() {
			access, life = token("kafka", map[string]any{"exp": time.Now().Add(-time.Hour).Unix()}), 1
		}
		if p.foreign.Load() && !strings.Contains(p.scope.Load().(string), "api://kafka") {
			access += "AA" // only the provider can verify it
		}
		answer(w, map[string]any{"access_token": access, "refresh_token": "again", "id_token": token("console", map[string]any{"nonce": nonce}), "token_type": "Bearer", "expires_in": life})
	})
	p.token = token
	p.Server = httptest.NewUnstartedServer(mux)
	t.Cleanup(p.Close)
	return p
}

// browser returns a client that keeps cookies.
func browser(t *testing.T) *http.Client {
	t.Helper()
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	return &http.Client{Jar: jar}
}

func visit(t *testing.T, c *http.Client, address string) (status int, body string) {
	t.Helper()
	resp, err := c.Get(address)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(text)
}

// startWithLogins starts a broker whose clients log in. anna may see the topic orders, and nobody the topic salaries.
func startWithLogins(t *testing.T, p *identityProvider, more ...map[string]string) *testbroker.Broker {
	t.Helper()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), testbroker.Settings(map[string]string{
		"listeners": "PLAINTEXT://127.0.0.1:0,SSO://127.0.0.1:0", "listener.security.protocol.map": "SSO:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT",
		"inter.broker.listener.name": "PLAINTEXT", "listener.name.sso.sasl.enabled.mechanisms": "OAUTHBEARER,PLAIN",
		"listener.name.sso.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_anna="anna's secret";`,
		"sasl.oauthbearer.jwks.endpoint.url":       p.URL + "/keys", "sasl.oauthbearer.expected.audience": "kafka",
		"sasl.oauthbearer.expected.issuer": p.URL,
		"authorizer.class.name":            "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS",
		"web.oidc.issuer": p.URL, "web.oidc.client.id": "console",
	}, testbroker.Settings(more...))))
	adm := kadm.NewClient(r.Client(t))
	if _, err := adm.CreateTopics(t.Context(), 1, 1, nil, "orders", "salaries"); err != nil {
		t.Fatal(err)
	}
	if _, err := adm.CreateACLs(t.Context(), kadm.NewACLs().Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).
		Operations(kadm.OpDescribe).Allow("User:anna").AllowHosts("*")); err != nil {
		t.Fatal(err)
	}
	return r
}

func wantAnna(t *testing.T, r *testbroker.Broker, c *http.Client) {
	t.Helper()
	status, body := visit(t, c, r.Web+"/topics")
	if status != http.StatusOK || !strings.Contains(body, "/topics/orders") || strings.Contains(body, "salaries") || !strings.Contains(body, "anna") {
		t.Errorf("anna's topics: %d %s", status, body)
	}
}

// People who sign in at an identity provider have the permissions of their principal, and no others.
func TestPeopleSignInAtAProvider(t *testing.T) {
	t.Parallel()
	p := startIdentityProvider(t)
	r := startWithLogins(t, p)
	c := browser(t)
	if _, body := visit(t, c, r.Web+"/topics"); !strings.Contains(body, `href="/login/provider?to=%2ftopics"`) {
		t.Fatalf("the login page does not name the provider: %s", body)
	}
	if status, body := visit(t, c, r.Web+"/login/provider?to=/topics"); status != http.StatusOK || !strings.Contains(body, "You are signed in") {
		t.Fatalf("sign-in: %d %s", status, body)
	}
	wantAnna(t, r, c)

	// The console asks for a new access token when the first one has expired. The broker would refuse that one.
	p.brief.Store(true)
	later := browser(t)
	if status, body := visit(t, later, r.Web+"/login/provider?to=/topics"); status != http.StatusOK || p.refreshed.Load() != 1 {
		t.Errorf("with an expired token: %d, %d refreshed, %s", status, p.refreshed.Load(), body)
	}
	wantAnna(t, r, later)
	p.brief.Store(false)

	// An answer without the cookie of its attempt is refused before its code is used.
	before := p.codes.Load()
	if status, _ := visit(t, browser(t), r.Web+"/login/return?code=c&state=s"); status != http.StatusForbidden || p.codes.Load() != before {
		t.Errorf("an answer of another browser: %d, %d codes used", status, p.codes.Load()-before)
	}
	p.wrongNonce.Store(true)
	other := browser(t)
	if status, _ := visit(t, other, r.Web+"/login/provider"); status != http.StatusForbidden {
		t.Errorf("an ID token of another attempt: %d", status)
	}
	if _, body := visit(t, other, r.Web+"/topics"); strings.Contains(body, "/topics/orders") {
		t.Error("a refused sign-in shows topics")
	}
}

// Entra ID and Okta's org server issue access tokens that look like JWTs, but that nobody else can verify.
func TestPeopleSignInAtAProviderWhoseAccessTokensAreItsOwn(t *testing.T) {
	t.Parallel()
	p := startIdentityProvider(t)
	p.foreign.Store(true)
	const audience = "sasl.oauthbearer.expected.audience"
	for _, c := range []struct {
		settings map[string]string
		scope    string
		status   int
	}{
		{map[string]string{audience: "console"}, "openid profile", http.StatusOK},
		{map[string]string{audience: "console", "web.oidc.token": "access"}, "openid profile", http.StatusForbidden},
		{map[string]string{"web.oidc.scopes": "offline_access api://kafka/use, openid"}, "openid offline_access api://kafka/use", http.StatusOK},
	} {
		r, person := startWithLogins(t, p, c.settings), browser(t)
		if status, _ := visit(t, person, r.Web+"/login/provider"); status != c.status || p.scope.Load() != c.scope {
			t.Errorf("%v: status %d with scope %q\n%s", c.settings, status, p.scope.Load(), r.Log)
		} else if status == http.StatusOK {
			wantAnna(t, r, person)
		}
	}
}

func TestAWrongAudienceIsNamedAtTheSignIn(t *testing.T) {
	t.Parallel()
	p := startIdentityProvider(t)
	r := startWithLogins(t, p, map[string]string{"sasl.oauthbearer.expected.audience": "billing"})
	status, body := visit(t, browser(t), r.Web+"/login/provider")
	for _, want := range []string{"access token has the audience &#34;kafka&#34;", "ID token has the audience &#34;console&#34;",
		"sasl.oauthbearer.expected.audience"} {
		if status != http.StatusForbidden || !strings.Contains(body, want) {
			t.Errorf("status %d without %q: %s", status, want, body)
		}
	}

	// The audience is not blamed if a token with the right one is refused.
	r = startWithLogins(t, p, map[string]string{"sasl.oauthbearer.expected.issuer": "https://other.example"})
	if status, body := visit(t, browser(t), r.Web+"/login/provider"); status != http.StatusForbidden || strings.Contains(body, "audience") {
		t.Errorf("another issuer: %d %s", status, body)
	}
}

func TestTheProviderGetsTheConfiguredParameters(t *testing.T) {
	t.Parallel()
	p := startIdentityProvider(t)
	r := startWithLogins(t, p, map[string]string{"web.oidc.parameters": "prompt=consent"})
	if status, _ := visit(t, browser(t), r.Web+"/login/provider"); status != http.StatusOK || p.prompt.Load() != "consent" {
		t.Errorf("status %d with prompt %q", status, p.prompt.Load())
	}
}

func TestASessionWhoseTokenCannotBeRenewedLeadsToTheSignIn(t *testing.T) {
	t.Parallel()
	p := startIdentityProvider(t)
	p.brief.Store(true)
	p.fleeting.Store(true)
	r, c := startWithLogins(t, p), browser(t)
	visit(t, c, r.Web+"/login/provider")
	wantAnna(t, r, c)
	p.revoked.Store(true)
	if status, body := visit(t, c, r.Web+"/topics"); status != http.StatusOK || !strings.Contains(body, `href="/login/provider?to=%2ftopics"`) {
		t.Errorf("status %d: %s", status, body)
	}
}

// A program with a login gets a link that signs a browser in once.
func TestALinkSignsInOnce(t *testing.T) {
	t.Parallel()
	r := startWithLogins(t, startIdentityProvider(t))
	ask := func(password string) (int, string) {
		resp, err := http.PostForm(r.Web+"/login/link", url.Values{"user": {"anna"}, "password": {password}})
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		var link struct{ Path string }
		_ = json.NewDecoder(resp.Body).Decode(&link) // a refusal is no JSON
		return resp.StatusCode, link.Path
	}
	if status, path := ask("a guess"); status != http.StatusForbidden || path != "" {
		t.Errorf("a wrong password: %d %q", status, path)
	}
	_, path := ask("anna's secret")
	c := browser(t)
	visit(t, c, r.Web+path)
	wantAnna(t, r, c)
	if status, _ := visit(t, browser(t), r.Web+path); status != http.StatusForbidden {
		t.Errorf("the second use of a link: %d", status)
	}
}

func TestALinkForATokenHasTheNameOfItsPrincipal(t *testing.T) {
	t.Parallel()
	p := startIdentityProvider(t)
	r := startWithLogins(t, p)
	resp, err := http.PostForm(r.Web+"/login/link", url.Values{"user": {"mallory"}, "token": {p.token("kafka", nil)}})
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var link struct{ Path string }
	if err := json.NewDecoder(resp.Body).Decode(&link); err != nil {
		t.Fatal(resp.Status, err)
	}
	c := browser(t)
	if _, body := visit(t, c, r.Web+link.Path); strings.Contains(body, "mallory") {
		t.Error("the session has the name in the form")
	}
	wantAnna(t, r, c)
}
