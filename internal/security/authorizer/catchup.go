package authorizer

import (
	"context"
	"fmt"

	"klamm/internal/coord"
	"klamm/internal/security/acl"
)

// CatchUp applies the changes that other brokers have made to the ACLs that the filters may match, without waiting for
// Run. Clients send each request to any broker, so a deletion would otherwise miss an ACL that they have just created.
func (a *Authorizer) CatchUp(ctx context.Context, filters ...acl.Filter) error {
	// Known patterns are read directly, so that a long series of deletions does not list its notifications each time.
	// Any other name may be no valid path.
	var patterns []acl.Pattern
	rules, seen := a.rules.Load(), map[acl.Pattern]bool{}
	for _, f := range filters {
		p, single := f.SinglePattern()
		if !single || len(rules.Entries(p)) == 0 {
			return a.catchUpWithAll(ctx)
		}
		if !seen[p] {
			seen[p] = true
			patterns = append(patterns, p)
		}
	}
	_, err := a.refresh(ctx, patterns) // Run reports the nodes that the store refuses
	return err
}

// catchUpWithAll applies the notifications that are new since its last call. So it reads no ACL if none has changed.
func (a *Authorizer) catchUpWithAll(ctx context.Context) error {
	var applied map[string]bool
	select {
	case applied = <-a.caughtUp:
		defer func() { a.caughtUp <- applied }()
	case <-ctx.Done():
		return ctx.Err()
	}
	listed := map[string]bool{}
	var reads coord.Reads
	var changes []*coord.Found[acl.Pattern]
	for _, root := range notificationRoots {
		names, err := a.children(ctx, root.path)
		if err != nil {
			return err
		}
		for _, name := range names {
			node := root.path + "/" + name
			listed[node] = true
			if !applied[node] {
				changes = append(changes, coord.Read(&reads, node, root.changedPattern))
			}
		}
	}
	if err := reads.Do(ctx, a.store); err != nil {
		return fmt.Errorf("read changes of ACLs: %w", err)
	}
	var patterns []acl.Pattern
	for _, c := range changes {
		if c.Exists() && c.Err == nil { // Run reports the others
			patterns = append(patterns, c.Value)
		}
	}
	if _, err := a.refresh(ctx, patterns); err != nil {
		return err
	}
	applied = listed
	return nil
}
