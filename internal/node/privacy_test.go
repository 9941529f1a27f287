package node_test

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/wire"
	"klamm/internal/testkit/testbroker"
)

func TestOtherAccountsCannotReadRecords(t *testing.T) {
	dir := t.TempDir()
	r := testbroker.Start(t, testbroker.Config(t, dir, map[string]string{"auto.create.topics.enable": "true"}))
	cl := r.Client(t, kgo.AllowAutoTopicCreation())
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
	if err := r.Stop(); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(filepath.Join(dir, "data"), 0o755); err != nil {
		t.Fatal(err)
	}
	if log := testbroker.Start(t, testbroker.Config(t, dir, nil)).Log.String(); !strings.Contains(log, "chmod o-rwx") {
		t.Errorf("no warning about a log dir that is open to all:\n%s", log)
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
	cfg := testbroker.Config(t, t.TempDir(), map[string]string{
		"listeners": "BROKERS://127.0.0.1:0,ONE://127.0.0.1:0,TWO://127.0.0.1:0", "inter.broker.listener.name": "BROKERS",
		"listener.security.protocol.map": "BROKERS:PLAINTEXT,ONE:SASL_PLAINTEXT,TWO:SASL_PLAINTEXT", "sasl.enabled.mechanisms": "SCRAM-SHA-256",
		"sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-256", "listener.name.one.scram-sha-256.sasl.jaas.config": testbroker.ScramLogin,
		"listener.name.two.scram-sha-256.sasl.jaas.config": testbroker.ScramLogin,
	})
	salts, configured := map[string]bool{}, map[string]bool{}
	for range 2 {
		r := testbroker.Start(t, cfg)
		for _, l := range regexp.MustCompile(`(?:ONE|TWO)://([0-9.:]+)`).FindAllStringSubmatch(r.Listeners, -1) {
			salts[saltOf(t.Context(), t, l[1], "nobody")] = true
			configured[saltOf(t.Context(), t, l[1], "broker")] = true
		}
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
	}
	if len(salts) != 1 || len(configured) != 1 {
		t.Errorf("%d salts of an unknown user and %d of the brokers' own, want 1 each: they tell who exists", len(salts), len(configured))
	}
}
