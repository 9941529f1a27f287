package authorizer

import (
	"context"
	"fmt"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/security/acl"
)

func TestARuleRemembersItsLastUsersWhenOtherRulesChange(t *testing.T) {
	inBubble(t, func(ctx context.Context, _ coord.Store, a, _ *Authorizer) {
		read, write := rule(acl.Topic, "t", acl.Literal, acl.EveryUser, acl.Read), rule(acl.Topic, "t", acl.Literal, acl.EveryUser, acl.Write)
		created(t, a.Create(ctx, []acl.Binding{read}))
		if n := testing.AllocsPerRun(10, func() { a.Allows(alice, home, acl.Read, acl.Topic, "t") }); n > 0 {
			t.Errorf("%v allocations", n)
		}
		created(t, a.Create(ctx, []acl.Binding{write}))
		if got := fmt.Sprint(a.Uses(read), a.Uses(write)); got != "map["+alice+":0s] map[]" {
			t.Error(got)
		}
		for i := range 100 {
			a.Allows(fmt.Sprint("User:", i), home, acl.Write, acl.Topic, "t")
		}
		if got := a.Uses(write); len(got) != usersKept {
			t.Error(got)
		}
	})
}
