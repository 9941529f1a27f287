package undo

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/security/acl"
)

// BeforeACLs saves ACLs that a request is about to delete. The Service may be nil.
func (s *Service) BeforeACLs(ctx context.Context, acls []acl.Binding) error {
	if !s.Keeps() || len(acls) == 0 {
		return nil
	}
	c := &change{subject: &subject{name: "acls-" + digest(fmt.Sprint(s.o.Broker, RequestOf(ctx).Conn))}}
	principals := map[string]bool{}
	for _, b := range acls {
		principals[b.Principal] = true
		c.items = append(c.items, coord.UndoItem{ACL: &coord.UndoACL{Type: int8(b.Type), Name: b.Name, Pattern: int8(b.Kind),
			Principal: b.Principal, Host: b.Host, Operation: int8(b.Operation), Permission: int8(b.Permission)}})
	}
	what := "delete ACLs of " + klammapi.Some(slices.Sorted(maps.Keys(principals)))
	c.entry = s.newEntry(ctx, coord.UndoACLs, what, s.o.Retention())
	s.save(ctx, c)
	return c.err
}

// applyACLs creates the ACLs of an entry.
func (s *Service) applyACLs(ctx context.Context, e entry, dry bool, r *klammapi.UndoResult) error {
	if s.o.ACLs == nil {
		return refusal("this broker has no authorizer. Set authorizer.class.name, and repeat the command")
	}
	items, err := s.journal.items(ctx, e)
	if err != nil {
		return err
	}
	var acls []acl.Binding
	for _, x := range only(items, func(x coord.UndoItem) bool { return x.ACL != nil }) {
		a := x.ACL
		b := acl.Binding{
			Pattern: acl.Pattern{Type: acl.ResourceType(a.Type), Name: a.Name, Kind: acl.PatternType(a.Pattern)},
			Entry: acl.Entry{Principal: a.Principal, Host: a.Host, Operation: acl.Operation(a.Operation),
				Permission: acl.Permission(a.Permission)},
		}
		acls = append(acls, b)
		r.Effects = append(r.Effects, fmt.Sprintf("%v %s to %v %v from %s", b.Permission, b.Principal, b.Operation,
			b.Pattern, b.Host))
	}
	if dry {
		return nil
	}
	// Create DENY ACLs first, so that a partial undo grants no extra access. Create all cluster ACLs in that step, too,
	// because a DENY without its ALLOW ACLs could lock out the brokers.
	for _, first := range []bool{true, false} {
		some := slices.DeleteFunc(slices.Clone(acls), func(b acl.Binding) bool {
			return first != (b.Permission == acl.Deny || b.Type == acl.Cluster)
		})
		if err := cmp.Or(s.o.ACLs.Create(ctx, some)...); err != nil {
			return fmt.Errorf("not all ACLs were restored: %w. Repeat the command", err)
		}
	}
	return nil
}
