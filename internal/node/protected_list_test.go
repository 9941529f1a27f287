package node

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/tools/ops"
)

func TestTheListOfTopicsShowsTheirOwnProtection(t *testing.T) {
	t.Parallel()
	r := start(t, configure(t, t.TempDir(), map[string]string{"deletion.protection.topics": "vault"}))
	adm := kadm.NewClient(r.client(t))
	c, err := ops.Open(t.Context(), []string{r.addr})
	if err := errors.Join(err, createWith(t, adm, "ledger", nil), createWith(t, adm, "vault", nil)); err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	want := func(ledger, vault bool) {
		t.Helper()
		list, err := c.SelectTopics(t.Context(), ops.TopicQuery{Limit: 2})
		if err != nil || len(list.Topics) != 2 || list.Topics[0].Protected != ledger || list.Topics[1].Protected != vault {
			t.Fatalf("%+v, %v; want ledger protected: %v, vault: %v", list, err, ledger, vault)
		}
	}
	want(false, true)
	_, on := c.Protect(t.Context(), "ledger", false)
	_, off := c.Unprotect(t.Context(), "vault", 0, false)
	if err := errors.Join(on, off); err != nil {
		t.Fatal(err)
	}
	want(true, false)
}
