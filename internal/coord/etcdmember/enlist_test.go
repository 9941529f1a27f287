package etcdmember

import (
	"strings"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/testkit/testport"
)

func TestAClientOfASingleMemberBecomesAMemberOverTLS(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 2)
	g.tls = newAuthority(t).files("member")
	heir := g.config(1)
	heir.Replace = true
	g.peers = g.peers[:1]
	g.start(0)
	m := g.membership()
	if _, err := g.members[0].store.Multi(t.Context(), coord.Create("/a", nil)); err != nil {
		t.Fatal(err)
	}

	elsewhere := heir
	elsewhere.Self.Addr = "localhost:1"
	if _, err := Enlist(t.Context(), m, elsewhere, 9); err == nil || !strings.Contains(err.Error(),
		"is not valid for an etcd member at localhost") {
		t.Errorf("with a certificate for another host: %v", err)
	}
	var err error
	if g.members[1], err = Enlist(t.Context(), m, heir, 9); err != nil {
		t.Fatal(err)
	}
	if err := retry(t.Context(), func() error { _, err := g.members[1].store.Get(t.Context(), "/a"); return err }); err != nil {
		t.Errorf("the new member lacks the state: %v", err)
	}

	stale := heir
	stale.Self = Peer{3, testport.Address(t)}
	if _, err := Enlist(t.Context(), m, stale, 9); err == nil || !strings.Contains(err.Error(), "data of an earlier member") {
		t.Errorf("with the directory of another member: %v", err)
	}
}
