package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/security/certs"
	"klamm/internal/testkit/testcluster"
)

func TestTheCertificateOfAFurtherBrokerReplacesNoKey(t *testing.T) {
	n := testcluster.NewNode(t, "operator")
	issue := func(id string, exit int, options ...string) (files string) {
		t.Helper()
		file := n.Write("server.properties", "broker.id="+id, "listeners=PLAINTEXT://k"+id+":9092", "log.dirs="+n.Dir+"/log",
			"etcd.cluster=1@k1:2380,2@k2:2380,3@k3:2380")
		var out strings.Builder
		if code := run(append([]string{"cluster", "certificates", n.Dir, "--config", file}, options...), &out, &out); code != exit {
			t.Fatalf("exit code %d: %s", code, &out)
		}
		for _, name := range []string{"ca.pem", "k1.key", "k2.key", "k3.key"} {
			text, err := os.ReadFile(filepath.Join(n.Dir, name))
			if err != nil {
				t.Fatal(err)
			}
			files += string(text)
		}
		return files
	}
	before := issue("1", 0)
	if issue("4", 0) != before || issue("1", 0, "--dry-run") != before {
		t.Error("keys were replaced")
	}
	id, err := certs.ReadIdentity(n.Dir+"/k4.pem", n.Dir+"/k4.key")
	if err != nil || id.Chain[0].Subject.CommonName != "k1" || id.Chain[0].VerifyHostname("k4") != nil {
		t.Errorf("the certificate of broker 4: %v", err)
	}
	if err := os.Remove(n.Dir + "/ca.key"); err != nil || issue("1", 1) != before {
		t.Errorf("the CA was replaced without its key: %v", err)
	}
}
