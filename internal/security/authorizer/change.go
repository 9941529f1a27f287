package authorizer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"klamm/internal/coord"
	"klamm/internal/security/acl"
)

// triesMax bounds the attempts of a change that others overtake again and again.
const triesMax = 16

// Create adds rules and keeps those that exist. The result has an error or nil for each rule. The rules must not have a
// Fault.
func (a *Authorizer) Create(ctx context.Context, rules []acl.Binding) []error {
	errs := make([]error, len(rules))
	of := map[acl.Pattern][]int{}
	var patterns []acl.Pattern
	for i, b := range rules {
		if of[b.Pattern] == nil {
			patterns = append(patterns, b.Pattern)
		}
		of[b.Pattern] = append(of[b.Pattern], i)
	}
	versions := sync.OnceValues(func() (coord.Versions, error) { return coord.ReadVersions(ctx, a.store) })
	for _, p := range patterns {
		add := func(now []acl.Entry) []acl.Entry {
			next := slices.Clone(now)
			for _, i := range of[p] {
				if !slices.Contains(next, rules[i].Entry) {
					next = append(next, rules[i].Entry)
				}
			}
			return next
		}
		err := checkName(p.Name, versions)
		if err == nil {
			err = a.change(ctx, p, add)
		}
		for _, i := range of[p] {
			errs[i] = err
		}
	}
	return errs
}

// Deleted is a rule that Delete has removed, or could not remove because of Err.
type Deleted struct {
	acl.Binding
	Err error
}

// Delete removes the rules that the filters match. The result has a list for each filter. A rule that several filters
// match is in each of their lists. before, if set, gets all of them first, and its error keeps them.
func (a *Authorizer) Delete(ctx context.Context, filters []acl.Filter,
	before func(context.Context, []acl.Binding) error) [][]Deleted {
	rules := a.rules.Load()
	matched := make([][]acl.Binding, len(filters))
	going := map[acl.Pattern][]acl.Entry{}
	var patterns []acl.Pattern
	var all []acl.Binding
	seen := map[acl.Binding]bool{}
	for i, f := range filters {
		matched[i] = rules.Find(f)
		for _, b := range matched[i] {
			if going[b.Pattern] == nil {
				patterns = append(patterns, b.Pattern)
			}
			if !seen[b] {
				seen[b], all, going[b.Pattern] = true, append(all, b), append(going[b.Pattern], b.Entry)
			}
		}
	}
	errs := map[acl.Pattern]error{}
	var refused error
	if before != nil {
		refused = before(ctx, all)
	}
	for _, p := range patterns {
		if errs[p] = refused; refused != nil {
			continue
		}
		errs[p] = a.change(ctx, p, func(now []acl.Entry) []acl.Entry {
			return slices.DeleteFunc(slices.Clone(now), func(e acl.Entry) bool { return slices.Contains(going[p], e) })
		})
	}
	out := make([][]Deleted, len(filters))
	for i := range filters {
		for _, b := range matched[i] {
			out[i] = append(out[i], Deleted{b, errs[b.Pattern]})
		}
	}
	return out
}

// change rewrites the rules of one pattern, unless another broker has changed them since they were read: then it tries
// again. It creates the notification in the same transaction, and applies the change here. It writes nothing if alter
// changes nothing.
func (a *Authorizer) change(ctx context.Context, p acl.Pattern, alter func([]acl.Entry) []acl.Entry) error {
	for try := 0; ; try++ {
		now, version, err := a.read(ctx, p)
		if err != nil {
			return err
		}
		next := alter(now)
		if slices.Equal(now, next) {
			return nil
		}
		if err := a.checkLockout(p, next); err != nil {
			return err
		}
		_, err = a.store.Multi(ctx, write(p, next, version), announcement(p))
		if errors.Is(err, coord.ErrNoNode) && version == absent {
			// The node of the type was removed, or is the first of an escaped name. Kafka creates missing parents, too.
			if err = coord.EnsurePath(ctx, a.store, coord.ParentPath(path(p)), nil); err == nil {
				err = a.EnsureRoots(ctx)
			}
			if err == nil {
				err = coord.ErrBadVersion // again
			}
		}
		lost := errors.Is(err, coord.ErrBadVersion) || errors.Is(err, coord.ErrNodeExists) || errors.Is(err, coord.ErrNoNode)
		switch {
		case err == nil:
			return errors.Join(a.refresh(ctx, []acl.Pattern{p}))
		case !lost || try >= triesMax:
			return fmt.Errorf("write the ACLs of %v: %w", p, err)
		}
	}
}

// absent is the version of a node that does not exist.
const absent = -2

func write(p acl.Pattern, next []acl.Entry, version int32) coord.Op {
	switch {
	case version == absent:
		return coord.Create(path(p), encode(next))
	case len(next) == 0:
		return coord.Delete(path(p), version)
	}
	return coord.Set(path(p), encode(next), version)
}

func (a *Authorizer) read(ctx context.Context, p acl.Pattern) (entries []acl.Entry, version int32, err error) {
	n, err := a.store.Get(ctx, path(p))
	if errors.Is(err, coord.ErrNoNode) {
		return nil, absent, nil
	}
	if err == nil {
		entries, err = decode(n.Data)
	}
	if err != nil {
		return nil, 0, fmt.Errorf("read the ACLs of %v: %w", p, err)
	}
	return entries, n.Stat.Version, nil
}
