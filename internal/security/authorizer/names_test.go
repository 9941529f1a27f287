package authorizer

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"klamm/internal/coord"
	"klamm/internal/security/acl"
)

func put(t *testing.T, s coord.Store, path string, data []byte) {
	t.Helper()
	if err := coord.EnsurePath(t.Context(), s, path, data); err != nil {
		t.Fatal(err)
	}
}

func TestNamesWithASlashHaveTheirOwnACLs(t *testing.T) {
	inBubble(t, func(ctx context.Context, s coord.Store, one, two *Authorizer) {
		denied := rule(acl.Group, "team/secret", acl.Literal, alice, acl.Read)
		denied.Permission = acl.Deny
		created(t, one.Create(ctx, []acl.Binding{denied,
			rule(acl.Group, "shop/billing", acl.Literal, alice, acl.Read),
			rule(acl.Group, "a%2Fb", acl.Literal, alice, acl.Read),
			rule(acl.Group, "team/", acl.Prefixed, alice, acl.Read),
			rule(acl.Group, "/", acl.Literal, alice, acl.Read),
		}))
		if _, err := s.Get(ctx, "/kafka-acl-extended/escaped-literal/Group/shop%2Fbilling"); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		restarted := New(Options{Store: s, Log: slog.New(slog.DiscardHandler)})
		created(t, []error{restarted.Load(ctx)})
		for group, want := range map[string]bool{"shop/billing": true, "a%2Fb": true, "team/a/b": true, "/": true,
			"shop%2Fbilling": false, "shop/payroll": false, "shop": false, "a/b": false, "team/secret": false} {
			for i, a := range []*Authorizer{one, two, restarted} {
				if got := a.Allows(alice, home, acl.Read, acl.Group, group); got != want {
					t.Errorf("broker %d allows %s: %t", i+1, group, got)
				}
			}
		}
		two.Delete(ctx, []acl.Filter{everything(acl.Group)}, nil)
		synctest.Wait()
		if left := one.Find(everything(acl.Group)); len(left) > 0 {
			t.Errorf("after their deletion there are %v", left)
		}
	})
}

func TestASlashIsRefusedWhileABrokerWouldIgnoreTheACL(t *testing.T) {
	inBubble(t, func(ctx context.Context, s coord.Store, one, _ *Authorizer) {
		put(t, s, coord.BrokerPath(3), coord.EncodeBroker(coord.BrokerNode{}))
		errs := one.Create(ctx, []acl.Binding{rule(acl.Group, "a/b", acl.Literal, alice, acl.Read),
			rule(acl.Group, "a", acl.Literal, alice, acl.Read)})
		if !errors.Is(errs[0], ErrName) || !strings.Contains(errs[0].Error(), "Kafka would ignore the ACL") || errs[1] != nil {
			t.Errorf("the results are %v", errs)
		}
		if got := one.Find(everything(acl.Group)); len(got) != 1 {
			t.Errorf("the ACLs are %v", got)
		}
	})
}
