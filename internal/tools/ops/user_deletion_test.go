package ops

import (
	"fmt"
	"testing"

	"klamm/internal/klammapi"
)

func TestTheDeletionOfAUserLetsNobodyIn(t *testing.T) {
	all := []klammapi.Rule{
		{Principal: "User:bo", Kind: "topic", Name: "shared"}, {Principal: "User:al", Kind: "topic", Name: "shared"},
		{Principal: "User:bo", Kind: "topic", Name: "own"}, {Principal: "User:al", Kind: "group", Name: "own"},
		{Principal: "User:bo", Kind: "topic", Name: "payroll", Deny: true}, {Principal: "User:*", Kind: "topic", Name: "payroll"},
	}
	names := func(rules []klammapi.Rule) (out []string) {
		for _, r := range rules {
			out = append(out, r.Name)
		}
		return out
	}
	for deniesByDefault, want := range map[bool]string{true: "[shared own] [payroll] []", false: "[shared] [payroll] [own]"} {
		d := planUserDeletion("bo", all, deniesByDefault)
		if got := fmt.Sprint(names(d.Removed), names(d.Denials), names(d.Last)); got != want {
			t.Errorf("if the brokers deny by default is %t: got %s, want %s", deniesByDefault, got, want)
		}
	}
	if d := planUserDeletion("*", all, true); d.Removed != nil {
		t.Errorf("a user with the name * takes the ACLs of everybody: %v", d.Removed)
	}
}
