package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/testport"
)

// brokerWith runs a broker with more settings until the test ends, and returns its address.
func brokerWith(t *testing.T, settings string) string {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, "server.properties")
	if err := os.WriteFile(file, fmt.Appendf(nil, "broker.id=1\nweb.listen=\nlog.dirs=%s/logs\netcd.data.dir=%[1]s/etcd\n%s\n", dir, settings), 0o600); err != nil {
		t.Fatal(err)
	}
	addr, stop := startBroker(t, file)
	t.Cleanup(stop)
	return addr
}

func TestABrokerListsTheMembersOfItsEtcd(t *testing.T) {
	member := testport.Address(t)
	broker := brokerWith(t, "listeners=PLAINTEXT://127.0.0.1:0\netcd.cluster=1@"+member)
	for _, source := range []string{"--brokers=" + broker, "--endpoints=" + member} {
		out := command(t, 0, "cluster", "members", "-o", "json", source)
		var got []klammapi.EtcdMember
		if err := json.Unmarshal([]byte(out), &got); err != nil || len(got) != 1 {
			t.Fatal(source, err, out)
		}
		if m := got[0]; m.Broker != "1" || m.Address != member || m.Role != "leader" || m.State != "runs" || m.Bytes <= 0 {
			t.Errorf("%s: %+v", source, m)
		}
	}
}
