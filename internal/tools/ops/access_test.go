package ops

import (
	"errors"
	"slices"
	"testing"

	"klamm/internal/klammapi"
)

func TestCheckNamesTheRuleThatDecides(t *testing.T) {
	rules := []klammapi.Rule{
		{Principal: "User:billing", Operation: "read", Kind: "topic", Name: "orders", Host: "10.0.0.0/8"},
		{Principal: "User:*", Deny: true, Operation: "all", Kind: "topic", Name: "ord", Prefix: true, Host: "10.6.6.0/24"},
		{Principal: "User:billing", Operation: "alter-configs", Kind: "topic", Name: "*", Host: "*"},
		{Principal: "User:web", Operation: "read", Kind: "topic", Name: "orders", Host: "*"},
		{Principal: "User:web", Operation: "write", Kind: "transactional-id", Name: "web-1", Host: "2001:db8::1"},
	}
	for _, tt := range []struct {
		who, op, kind, name, host string
		allowed                   bool
		by                        int // index in rules; -1 for none
		elsewhere                 []string
	}{
		{"billing", "read", "topic", "orders", "10.1.2.3", true, 0, nil},
		{"billing", "read", "topic", "orders", "::ffff:10.1.2.3", true, 0, nil},
		{"billing", "describe", "topic", "orders", "10.1.2.3", true, 0, nil},
		{"billing", "read", "topic", "orders", "192.0.2.1", false, -1, nil},
		{"billing", "read", "topic", "orders", "10.6.6.1", false, 1, nil},
		{"billing", "read", "topic", "orders", "*", false, -1, []string{"10.0.0.0/8"}},
		{"billing", "describe-configs", "topic", "x", "*", true, 2, nil},
		{"web", "read", "topic", "orders", "*", true, 3, []string{"10.6.6.0/24"}},
		{"web", "write", "transactional-id", "web-1", "2001:DB8:0::1", true, 4, nil},
	} {
		d, err := Check(rules, nil, klammapi.Rule{Principal: "User:" + tt.who, Operation: tt.op, Kind: tt.kind, Name: tt.name, Host: tt.host})
		if err != nil {
			t.Fatal(err)
		}
		var by *klammapi.Rule
		if tt.by >= 0 {
			by = &rules[tt.by]
		}
		if d.Allowed != tt.allowed || d.By != by || !slices.Equal(d.Elsewhere, tt.elsewhere) {
			t.Errorf("%+v: %+v", tt, d)
		}
	}
	for _, want := range []klammapi.Rule{
		{Principal: "User:web", Operation: "read", Kind: "topic", Name: "orders", Host: "web.example.org"},
		{Principal: "User:web", Operation: "read", Kind: "topic", Name: "orders", Host: "10.0.0.0/8"},
		{Principal: "User:web", Operation: "read", Kind: "topic", Name: "ord", Prefix: true},
		{Principal: "User:web", Operation: "all", Kind: "topic", Name: "orders"},
		{Principal: "User:web", Operation: "read", Kind: "table", Name: "orders"},
	} {
		if _, err := Check(rules, nil, want); !isUsage(err) {
			t.Errorf("%+v: %v", want, err)
		}
	}
}

func isUsage(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.Kind == Usage && e.Next != ""
}

func TestARuleForAnOperationThatNoRequestNeedsHasAWarning(t *testing.T) {
	for op, want := range map[string]string{"read": "", "all": "",
		"write": "No request to klamm needs write on a group. Use one of these operations: read, delete, describe, describe-configs, alter-configs."} {
		if got := RuleWarning(klammapi.Rule{Deny: true, Operation: op, Kind: "group", Name: "g"}); got != want {
			t.Errorf("%s: %q, want %q", op, got, want)
		}
	}
}
