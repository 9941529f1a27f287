package schema

import (
	"fmt"
	"unicode/utf8"
)

// jsonValidator checks values against nodes.
type jsonValidator struct {
	budget *jsonBudget
	// known keeps the alternatives of a recursive schema from checking the same value again at each level.
	known map[jsonCheck]*jsonFailure
}

type jsonCheck struct {
	node  *jsonNode
	value *jsonValue
}

// jsonFailure says why a value is not valid. Most are those of an alternative, so the text is made late.
type jsonFailure struct {
	value  *jsonValue
	reason func() string
	// mismatch says that the value has another type or constant, so its author hardly meant this alternative.
	mismatch bool
}

func newJSONValidator(budget *jsonBudget) *jsonValidator {
	return &jsonValidator{budget: budget, known: map[jsonCheck]*jsonFailure{}}
}

func (v *jsonValue) failure(format string, args ...any) *jsonFailure {
	return &jsonFailure{value: v, reason: func() string { return fmt.Sprintf(format, args...) }}
}

func (x *jsonValidator) validate(n *jsonNode, v *jsonValue) *jsonFailure { return x.check(n, v, nil) }

// check returns nil if v is valid. It then appends the children of v that n has evaluated, unless evaluated is nil.
func (x *jsonValidator) check(n *jsonNode, v *jsonValue, evaluated *[]*jsonValue) *jsonFailure {
	if n == nil {
		return nil
	}
	x.budget.spend(1)
	remember := n.shared && len(v.children) > 0 && evaluated == nil
	if remember {
		if f, ok := x.known[jsonCheck{n, v}]; ok {
			return f
		}
	}
	var own *[]*jsonValue
	if evaluated != nil || n.unevaluated(v.kind) != nil {
		own = new([]*jsonValue)
	}
	f := x.assertions(n, v, own)
	if f == nil {
		f = x.applicators(n, v, own)
	}
	if f == nil && n.unevaluated(v.kind) != nil {
		f = x.unevaluated(n.unevaluated(v.kind), v, own)
	}
	if f == nil && evaluated != nil {
		x.budget.spend(len(*own))
		*evaluated = append(*evaluated, *own...)
	}
	if remember {
		x.budget.spend(8)
		x.known[jsonCheck{n, v}] = f
	}
	return f
}

func (n *jsonNode) unevaluated(kind jsonKind) *jsonNode {
	switch kind {
	case jsonArray:
		return n.unevaluatedItems
	case jsonObject:
		return n.unevaluatedProperties
	}
	return nil
}

func (x *jsonValidator) canonical(v *jsonValue) string {
	if v.kind&(jsonString|jsonBoolean|jsonNull) != 0 {
		x.budget.spendOn(v.literal)
		return v.literal
	}
	text := v.spell(jsonCanonical)
	x.budget.spend(len(text) + len(v.literal)/jsonBytesPerStep)
	return text
}

func (x *jsonValidator) assertions(n *jsonNode, v *jsonValue, evaluated *[]*jsonValue) *jsonFailure {
	switch {
	case n.kinds == 0:
		return v.failure("the schema allows no value here")
	case n.kinds&v.kind == 0:
		return &jsonFailure{v, func() string { return fmt.Sprintf("it must be %v, and is %v", n.kinds, v.kind) }, true}
	case n.enum != nil && !n.enum.has[x.canonical(v)]:
		return &jsonFailure{v, func() string { return "it must be " + n.enum.String() }, true}
	case v.kind&jsonNumeric != 0 && n.number != nil:
		return x.number(n.number, v)
	case v.kind == jsonString && n.string != nil:
		return x.string(n.string, v)
	case v.kind == jsonArray && n.array != nil:
		return x.array(n.array, v, evaluated)
	case v.kind == jsonObject && n.object != nil:
		return x.object(n.object, v, evaluated)
	}
	return nil
}

func (e *jsonEnum) String() string {
	switch len(e.values) {
	case 0:
		return "in an enum without values"
	case 1:
		return clipped(e.values[0])
	}
	return "one of " + listed(len(e.values), func(i int) string { return clipped(e.values[i]) })
}

func (x *jsonValidator) number(r *jsonNumberRules, v *jsonValue) *jsonFailure {
	x.budget.spendOn(v.literal)
	n := v.number()
	for _, b := range r.bounds {
		if !b.allows(n) {
			return v.failure("it must be %v", b)
		}
	}
	if r.multipleOf.sign != 0 && !n.isMultipleOf(r.multipleOf, x.budget) {
		return v.failure("it must be a multiple of %v", r.multipleOf)
	}
	return nil
}

func (r jsonRange) check(v *jsonValue, what string, n int) *jsonFailure {
	switch {
	case n < r.min:
		return v.failure("its number of %s must be at least %d, and is %d", what, r.min, n)
	case n > r.max:
		return v.failure("its number of %s must be at most %d, and is %d", what, r.max, n)
	}
	return nil
}

func (x *jsonValidator) string(r *jsonStringRules, v *jsonValue) *jsonFailure {
	x.budget.spend(1 + len(v.literal)/4)
	text := v.text()
	f := r.length.check(v, "characters", utf8.RuneCountInString(text))
	if f == nil && r.pattern != nil && !r.pattern.matches(text, x.budget) {
		return v.failure("it must match the pattern %v", r.pattern)
	}
	return f
}

func (x *jsonValidator) array(r *jsonArrayRules, v *jsonValue, evaluated *[]*jsonValue) *jsonFailure {
	if f := r.length.check(v, "items", len(v.children)); f != nil {
		return f
	}
	x.budget.spend(len(v.children))
	contained, seen := 0, map[string]int{}
	for i, item := range v.children {
		if f := x.validate(r.item(i), item); f != nil {
			return f
		}
		matches := r.contains != nil && x.validate(r.contains, item) == nil
		if matches {
			contained++
		}
		if evaluated != nil && (r.item(i) != nil || matches && r.containsEvaluates) {
			*evaluated = append(*evaluated, item)
		}
		if r.unique {
			text := x.canonical(item)
			if first, ok := seen[text]; ok {
				return item.failure("the items must be unique, and this one equals item %d", first)
			}
			seen[text] = i
		}
	}
	if r.contains != nil {
		return r.containsCount.check(v, `items that match "contains"`, contained)
	}
	return nil
}

func (x *jsonValidator) object(r *jsonObjectRules, v *jsonValue, evaluated *[]*jsonValue) *jsonFailure {
	var first *jsonFailure
	for _, m := range v.children {
		f := x.property(r, m, evaluated)
		// A constant that differs shows best that this is the wrong alternative.
		if f != nil && f.mismatch && f.value == m {
			return f
		}
		if first == nil {
			first = f
		}
	}
	if first != nil {
		return first
	}
	for _, name := range r.required {
		x.budget.spendOn(name)
		if v.member(name) == nil {
			return v.failure("the required property %q is missing", clipped(name))
		}
	}
	return r.size.check(v, "properties", len(v.children))
}

func (x *jsonValidator) property(r *jsonObjectRules, m *jsonValue, evaluated *[]*jsonValue) *jsonFailure {
	if r.keys != nil {
		if f := x.validate(r.keys, &jsonValue{kind: jsonString, literal: m.key}); f != nil {
			return &jsonFailure{value: m, reason: func() string { return "the name is not allowed: " + f.reason() }}
		}
	}
	schemas, additional := r.property(m.name, x.budget)
	if additional && r.additional == jsonNever {
		return m.failure("the schema has no such property, and additionalProperties is false")
	}
	for _, s := range schemas {
		if f := x.validate(s, m); f != nil {
			return f
		}
	}
	if evaluated != nil && schemas != nil {
		*evaluated = append(*evaluated, m)
	}
	return nil
}

func (x *jsonValidator) applicators(n *jsonNode, v *jsonValue, evaluated *[]*jsonValue) *jsonFailure {
	for _, s := range n.allOf {
		if f := x.check(s, v, evaluated); f != nil {
			return f
		}
	}
	if f := x.alternatives(n.anyOf, false, v, evaluated); f != nil {
		return f
	}
	if f := x.alternatives(n.oneOf, true, v, evaluated); f != nil {
		return f
	}
	if n.not != nil && x.validate(n.not, v) == nil {
		return v.failure(`it matches the schema of "not"`)
	}
	for _, c := range n.conditions {
		branch := c.otherwise
		if x.check(c.test, v, evaluated) == nil {
			branch = c.then
		}
		if f := x.check(branch, v, evaluated); f != nil {
			return f
		}
	}
	return nil
}

// alternatives checks anyOf, or oneOf if exclusive is set. If the value was clearly meant for one alternative, the
// failure is that one's.
func (x *jsonValidator) alternatives(list []*jsonNode, exclusive bool, v *jsonValue, evaluated *[]*jsonValue) *jsonFailure {
	matched := -1
	var ofKind, likely []*jsonFailure
	for i, s := range list {
		f := x.check(s, v, evaluated)
		switch {
		case f == nil && !exclusive && evaluated == nil:
			return nil
		case f == nil && exclusive && matched >= 0:
			return v.failure("it matches the alternatives %d and %d of oneOf, and must match only one", matched, i)
		case f == nil:
			matched = i
		case f.mismatch && f.value == v:
		case f.mismatch && f.value.parent == v:
			ofKind = append(ofKind, f)
		default:
			ofKind, likely = append(ofKind, f), append(likely, f)
		}
	}
	switch {
	case matched >= 0 || list == nil:
		return nil
	case len(ofKind) == 1:
		return ofKind[0]
	case len(likely) == 1:
		return likely[0]
	}
	return v.failure("it is %v that matches none of the schema's %d alternatives", v.kind, len(list))
}

func (x *jsonValidator) unevaluated(n *jsonNode, v *jsonValue, evaluated *[]*jsonValue) *jsonFailure {
	x.budget.spend(len(v.children))
	done := make([]bool, len(v.children))
	for _, child := range *evaluated {
		done[child.index] = true
	}
	for i, child := range v.children {
		if done[i] {
			continue
		}
		if f := x.validate(n, child); f != nil {
			return f
		}
	}
	*evaluated = v.children
	return nil
}
