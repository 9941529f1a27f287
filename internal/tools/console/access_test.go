package console

import (
	"strings"
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

func TestTheAnswerNamesTheRule(t *testing.T) {
	rules := []klammapi.Rule{{Principal: "User:checkout", Operation: "write", Kind: "topic", Name: "orders", Prefix: true, Host: "*"}, {Principal: "User:checkout", Operation: "write", Kind: "topic", Name: "orders-old", Deny: true, Host: "*"}}
	for name, want := range map[string]string{
		"orders-eu": "Yes. This ACL allows it: checkout may write every topic whose name begins with orders.", "orders-old": "No. An ACL denies it: checkout may not write topic orders-old.", "payments": "No. No ACL allows it.",
	} {
		a := &answer{exempt: &klammapi.Exemptions{}, Rule: klammapi.Rule{Principal: "User:checkout", Operation: "write", Kind: "topic", Name: name, Host: "*"}}
		if a.decide(rules); a.Text != want || a.Yes != strings.HasPrefix(want, "Yes") {
			t.Errorf("%s: %+v", name, a)
		}
	}
}

func TestAQuotaShowsItsBusiestClient(t *testing.T) {
	const key = "producer_byte_rate"
	quotas := []ops.Quota{{Who: "user=*", Limits: map[string]float64{key: 10e6}}, {Who: "user=billing", Limits: map[string]float64{key: 4e6}}}
	uses := []klammapi.QuotaUse{{Key: key, User: "billing", Rate: 3e6}, {Key: key, User: "checkout", Rate: 2e6}}
	rows := quotaRows(quotas, uses)
	if got, want := rows[0].Most()+"; "+rows[1].Most(), "2.0MB/s of 10MB/s by checkout; 3.0MB/s of 4.0MB/s"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
