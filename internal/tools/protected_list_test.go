package tools_test

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/console/ownbroker"
	"klamm/internal/tools/ops"
)

func TestTheListOfTopicsShowsTheirOwnProtection(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"deletion.protection.topics": "vault"}))
	adm := kadm.NewClient(r.Client(t))
	c, err := ops.Open(t.Context(), []string{r.Addr})
	if err := errors.Join(err, testbroker.CreateTopic(t, adm, "ledger", nil), testbroker.CreateTopic(t, adm, "vault", nil)); err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	want := func(ledger, vault bool) {
		t.Helper()
		list, err := ownbroker.Of(c).SelectTopics(t.Context(), klammapi.TopicQuery{Limit: 2})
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
