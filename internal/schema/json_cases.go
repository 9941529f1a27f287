package schema

import (
	"slices"
)

// jsonMaxSplit limits the product of the alternatives that a case has been split into. Further ones are ignored.
const jsonMaxSplit = 256

// jsonCase is a part of the writer's values: those of one kind that take one way through its alternatives.
type jsonCase struct {
	kind     jsonKind
	nodes    []*jsonNode   // the value is valid under all of them
	excluded [][]*jsonNode // and under none of these
}

// jsonChoice is an anyOf, or a oneOf if it is exclusive.
type jsonChoice struct {
	alternatives []*jsonNode
	exclusive    bool
}

// kindsOf returns the kinds that the values of n can have at most.
func (c *jsonComparison) kindsOf(n *jsonNode) jsonKind {
	c.spend(1)
	kinds, ok := c.kinds[n]
	if ok {
		return kinds
	}
	kinds = n.kinds
	if n.enum != nil {
		kinds &= n.enum.kinds
	}
	for _, s := range n.allOf {
		kinds &= c.kindsOf(s)
	}
	for _, alternatives := range [][]*jsonNode{n.anyOf, n.oneOf} {
		var union jsonKind
		for _, s := range alternatives {
			union |= c.kindsOf(s)
		}
		if alternatives != nil {
			kinds &= union
		}
	}
	c.kinds[n] = kinds
	return kinds
}

// cases returns cases that together have all values that are valid under all of the schemas.
func (c *jsonComparison) cases(schemas []*jsonNode) (cases []jsonCase) {
	for kind := jsonObject; kind <= jsonNull; kind <<= 1 {
		cases = append(cases, c.narrow(jsonCase{kind: kind}, schemas...)...)
	}
	return cases
}

// narrow returns cases that together have all values of k that are valid under all of the schemas.
func (c *jsonComparison) narrow(k jsonCase, schemas ...*jsonNode) []jsonCase {
	return c.split(nil, k, schemas, nil, 1)
}

// split adds the schemas to k, and appends a case for each way through their choices and the open ones.
func (c *jsonComparison) split(cases []jsonCase, k jsonCase, schemas []*jsonNode, open []jsonChoice, product int) []jsonCase {
	if slices.ContainsFunc(schemas, func(n *jsonNode) bool { return c.kindsOf(n)&k.kind == 0 }) {
		return cases
	}
	c.enter()
	defer c.leave()
	c.spend(4 + len(k.nodes) + len(k.excluded) + len(open))
	// Other cases share these slices.
	k.nodes, k.excluded, open, schemas = slices.Clip(k.nodes), slices.Clip(k.excluded), slices.Clip(open), slices.Clip(schemas)
	for i := 0; i < len(schemas); i++ {
		n := c.target(schemas[i])
		c.spend(1 + len(k.nodes)/jsonBytesPerStep)
		if slices.Contains(k.nodes, n) {
			continue
		}
		k.nodes, schemas = append(k.nodes, n), append(schemas, n.allOf...)
		if n.not != nil {
			k.excluded = append(k.excluded, []*jsonNode{n.not})
		}
		for _, choice := range []jsonChoice{{n.anyOf, false}, {n.oneOf, true}} {
			if choice.alternatives != nil {
				open = append(open, choice)
			}
		}
	}
	if len(open) == 0 || product > jsonMaxSplit {
		return append(cases, k)
	}
	choice, possible := open[0], 0
	for _, s := range choice.alternatives {
		if c.kindsOf(s)&k.kind != 0 {
			possible++
		}
	}
	for i := range choice.alternatives {
		part := k
		if choice.exclusive {
			c.spend(len(k.excluded))
			part.excluded = append(slices.Clip(k.excluded), choice.alternatives[:i], choice.alternatives[i+1:])
		}
		cases = c.split(cases, part, choice.alternatives[i:i+1], open[1:], product*possible)
	}
	return cases
}

// values returns candidates that include all values of k, if these are few.
func (c *jsonComparison) values(k jsonCase) (values []*jsonValue, ok bool) {
	switch k.kind {
	case jsonNull:
		return []*jsonValue{{kind: jsonNull, literal: "null"}}, true
	case jsonBoolean:
		return []*jsonValue{{kind: jsonBoolean, literal: "true"}, {kind: jsonBoolean, literal: "false"}}, true
	}
	var shortest *jsonEnum
	for _, n := range k.nodes {
		if n.enum != nil && (shortest == nil || len(n.enum.values) < len(shortest.values)) {
			shortest = n.enum
		}
	}
	if shortest == nil {
		return nil, false
	}
	for _, text := range shortest.values {
		c.spend(4 + len(text)/2)
		v, err := readJSONValue(text, Stored)
		if err != nil {
			abortJSON("the value %s is out of range", clipped(text))
		}
		if v.kind == k.kind {
			values = append(values, v)
		}
	}
	return values, true
}

// allows reports whether v, which has the kind of k, belongs to k.
func (c *jsonComparison) allows(k jsonCase, v *jsonValue) bool {
	valid := func(n *jsonNode) bool { return c.validator.validate(n, v) == nil }
	for _, n := range k.nodes {
		if !valid(n) {
			return false
		}
	}
	return !k.excludesAny(valid)
}

func (k jsonCase) excludesAny(f func(*jsonNode) bool) bool {
	return slices.ContainsFunc(k.excluded, func(list []*jsonNode) bool { return slices.ContainsFunc(list, f) })
}

// excludes reports whether it is certain that no value of k is valid under n.
func (c *jsonComparison) excludes(k jsonCase, n *jsonNode) bool {
	return !slices.ContainsFunc(c.narrow(k, n), func(part jsonCase) bool { return !c.isEmpty(part) })
}

// isEmpty reports whether it is certain that k has no value.
func (c *jsonComparison) isEmpty(k jsonCase) bool {
	c.spend(1 + len(k.nodes))
	if values, ok := c.values(k); ok {
		return !slices.ContainsFunc(values, func(v *jsonValue) bool { return c.allows(k, v) })
	}
	if c.constantsClash(k) || k.excludesAny(func(n *jsonNode) bool { return c.hasSame(k.nodes, n) }) {
		return true
	}
	var empty bool
	switch k.kind {
	case jsonInteger, jsonFraction:
		empty = c.hasNoNumber(k)
	case jsonString:
		empty = k.stringLength().min > k.stringLength().max
	case jsonArray:
		empty = c.hasNoArray(k)
	case jsonObject:
		empty = c.hasNoObject(k)
	}
	// The proof may ask whether a part of k is empty. With the exclusions, that would lead here again.
	plain := jsonCase{kind: k.kind, nodes: k.nodes}
	return empty || k.excludesAny(func(n *jsonNode) bool { return !c.clashes(plain, n) && c.admits(plain, n) == nil })
}

// isImpossible reports whether it is certain that no property or item is valid under all of the schemas.
func (c *jsonComparison) isImpossible(schemas []*jsonNode) bool {
	return len(schemas) > 0 && c.descend(schemas, jsonNever) == nil
}

// clashes is like excludes, but only looks at kinds and constants.
func (c *jsonComparison) clashes(k jsonCase, n *jsonNode) bool {
	return !slices.ContainsFunc(c.narrow(k, n), func(part jsonCase) bool { return !c.constantsClash(part) })
}

// constantsClash reports whether a required property must be in two enums without a common value. That is how most
// alternatives are told apart, and it is quick to see.
func (c *jsonComparison) constantsClash(k jsonCase) bool {
	if k.kind != jsonObject {
		return false
	}
	for _, n := range k.nodes {
		if n.object != nil && slices.ContainsFunc(n.object.required, func(name string) bool { return c.enumsClash(k, name) }) {
			return true
		}
	}
	return false
}

func (c *jsonComparison) enumsClash(k jsonCase, name string) bool {
	var first *jsonEnum
	for _, n := range k.nodes {
		c.spendOn(name)
		if n.object == nil {
			continue
		}
		switch s := c.target(n.object.properties[name]); {
		case s == nil || s.enum == nil:
		case first == nil:
			first = s.enum
		case !slices.ContainsFunc(first.values, func(v string) bool { c.spendOn(v); return s.enum.has[v] }):
			return true
		}
	}
	return false
}
