package web_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/testkit/testbroker"
)

func TestOnlyTheTokenShowsConsumerLagThatACLsHide(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found": "true",
		"web.metrics.token": "right",
	}))
	adm := kadm.NewClient(r.Client(t))
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 0, -1)
	_, err := adm.CreateTopic(t.Context(), 1, 1, nil, "orders")
	if err := errors.Join(err, adm.CommitAllOffsets(t.Context(), "billing", offsets)); err != nil {
		t.Fatal(err)
	}
	if _, err := adm.CreateACLs(t.Context(), kadm.NewACLs().Groups("billing").ResourcePatternType(kadm.ACLPatternLiteral).
		Operations(kadm.OpRead).Allow("User:billing").AllowHosts("*")); err != nil {
		t.Fatal(err)
	}
	r.AwaitPage(t, "/metrics", "\nklamm_metrics_lag_denied 1")
	for token, want := range map[string]int{"right": http.StatusOK, "wrong": http.StatusUnauthorized, "": http.StatusOK} {
		req, _ := http.NewRequest(http.MethodGet, r.Web+"/metrics", nil)
		req.Header.Set("Authorization", "Bearer "+token)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if shown := bytes.Contains(body, []byte("billing")); err != nil || resp.StatusCode != want || shown != (token == "right") {
			t.Errorf("%q: %s, the group is shown: %v, %v", token, resp.Status, shown, err)
		}
	}
}
