package node_test

import (
	"fmt"
	"strings"
	"testing"

	"klamm/internal/config"
	"klamm/internal/node"
	"klamm/internal/stores"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testport"
)

func TestNoClusterStartsWithAccessRulesAndMembersWithoutTLS(t *testing.T) {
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
	wantRefusal("a cluster that has run")
}
