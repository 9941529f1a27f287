package node

import (
	"context"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/wire"
	"klamm/internal/testkit/testcluster"
)

func TestOtherAccountsCannotReadRecords(t *testing.T) {
	dir := t.TempDir()
	r := start(t, configure(t, dir, map[string]string{"auto.create.topics.enable": "true"}))
	cl := r.client(t, kgo.AllowAutoTopicCreation())
	if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("private")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	seen := 0
	err := filepath.WalkDir(filepath.Join(dir, "data"), func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		if seen++; info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has the mode %v", path, info.Mode())
		}
		return nil
	})
	if err != nil || seen < 4 {
		t.Errorf("%d files: %v", seen, err)
	}
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(filepath.Join(dir, "data"), 0o755); err != nil {
		t.Fatal(err)
	}
	if log := start(t, configure(t, dir, nil)).log.String(); !strings.Contains(log, "chmod o-rwx") {
		t.Errorf("no warning about a log dir that is open to all:\n%s", log)
	}
}

func TestTheWebAddressAnswersForItsOwnNamesOnly(t *testing.T) {
	r := start(t, configure(t, t.TempDir(), map[string]string{"web.hosts": "console.example"}))
	port := r.web[strings.LastIndex(r.web, ":"):]
	for host, want := range map[string]int{
		"localhost" + port: 200, "127.0.0.1" + port: 200, "[::1]" + port: 200, "klamm.localhost": 200, "Console.Example" + port: 200,
		"rebound.example" + port: 421, "192.0.2.1": 421, "localhost.example": 421, "127.0.0.1.example": 421,
	} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, r.web+"/api/v1/topics", http.NoBody)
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
	r := start(t, configure(t, t.TempDir(), map[string]string{
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found": "true",
	}))
	adm := kadm.NewClient(r.client(t))
	if _, err := adm.CreateTopics(t.Context(), 1, 1, nil, "open", "hidden"); err != nil {
		t.Fatal(err)
	}
	rule := kadm.NewACLs().Topics("hidden").ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:alice").AllowHosts().Operations(kadm.OpAll)
	if _, err := adm.CreateACLs(t.Context(), rule); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"/api/v1/topics", "/metrics", "/api/v1/controller"} {
		if !testcluster.Poll(t, func() bool { _, body := r.get(t, path); return !strings.Contains(body, "hidden") }) {
			t.Errorf("GET %s names the hidden topic", path)
		}
	}
	if _, body := r.get(t, "/api/v1/topics"); !strings.Contains(body, `"open"`) {
		t.Errorf("the open topic is missing: %s", body)
	}
	if status, _ := r.get(t, "/api/v1/topics/hidden"); status != http.StatusNotFound {
		t.Errorf("the hidden topic: status %d", status)
	}
}

// saltOf returns the salt that a broker sends for a SCRAM user.
func saltOf(ctx context.Context, t *testing.T, addr, user string) string {
	t.Helper()
	c, err := wire.Dial(ctx, addr, wire.ClientConfig{ClientID: "test"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	hello := kmsg.NewPtrSASLHandshakeRequest()
	hello.Version, hello.Mechanism = 1, "SCRAM-SHA-256"
	if _, err := c.Request(ctx, hello); err != nil {
		t.Fatal(err)
	}
	first := kmsg.NewPtrSASLAuthenticateRequest()
	first.Version, first.SASLAuthBytes = 2, []byte("n,,n="+user+",r=nonce")
	resp, err := c.Request(ctx, first)
	if err != nil {
		t.Fatal(err)
	}
	m := regexp.MustCompile(`,s=([^,]+),`).FindSubmatch(resp.(*kmsg.SASLAuthenticateResponse).SASLAuthBytes)
	if m == nil {
		t.Fatalf("%+v", resp)
	}
	return string(m[1])
}

func TestAnUnknownUserHasTheSameSaltOnAllListenersAndAfterARestart(t *testing.T) {
	cfg := configure(t, t.TempDir(), map[string]string{
		"listeners": "BROKERS://127.0.0.1:0,ONE://127.0.0.1:0,TWO://127.0.0.1:0", "inter.broker.listener.name": "BROKERS",
		"listener.security.protocol.map": "BROKERS:PLAINTEXT,ONE:SASL_PLAINTEXT,TWO:SASL_PLAINTEXT", "sasl.enabled.mechanisms": "SCRAM-SHA-256",
		"sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-256", "listener.name.one.scram-sha-256.sasl.jaas.config": scramLogin,
		"listener.name.two.scram-sha-256.sasl.jaas.config": scramLogin,
	})
	salts, configured := map[string]bool{}, map[string]bool{}
	for range 2 {
		r := start(t, cfg)
		for _, l := range regexp.MustCompile(`(?:ONE|TWO)://([0-9.:]+)`).FindAllStringSubmatch(r.listeners, -1) {
			salts[saltOf(t.Context(), t, l[1], "nobody")] = true
			configured[saltOf(t.Context(), t, l[1], "broker")] = true
		}
		if err := r.stop(); err != nil {
			t.Fatal(err)
		}
	}
	if len(salts) != 1 || len(configured) != 1 {
		t.Errorf("%d salts of an unknown user and %d of the brokers' own, want 1 each: they tell who exists", len(salts), len(configured))
	}
}
