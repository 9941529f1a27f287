package web_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

func TestTheWebAddressShowsTheBrokersActivity(t *testing.T) {
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	adm := kadm.NewClient(r.Client(t))
	if _, err := adm.CreateTopic(t.Context(), 2, 1, nil, "shown"); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		path   string
		status int
		parts  []string
	}{
		{"/healthz", 200, []string{"ok"}},
		{"/readyz", 200, []string{"ready"}},
		{"/", 200, []string{"All is well", "1 broker"}},
		{"/api/v1/", 200, []string{"klamm broker 1", "/api/v1/deletions"}},
		{"/metrics", 200, []string{"kafka_controller_kafkacontroller_activecontrollercount 1", "klamm_log_stray_replicas 0", "kafka_server_fetchsessioncache_numincrementalfetchsessions ", "kafka_server_replicamanager_leadercount 2",
			"kafka_controller_kafkacontroller_globaltopiccount 1", "klamm_log_deleted_topics_to_remove 0", `kafka_network_requestmetrics_requests_total{request="CreateTopics",version="7"} 1`,
			`kafka_network_requestmetrics_requests_total{request="InitProducerId",version="5"} 0`, `kafka_network_requestmetrics_requests_total{request="LeaderAndIsr",version="7"} 1`,
			"kafka_server_brokertopicmetrics_messagesin_total 0", `kafka_server_brokertopicmetrics_messagesin_total{topic="shown"} 0`}},
		{"/api/v1/broker", 200, []string{`"id": 1`, `"name": "CreateTopics"`, r.Addr}},
		{"/api/v1/controller", 200, []string{`"active": true`, `"epoch": 1`, `"name": "TopicChange"`}},
		{"/api/v1/topics", 200, []string{`"name": "shown"`}},
		{"/api/v1/topics/shown", 200, []string{`"leader": 1`}},
		{"/api/v1/topics/absent", 404, []string{"does not exist"}},
		{"/api/v1/deletions", 200, []string{"[]"}},
		{"/api/v1/topics/shown/deletion", 404, []string{"is not being deleted"}},
		{"/nowhere", 404, nil},
	} {
		status, body := r.AwaitPage(t, c.path, c.parts...)
		if status != c.status {
			t.Errorf("GET %s: status %d, want %d", c.path, status, c.status)
		}
		if strings.HasPrefix(c.path, "/api/v1/") && c.path != "/api/v1/" && !json.Valid([]byte(body)) {
			t.Errorf("GET %s is not JSON: %s", c.path, body)
		}
	}
	resp, err := http.Post(r.Web+"/api/v1/topics", "application/json", strings.NewReader("{}"))
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if resp.StatusCode != http.StatusMethodNotAllowed {
		t.Errorf("POST is answered with %d", resp.StatusCode)
	}
}

func TestTheWebAddressAnswersForItsOwnNamesOnly(t *testing.T) {
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"web.hosts": "console.example"}))
	port := r.Web[strings.LastIndex(r.Web, ":"):]
	for host, want := range map[string]int{
		"localhost" + port: 200, "127.0.0.1" + port: 200, "[::1]" + port: 200, "klamm.localhost": 200, "Console.Example" + port: 200,
		"rebound.example" + port: 421, "192.0.2.1": 421, "localhost.example": 421, "127.0.0.1.example": 421,
	} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, r.Web+"/api/v1/topics", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		req.Host = host
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("host %s: status %d, want %d", host, resp.StatusCode, want)
		}
	}
}

func TestTheWebAddressHidesTopicsThatNotEveryoneMayDescribe(t *testing.T) {
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found": "true",
	}))
	adm := kadm.NewClient(r.Client(t))
	if _, err := adm.CreateTopics(t.Context(), 1, 1, nil, "open", "hidden"); err != nil {
		t.Fatal(err)
	}
	rule := kadm.NewACLs().Topics("hidden").ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:alice").AllowHosts().Operations(kadm.OpAll)
	if _, err := adm.CreateACLs(t.Context(), rule); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"/api/v1/topics", "/metrics", "/api/v1/controller"} {
		if !testcluster.Poll(t, func() bool { _, body := r.Get(t, path); return !strings.Contains(body, "hidden") }) {
			t.Errorf("GET %s names the hidden topic", path)
		}
	}
	if _, body := r.Get(t, "/api/v1/topics"); !strings.Contains(body, `"open"`) {
		t.Errorf("the open topic is missing: %s", body)
	}
	if status, _ := r.Get(t, "/api/v1/topics/hidden"); status != http.StatusNotFound {
		t.Errorf("the hidden topic: status %d", status)
	}
}
