package acl

import (
	"cmp"
	"maps"
	"slices"
)

// Rules is every rule of a cluster, indexed for decisions. It is immutable; the zero value has none.
type Rules struct {
	// NewObserver returns the observer of a new rule. It may be nil.
	NewObserver func() Observer

	entries map[Pattern][]Entry // nil for a pattern whose rules are unknown
	index   map[ruleKey][]rule
	// lengths are the distinct lengths, in bytes, of the prefixed patterns' names of each type, ascending.
	lengths [resourceTypesEnd][]int
}

// Observer is notified when Decide follows a rule.
type Observer interface{ Decided(principal string) }

type ruleKey struct {
	pattern   Pattern
	principal string
}

// rule is an Entry, prepared for decisions.
type rule struct {
	host     hostMatcher
	op       Operation
	deny     bool
	entry    *Entry
	observer Observer
}

// With returns rules in which each of the given patterns has the given entries and no others. A pattern without entries
// is removed.
func (r *Rules) With(changed map[Pattern][]Entry) *Rules {
	next := &Rules{NewObserver: r.NewObserver, entries: maps.Clone(r.entries), index: maps.Clone(r.index), lengths: r.lengths}
	if next.entries == nil {
		next.entries, next.index = map[Pattern][]Entry{}, map[ruleKey][]rule{}
	}
	prefixesChanged := false
	for p, entries := range changed {
		observers := map[Entry]Observer{}
		for _, e := range next.entries[p] {
			for _, x := range next.index[ruleKey{p, e.Principal}] {
				observers[*x.entry] = x.observer
			}
			delete(next.index, ruleKey{p, e.Principal})
		}
		delete(next.index, ruleKey{p, EveryUser}) // the denial of WithUnknown has no entry
		prefixesChanged = prefixesChanged || p.Kind == Prefixed
		if len(entries) == 0 {
			delete(next.entries, p)
			continue
		}
		entries = slices.Clone(entries)
		next.entries[p] = entries
		for i := range entries {
			e := &entries[i]
			k := ruleKey{p, e.Principal}
			if observers[*e] == nil && r.NewObserver != nil {
				observers[*e] = r.NewObserver()
			}
			next.index[k] = append(next.index[k], rule{newHostMatcher(e.Host), e.Operation, e.Permission == Deny, e, observers[*e]})
		}
	}
	if prefixesChanged {
		next.indexPrefixes()
	}
	return next
}

// WithUnknown returns rules that deny everything on the resources of the patterns, until With sets their entries. The
// denials are not listed, because they are not stored.
func (r *Rules) WithUnknown(patterns []Pattern) *Rules {
	if len(patterns) == 0 {
		return r
	}
	denials := map[Pattern][]Entry{}
	for _, p := range patterns {
		denials[p] = []Entry{{Principal: EveryUser, Host: Wildcard, Operation: All, Permission: Deny}}
	}
	next := r.With(denials)
	for _, p := range patterns {
		next.entries[p] = nil
	}
	return next
}

// Unknown returns the patterns of WithUnknown whose entries were not set since, in no particular order.
func (r *Rules) Unknown() (patterns []Pattern) {
	for p, entries := range r.entries {
		if entries == nil {
			patterns = append(patterns, p)
		}
	}
	return patterns
}

func (r *Rules) indexPrefixes() {
	r.lengths = [resourceTypesEnd][]int{}
	for p := range r.entries {
		if p.Kind == Prefixed {
			r.lengths[p.Type] = append(r.lengths[p.Type], len(p.Name))
		}
	}
	for t := range r.lengths {
		slices.Sort(r.lengths[t])
		r.lengths[t] = slices.Compact(r.lengths[t])
	}
}

// Entries returns the rules of one pattern. The caller must not change them.
func (r *Rules) Entries(p Pattern) []Entry { return r.entries[p] }

// ObserverOf returns the observer of a rule, or nil.
func (r *Rules) ObserverOf(b Binding) Observer {
	for _, x := range r.index[ruleKey{b.Pattern, b.Principal}] {
		if *x.entry == b.Entry {
			return x.observer
		}
	}
	return nil
}

// Patterns returns the patterns that have rules, in no particular order.
func (r *Rules) Patterns() []Pattern { return slices.Collect(maps.Keys(r.entries)) }

// Len returns the number of patterns that have rules.
func (r *Rules) Len() int { return len(r.entries) }

// Verdict is the result of a decision.
type Verdict uint8

// The verdicts. NoRules means that no pattern applies to the resource at all.
const (
	NoRules Verdict = iota
	Denied
	Allowed
)

// Decide reports whether a principal at a host may do an operation on a resource. A rule that denies wins over all
// rules that allow. Some operations imply DESCRIBE or DESCRIBE_CONFIGS. Decide does not allocate.
func (r *Rules) Decide(principal, host string, op Operation, t ResourceType, name string) Verdict {
	d := decision{rules: r, principal: principal, client: client{host: host}, op: op}
	verdict := d.decide(t, name)
	if o := d.by().observer; o != nil {
		o.Decided(principal)
	}
	return verdict
}

// Explain returns the verdict of Decide and the rule that it follows from. The rule is nil if no rule allows or denies
// the operation.
func (r *Rules) Explain(principal, host string, op Operation, t ResourceType, name string) (Verdict, *Binding) {
	d := decision{rules: r, principal: principal, client: client{host: host}, op: op}
	verdict := d.decide(t, name)
	by := d.by()
	if by.entry == nil {
		return verdict, nil
	}
	return verdict, &Binding{by.pattern, *by.entry}
}

type decision struct {
	rules           *Rules
	principal       string
	client          client
	op              Operation
	found           bool
	allowed, denied reason
}

// reason is the first rule that allows or denies; entry is nil for none.
type reason struct {
	pattern  Pattern
	entry    *Entry
	observer Observer
}

func (d *decision) by() *reason {
	if d.denied.entry != nil {
		return &d.denied
	}
	return &d.allowed
}

func (d *decision) decide(t ResourceType, name string) Verdict {
	d.look(Pattern{t, name, Literal})
	if name != Wildcard {
		d.look(Pattern{t, Wildcard, Literal})
	}
	for _, n := range d.rules.lengths[t] {
		if n > len(name) {
			break
		}
		d.look(Pattern{t, name[:n], Prefixed})
	}
	switch {
	case d.denied.entry != nil:
		return Denied
	case d.allowed.entry != nil:
		return Allowed
	case d.found:
		return Denied
	}
	return NoRules
}

func (d *decision) look(p Pattern) {
	if _, ok := d.rules.entries[p]; !ok {
		return
	}
	d.found = true
	d.apply(p, d.rules.index[ruleKey{p, d.principal}])
	if d.principal != EveryUser {
		d.apply(p, d.rules.index[ruleKey{p, EveryUser}])
	}
}

func (d *decision) apply(p Pattern, rules []rule) {
	for i := range rules {
		x := &rules[i]
		applies, result := implies(x.op, d.op), &d.allowed
		if x.deny {
			applies, result = x.op == d.op || x.op == All, &d.denied
		}
		if applies && result.entry == nil && x.host.matches(&d.client) {
			*result = reason{p, x.entry, x.observer}
		}
	}
}

// implies reports whether a rule that allows one operation allows another (Kafka: AclAuthorizer.matchingAclExists;
// KIP-11).
func implies(allowed, asked Operation) bool {
	if allowed == asked || allowed == All {
		return true
	}
	switch asked {
	case Describe:
		return allowed == Read || allowed == Write || allowed == Delete || allowed == Alter
	case DescribeConfigs:
		return allowed == AlterConfigs
	}
	return false
}

// DecideAny reports whether a principal may do an operation on at least one resource of a type, whatever its name
// (Kafka: AclAuthorizer.authorizeByResourceType; KIP-679). NoRules means that no rule allows it, and none denies it for
// all names.
func (r *Rules) DecideAny(principal, host string, op Operation, t ResourceType) Verdict {
	from := client{host: host}
	applies := func(p Pattern, permission Permission) bool {
		for _, who := range [...]string{principal, EveryUser} {
			for _, x := range r.index[ruleKey{p, who}] {
				if x.host.matches(&from) && (x.op == op || x.op == All) && x.deny == (permission == Deny) {
					return true
				}
			}
		}
		return false
	}
	if applies(Pattern{t, Wildcard, Literal}, Deny) {
		return Denied
	}
	for p := range r.entries {
		if p.Type == t && applies(p, Allow) && !r.dominated(p, applies) {
			return Allowed
		}
	}
	return NoRules
}

// dominated reports whether a pattern that allows is covered by one that denies.
func (r *Rules) dominated(p Pattern, applies func(Pattern, Permission) bool) bool {
	if p.Kind == Literal && applies(p, Deny) {
		return true
	}
	if p == (Pattern{p.Type, Wildcard, Literal}) {
		return false // only the same wildcard covers it
	}
	for _, n := range r.lengths[p.Type] {
		if n > len(p.Name) {
			break
		}
		if applies(Pattern{p.Type, p.Name[:n], Prefixed}, Deny) {
			return true
		}
	}
	return false
}

// Find returns the rules that a filter matches, sorted by pattern. The rules of one pattern keep their order.
func (r *Rules) Find(f Filter) []Binding {
	var patterns []Pattern
	for p := range r.entries {
		if f.matchesPattern(p) {
			patterns = append(patterns, p)
		}
	}
	slices.SortFunc(patterns, comparePatterns)
	var out []Binding
	for _, p := range patterns {
		for _, e := range r.entries[p] {
			if f.matchesEntry(e) {
				out = append(out, Binding{p, e})
			}
		}
	}
	return out
}

// Measure returns the number of rules that a filter matches, and the length of their texts. It does not allocate.
func (r *Rules) Measure(f Filter) (rules, text int) {
	for p, entries := range r.entries {
		if !f.matchesPattern(p) {
			continue
		}
		for _, e := range entries {
			if f.matchesEntry(e) {
				rules, text = rules+1, text+len(p.Name)+len(e.Principal)+len(e.Host)
			}
		}
	}
	return rules, text
}

func comparePatterns(a, b Pattern) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
}
