package undo

import (
	"context"
	"strings"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/security/acl"
)

// Entries of ACLs and of the brokers' defaults belong to no topic or group. People look for them by what is in them.

// concernsOf returns, by id, in which role those entries have a name.
func (s *Service) concernsOf(ctx context.Context, entries []entry, name string) (map[string]klammapi.UndoConcern, error) {
	if name == "" {
		return nil, nil
	}
	var reads coord.Reads
	concerns, parts := map[string]klammapi.UndoConcern{}, map[string][]*coord.Found[[]coord.UndoItem]{}
	for _, e := range entries {
		_, hasKey := e.After[name]
		switch {
		case e.Kind == coord.UndoACLs:
			parts[e.ID] = e.readParts(&reads)
		case e.of.Broker != "" && (hasKey || name == "brokers" || name == "broker/"+e.of.Broker):
			concerns[e.ID] = klammapi.ConcernsSetting
		}
	}
	if err := reads.Do(ctx, s.o.Store); err != nil {
		return nil, err
	}
	for id, found := range parts {
		items, _ := itemsOf(found) // a damaged entry cannot be undone, and must not keep others from it
		concerns[id] = concernOfACLs(items, name)
	}
	return concerns, nil
}

// concernOfACLs leaves out the wildcards, which any misspelt name would find.
func concernOfACLs(items []coord.UndoItem, name string) (concern klammapi.UndoConcern) {
	for _, x := range items {
		switch a := x.ACL; {
		case a == nil:
		case a.Principal == name, a.Principal == "User:"+name:
			return klammapi.ConcernsPrincipal
		case a.Name == name, acl.PatternType(a.Pattern) == acl.Prefixed && strings.HasPrefix(name, a.Name):
			concern = klammapi.ConcernsResource
		}
	}
	return concern
}
