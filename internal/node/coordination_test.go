package node_test

import (
	"fmt"
	"strings"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/node"
	"klamm/internal/protocol/config"
	"klamm/internal/stores"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testport"
	"klamm/internal/tools/ops"
)

func TestOnlyAClusterOfAnEarlierReleaseStartsWithAccessRulesAndMembersWithoutTLS(t *testing.T) {
	t.Parallel()
	dir, member := t.TempDir(), testport.Address(t)
	settings := func(withoutTLS string) *config.Broker {
		return testbroker.Config(t, dir, map[string]string{"etcd.cluster": "1@" + member, "etcd.without.tls": withoutTLS,
			"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS"})
	}
	wantRefusal := func(what string) {
		t.Helper()
		err := node.Run(t.Context(), node.Options{Config: settings("false"), Log: quietLog()})
		if text := fmt.Sprint(err); !strings.Contains(text, "authorizer.class.name is set") || !strings.Contains(text, "etcd.without.tls=true") {
			t.Fatalf("%s: %v", what, err)
		}
	}
	if wantRefusal("a new cluster"); stores.HoldsEtcd(settings("false").EtcdDataDir) {
		t.Error("the refused broker has created a cluster")
	}
	if err := testbroker.Start(t, settings("true")).Stop(); err != nil {
		t.Fatal(err)
	}
	wantRefusal("a cluster of this release")

	opened, err := stores.OpenEtcd(t.Context(), settings("true"), 0, quietLog())
	if err != nil {
		t.Fatal(err)
	}
	upgraded := coord.EncodeClusterVersion(coord.ClusterVersion{Version: coord.VersionStored, Release: coord.ReleaseOf(coord.VersionStored)})
	if _, err := opened.Store.Multi(t.Context(), coord.Set(coord.ClusterVersionPath, upgraded, coord.AnyVersion)); err != nil {
		t.Fatal(err)
	}
	if err := opened.Close(); err != nil {
		t.Fatal(err)
	}
	r := testbroker.Start(t, settings("false"))
	if _, findings := r.Get(t, "/api/v1/findings"); !strings.Contains(findings, "store-unprotected") || !strings.Contains(r.Log.String(), "members have no TLS") {
		t.Errorf("findings %s\n%s", findings, r.Log)
	}
	client, err := ops.Open(t.Context(), []string{r.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if h, err := client.Health(t.Context()); err != nil || !h.Healthy { // a rolling upgrade waits for this
		t.Errorf("health %+v, %v", h, err)
	}
}
