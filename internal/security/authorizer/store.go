package authorizer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/coord"
	"klamm/internal/security/acl"
)

func path(p acl.Pattern) string {
	return coord.ACLResourcePath(p.Kind.String(), p.Type.String(), p.Name)
}

// EnsureRoots creates the parent nodes of rules and notifications if they are missing, as Kafka's authorizer does at
// its start.
func (a *Authorizer) EnsureRoots(ctx context.Context) error {
	paths := []string{coord.ACLPath}
	for _, t := range acl.ResourceTypes() {
		paths = append(paths, coord.ACLPath+"/"+t.String())
	}
	prefixed := coord.ACLExtendedPath + "/" + strings.ToLower(acl.Prefixed.String())
	paths = append(paths, coord.ACLExtendedPath, prefixed)
	for _, t := range acl.ResourceTypes() {
		paths = append(paths, prefixed+"/"+t.String())
	}
	paths = append(paths, coord.ACLChangesPath, coord.ACLExtendedChangesPath)
	ops := make([]coord.Op, len(paths))
	for i, p := range paths {
		ops[i] = coord.Create(p, nil)
	}
	results, err := a.store.Batch(ctx, nil, ops)
	if err != nil {
		return fmt.Errorf("create the nodes of ACLs: %w", err)
	}
	for i, r := range results {
		if r.Err != nil && !errors.Is(r.Err, coord.ErrNodeExists) {
			return fmt.Errorf("create %s: %w", paths[i], r.Err)
		}
	}
	return nil
}

// Load reads all rules and forgets those that were removed.
func (a *Authorizer) Load(ctx context.Context) error {
	patterns := a.rules.Load().Patterns()
	known := make(map[acl.Pattern]bool, len(patterns))
	for _, p := range patterns {
		known[p] = true
	}
	kinds, err := a.children(ctx, coord.ACLExtendedPath)
	if err != nil {
		return err
	}
	roots := []string{coord.ACLPath}
	for _, kind := range kinds {
		roots = append(roots, coord.ACLExtendedPath+"/"+kind)
	}
	for _, root := range roots {
		stored, err := a.patternsBelow(ctx, root)
		if err != nil {
			return err
		}
		patterns = append(patterns, slices.DeleteFunc(stored, func(p acl.Pattern) bool { return known[p] })...)
	}
	refused, err := a.refresh(ctx, patterns)
	if refused != nil {
		a.log.Error("no permission to read ACLs in the metadata store, using the last known ones", "err", refused)
	}
	return err
}

// patternsBelow lists the patterns below the root of one pattern type.
func (a *Authorizer) patternsBelow(ctx context.Context, root string) (patterns []acl.Pattern, _ error) {
	types, err := a.children(ctx, root)
	if err != nil {
		return nil, err
	}
	for _, typeName := range types {
		parent := root + "/" + typeName
		names, err := a.children(ctx, parent)
		if err != nil {
			return nil, err
		}
		var ignored error
		for _, name := range names {
			if p, err := patternAt(parent + "/" + name); err != nil {
				ignored = err
			} else {
				patterns = append(patterns, p)
			}
		}
		if ignored != nil {
			a.log.Warn("ignoring ACLs of an unknown kind", "path", parent, "err", ignored)
		}
	}
	return patterns, nil
}

// patternAt returns the pattern of a node at the depth of ACLs.
func patternAt(path string) (acl.Pattern, error) {
	n, err := coord.ParseACLResourcePath(path)
	if err != nil {
		return acl.Pattern{}, err
	}
	t, errType := acl.ParseResourceType(n.ResourceType)
	kind, errKind := acl.ParsePatternType(n.PatternType)
	return acl.Pattern{Type: t, Name: n.Name, Kind: kind}, cmp.Or(errType, errKind)
}

func (a *Authorizer) children(ctx context.Context, path string) ([]string, error) {
	names, err := coord.List(ctx, a.store, path)
	if err != nil {
		return nil, fmt.Errorf("list ACLs: %w", err)
	}
	return names, nil
}

// refresh reads the nodes of patterns and applies them. If a node cannot be read, the rules of its pattern stay as they
// were. If it had none, its resources are denied, because the node may restrict them. refused lists the nodes that the
// store refuses to return.
func (a *Authorizer) refresh(ctx context.Context, patterns []acl.Pattern) (refused, err error) {
	if len(patterns) == 0 {
		return nil, nil
	}
	select {
	case a.refreshing <- struct{}{}:
		defer func() { <-a.refreshing }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	var reads coord.Reads
	nodes := make([]*coord.Found[[]acl.Entry], len(patterns))
	for i, p := range patterns {
		nodes[i] = coord.Read(&reads, path(p), decode)
	}
	if err := reads.Do(ctx, a.store); err != nil {
		return nil, fmt.Errorf("read ACLs: %w", err)
	}
	rules, changed := a.rules.Load(), make(map[acl.Pattern][]acl.Entry, len(patterns))
	var unknown []acl.Pattern
	for i, n := range nodes {
		if !n.Exists() || n.Err == nil {
			changed[patterns[i]] = n.Value // nil for a node that does not exist
			continue
		}
		if len(rules.Entries(patterns[i])) == 0 {
			unknown = append(unknown, patterns[i])
		}
		if n.Malformed {
			a.log.Error("cannot decode ACLs in the metadata store, using the last known ones. Repair the node", "path", n.Path, "err", n.Err)
		} else {
			refused = errors.Join(refused, fmt.Errorf("read %s: %w", n.Path, n.Err))
		}
	}
	if len(unknown) > 0 {
		a.log.Error("some ACLs were never read, so only super users may use their resources. Repair the nodes or their permissions",
			"nodes", len(unknown), "example", path(unknown[0]))
	}
	a.rules.Store(rules.With(changed).WithUnknown(unknown))
	return refused, nil
}

// unknownPause is the pause between two attempts to read rules that are unknown.
const unknownPause = 30 * time.Second

// retryUnknown reads unknown rules again until ctx ends. No notification follows when a person repairs a node.
func (a *Authorizer) retryUnknown(ctx context.Context) {
	for wait.Sleep(ctx, unknownPause) {
		if err := errors.Join(a.refresh(ctx, a.rules.Load().Unknown())); err != nil {
			a.log.Debug("cannot read ACLs in the metadata store, retrying", "err", err)
		}
	}
}

// UnknownPatterns returns the number of patterns whose resources are denied because their rules cannot be read.
func (a *Authorizer) UnknownPatterns() int { return len(a.rules.Load().Unknown()) }

func decode(data []byte) ([]acl.Entry, error) {
	stored, err := coord.DecodeACLs(data)
	if err != nil {
		return nil, err
	}
	out := make([]acl.Entry, len(stored))
	for i, e := range stored {
		op, err := acl.ParseOperation(e.Operation)
		if err != nil {
			return nil, err
		}
		permission, err := acl.ParsePermission(e.PermissionType)
		if err != nil {
			return nil, err
		}
		out[i] = acl.Entry{Principal: e.Principal, Host: e.Host, Operation: op, Permission: permission}
	}
	return out, nil
}

func encode(entries []acl.Entry) []byte {
	out := make([]coord.ACLEntry, len(entries))
	for i, e := range entries {
		out[i] = coord.ACLEntry{Principal: e.Principal, PermissionType: e.Permission.String(), Host: e.Host, Operation: e.Operation.String()}
	}
	return coord.EncodeACLs(out)
}

// announcement returns the notification of a change to a pattern's rules. Those of literal patterns go to the node that
// every release of Kafka reads.
func announcement(p acl.Pattern) coord.Op {
	c := coord.ACLChange{ResourceType: p.Type.Enum(), Name: p.Name, PatternType: p.Kind.String()}
	if p.Kind == acl.Literal {
		return coord.CreateSequential(coord.ACLChangePrefix, coord.EncodeACLChange(c))
	}
	return coord.CreateSequential(coord.ACLExtendedChangePrefix, coord.EncodeExtendedACLChange(c))
}

// notificationRoot is a parent node of notifications, with their format.
type notificationRoot struct {
	path   string
	decode func([]byte) (coord.ACLChange, error)
}

var notificationRoots = []notificationRoot{
	{coord.ACLChangesPath, coord.DecodeACLChange},
	{coord.ACLExtendedChangesPath, coord.DecodeExtendedACLChange},
}

// changedPattern returns the pattern that a notification names.
func (r notificationRoot) changedPattern(data []byte) (acl.Pattern, error) {
	change, err := r.decode(data)
	if err != nil {
		return acl.Pattern{}, err
	}
	t, err := acl.ParseResourceType(change.ResourceType)
	if err != nil {
		return acl.Pattern{}, fmt.Errorf("acl change: %w", err)
	}
	kind, err := acl.ParsePatternType(change.PatternType)
	if err != nil {
		return acl.Pattern{}, fmt.Errorf("acl change: %w", err)
	}
	return acl.Pattern{Type: t, Name: change.Name, Kind: kind}, nil
}
