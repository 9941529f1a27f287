package web_test

import (
	"crypto/tls"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"klamm/internal/testkit/testbroker"
)

// visit returns the status and the body of a request that a proxy passes on from another machine.
func visit(t *testing.T, url string, config *tls.Config, user, password string) (int, string) {
	t.Helper()
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody)
	req.Header.Set("X-Forwarded-For", "192.0.2.7")
	if user == "Bearer" {
		req.Header.Set("Authorization", "Bearer "+password)
	} else if user != "" {
		req.SetBasicAuth(user, password)
	}
	resp, err := (&http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(body)
}

func TestStrangersGetNoNamesIfTheListenerNeedsALogin(t *testing.T) {
	t.Parallel()
	for _, open := range []string{"", "metrics", "api,metrics"} {
		r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{
			"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol": "SASL_PLAINTEXT",
			"sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
			"listener.name.sasl_plaintext.plain.sasl.jaas.config": testbroker.PlainUsers,
			"connection.failed.authentication.delay.ms":           "0", "web.metrics.token": "token", "web.open": open,
		}))
		cl := r.Client(t, kgo.SASL(plain.Auth{User: "alice", Pass: "secret"}.AsMechanism()), kgo.AllowAutoTopicCreation())
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "payroll"}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		r.AwaitPage(t, "/api/v1/topics", "payroll") // on the broker's machine
		hasAPI, hasMetrics := strings.Contains(open, "api"), strings.Contains(open, "metrics")
		for _, c := range []struct {
			path, user, password string
			isAnswered, hasName  bool
		}{
			{"/api/v1/topics", "", "", hasAPI, hasAPI}, {"/api/v1/topics", "alice", "wrong", hasAPI, hasAPI},
			{"/api/v1/topics", "Bearer", "token", hasAPI, hasAPI}, {"/api/v1/broker", "", "", hasAPI, false},
			{"/api/v1/topics", "alice", "secret", true, true}, {"/readyz", "", "", true, false},
			{"/metrics", "", "", true, hasMetrics}, {"/metrics", "alice", "secret", true, true},
			{"/metrics", "Bearer", "token", true, true}, {"/metrics", "Bearer", "wrong", false, false},
		} {
			status, body := visit(t, r.Web+c.path, nil, c.user, c.password)
			want := map[bool]int{true: http.StatusOK, false: http.StatusUnauthorized}[c.isAnswered]
			if status != want || strings.Contains(body, "payroll") != c.hasName {
				t.Errorf("web.open=%s, %+v: status %d: %.200s", open, c, status, body)
			}
		}
	}
}

func TestTheAPIHasTheCertificatesOfTheListener(t *testing.T) {
	t.Parallel()
	settings, alice := testbroker.Certificate(t)
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), testbroker.Settings(settings, map[string]string{
		"listeners": "PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "ssl.client.auth": "required",
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS",
	})))
	r.Command(t, "", "topic create payroll", 0)
	r.Command(t, "", "topic create menu", 0)
	r.Command(t, "", "acl allow CN=alice describe topic menu", 0)
	secured, stranger := strings.Replace(r.Web, "http:", "https:", 1), alice.Clone()
	stranger.Certificates = nil
	if status, body := visit(t, secured+"/api/v1/topics", alice, "", ""); !strings.Contains(body, "menu") || strings.Contains(body, "payroll") {
		t.Errorf("with a certificate: status %d: %s", status, body)
	}
	for path, want := range map[string]int{"/api/v1/topics": http.StatusForbidden, "/metrics": http.StatusOK, "/readyz": http.StatusOK} {
		if status, body := visit(t, secured+path, stranger, "", ""); status != want || strings.Contains(body, "menu") {
			t.Errorf("%s without a certificate: status %d: %.200s", path, status, body)
		}
	}
}

func TestABrokerGetsTheDeletionsFromAControllerWhoseAPINeedsALogin(t *testing.T) {
	s := testbroker.NewCluster(t)
	s.Settings = map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0",
		"sasl.enabled.mechanisms": "SCRAM-SHA-512", "web.url": "https://kafka.example.net"}
	s.Start(1)
	delete(s.Settings, "web.url")
	s.Start(2)
	for id, want := range map[int32]int{1: http.StatusUnauthorized, 2: http.StatusOK} {
		if status, body := s.Brokers[id].Get(t, "/api/v1/deletions"); status != want {
			t.Errorf("broker %d: status %d: %s", id, status, body)
		}
	}
}
