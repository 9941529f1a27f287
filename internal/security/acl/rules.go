package acl

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"klamm/internal/base/cowmap"
)

// Rules is every rule of a cluster, indexed for decisions. It is immutable; the zero value has none.
type Rules struct {
	// NewObserver returns the observer of a new rule. It may be nil.
	NewObserver func() Observer

	patterns cowmap.Map[Pattern, *patternRules]
	unknown  cowmap.Map[Pattern, struct{}] // see WithUnknown
	// lengths are the distinct lengths, in bytes, of the prefixed patterns' names of each type, ascending.
	lengths [resourceTypesEnd][]prefixLength
}

type prefixLength struct{ bytes, patterns int }

// Observer is notified when Decide follows a rule.
type Observer interface{ Decided(principal string) }

// patternRules has the rules of one pattern. It is immutable.
type patternRules struct {
	entries []Entry // nil if they are unknown
	rules   []rule  // sorted by principal, and otherwise in the order of entries
}

// of returns the rules that name a principal. p may be nil.
func (p *patternRules) of(principal string) []rule {
	if p == nil {
		return nil
	}
	from, _ := slices.BinarySearchFunc(p.rules, principal, func(x rule, name string) int { return strings.Compare(x.entry.Principal, name) })
	to := from
	for to < len(p.rules) && p.rules[to].entry.Principal == principal {
		to++
	}
	return p.rules[from:to]
}

func (p *patternRules) observerOf(e Entry) Observer {
	for _, x := range p.of(e.Principal) {
		if *x.entry == e {
			return x.observer
		}
	}
	return nil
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
// is removed. The cost does not depend on the number of other patterns.
func (r *Rules) With(changed map[Pattern][]Entry) *Rules {
	next := r.next()
	for p, entries := range changed {
		next.unknown.Delete(p)
		next.set(p, next.prepare(p, entries))
	}
	return next
}

// WithUnknown returns rules that deny everything on the resources of the patterns, until With sets their entries. The
// denials are not listed, because they are not stored.
func (r *Rules) WithUnknown(patterns []Pattern) *Rules {
	if len(patterns) == 0 {
		return r
	}
	next := r.next()
	for _, p := range patterns {
		denial := next.prepare(p, []Entry{{Principal: EveryUser, Host: Wildcard, Operation: All, Permission: Deny}})
		denial.entries = nil
		next.set(p, denial)
		next.unknown.Set(p, struct{}{})
	}
	return next
}

// next returns a copy that may be changed until it is published.
func (r *Rules) next() *Rules {
	return &Rules{NewObserver: r.NewObserver, patterns: r.patterns.Next(), unknown: r.unknown.Next(), lengths: r.lengths}
}

// prepare returns the rules for a pattern's new entries, or nil if there are none. Remaining rules keep their
// observers.
func (r *Rules) prepare(p Pattern, entries []Entry) *patternRules {
	if len(entries) == 0 {
		return nil
	}
	old, fresh := r.of(p), &patternRules{entries: slices.Clone(entries), rules: make([]rule, len(entries))}
	for i := range fresh.entries {
		e := &fresh.entries[i]
		observer := old.observerOf(*e)
		if observer == nil && r.NewObserver != nil {
			observer = r.NewObserver()
		}
		fresh.rules[i] = rule{newHostMatcher(e.Host), e.Operation, e.Permission == Deny, e, observer}
	}
	slices.SortStableFunc(fresh.rules, func(a, b rule) int { return strings.Compare(a.entry.Principal, b.entry.Principal) })
	return fresh
}

// set replaces the rules of a pattern, or removes the pattern if they are nil.
func (r *Rules) set(p Pattern, rules *patternRules) {
	before := r.patterns.Len()
	if rules == nil {
		r.patterns.Delete(p)
	} else {
		r.patterns.Set(p, rules)
	}
	added := r.patterns.Len() - before
	if p.Kind != Prefixed || added == 0 {
		return
	}
	lengths := slices.Clone(r.lengths[p.Type])
	i, found := slices.BinarySearchFunc(lengths, len(p.Name), func(l prefixLength, n int) int { return l.bytes - n })
	if !found {
		lengths = slices.Insert(lengths, i, prefixLength{bytes: len(p.Name)})
	}
	if lengths[i].patterns += added; lengths[i].patterns == 0 {
		lengths = slices.Delete(lengths, i, i+1)
	}
	r.lengths[p.Type] = lengths
}

// of returns the rules of a pattern, or nil.
func (r *Rules) of(p Pattern) *patternRules {
	rules, _ := r.patterns.Get(p)
	return rules
}

// Unknown returns the patterns of WithUnknown whose entries were not set since, in no particular order.
func (r *Rules) Unknown() []Pattern { return r.unknown.Keys() }

// Entries returns the rules of one pattern. The caller must not change them.
func (r *Rules) Entries(p Pattern) []Entry {
	if rules := r.of(p); rules != nil {
		return rules.entries
	}
	return nil
}

// ObserverOf returns the observer of a rule, or nil.
func (r *Rules) ObserverOf(b Binding) Observer { return r.of(b.Pattern).observerOf(b.Entry) }

// Patterns returns the patterns that have rules, in no particular order.
func (r *Rules) Patterns() []Pattern { return r.patterns.Keys() }

// Len returns the number of patterns that have rules.
func (r *Rules) Len() int { return r.patterns.Len() }

// Names reports whether a literal or a prefixed pattern, other than the wildcard, applies to a resource.
func (r *Rules) Names(t ResourceType, name string) bool {
	for _, n := range r.lengths[t] {
		if n.bytes <= len(name) && r.of(Pattern{t, name[:n.bytes], Prefixed}) != nil {
			return true
		}
	}
	return r.of(Pattern{t, name, Literal}) != nil
}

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
		if n.bytes > len(name) {
			break
		}
		d.look(Pattern{t, name[:n.bytes], Prefixed})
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
	rules := d.rules.of(p)
	if rules == nil {
		return
	}
	d.found = true
	d.apply(p, rules.of(d.principal))
	if d.principal != EveryUser {
		d.apply(p, rules.of(EveryUser))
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
		rules := r.of(p)
		for _, who := range [...]string{principal, EveryUser} {
			for _, x := range rules.of(who) {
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
	for p := range r.patterns.All() {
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
		if n.bytes > len(p.Name) {
			break
		}
		if applies(Pattern{p.Type, p.Name[:n.bytes], Prefixed}, Deny) {
			return true
		}
	}
	return false
}

// Find returns the rules that a filter matches, sorted by pattern. The rules of one pattern keep their order.
func (r *Rules) Find(f Filter) []Binding {
	var patterns []Pattern
	for p := range r.matching(&f) {
		patterns = append(patterns, p)
	}
	slices.SortFunc(patterns, comparePatterns)
	var out []Binding
	for _, p := range patterns {
		for _, e := range r.Entries(p) {
			if f.matchesEntry(e) {
				out = append(out, Binding{p, e})
			}
		}
	}
	return out
}

// Measure returns the number of rules that a filter matches, and the length of their texts. It does not allocate.
func (r *Rules) Measure(f Filter) (rules, text int) {
	for p, of := range r.matching(&f) {
		for _, e := range of.entries {
			if f.matchesEntry(e) {
				rules, text = rules+1, text+len(p.Name)+len(e.Principal)+len(e.Host)
			}
		}
	}
	return rules, text
}

// matching iterates over the patterns that a filter matches. A filter for one pattern, as in the deletion of a rule,
// needs no search.
func (r *Rules) matching(f *Filter) iter.Seq2[Pattern, *patternRules] {
	return func(yield func(Pattern, *patternRules) bool) {
		if p, single := f.SinglePattern(); single {
			if rules := r.of(p); rules != nil {
				yield(p, rules)
			}
			return
		}
		for p, rules := range r.patterns.All() {
			if f.matchesPattern(p) && !yield(p, rules) {
				return
			}
		}
	}
}

func comparePatterns(a, b Pattern) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
}
