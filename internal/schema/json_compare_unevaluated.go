package schema

import (
	"slices"
)

// The keywords unevaluatedProperties and unevaluatedItems apply to what no other schema for the same value has
// evaluated. If these evaluators are known, the keywords mean the same as additionalProperties and items. For the
// writer it is safe to assume too many evaluators, and for the reader too few.

// evaluators returns n, and the schemas below it that are reached through allOf and through those that next picks.
func (c *jsonComparison) evaluators(n *jsonNode, next func(*jsonNode) []*jsonNode) []*jsonNode {
	list, seen := []*jsonNode{n}, map[*jsonNode]bool{n: true}
	for i := 0; i < len(list); i++ {
		for _, s := range slices.Concat(list[i].allOf, next(list[i])) {
			c.spend(2)
			if s != nil && !seen[s] {
				list, seen[s] = append(list, s), true
			}
		}
	}
	return list
}

// possibleEvaluators returns the evaluators of n that a value of k may match.
func (c *jsonComparison) possibleEvaluators(k jsonCase, n *jsonNode) []*jsonNode {
	return c.evaluators(n, func(n *jsonNode) []*jsonNode {
		oneOf := n.oneOf
		c.spend(len(oneOf) * (1 + len(k.nodes)/jsonBytesPerStep))
		if i := slices.IndexFunc(oneOf, func(s *jsonNode) bool { return slices.Contains(k.nodes, c.target(s)) }); i >= 0 {
			oneOf = oneOf[i : i+1]
		}
		list := slices.Concat(n.anyOf, oneOf)
		for _, condition := range n.conditions {
			list = append(list, condition.test, condition.then, condition.otherwise)
		}
		return list
	})
}

// admitsUnevaluated assumes that the reader's other keywords hold.
func (c *jsonComparison) admitsUnevaluated(k jsonCase, reader *jsonNode) jsonProblems {
	if reader.unevaluated(k.kind) == nil {
		return nil
	}
	uncertain := false
	certain := c.evaluators(reader, func(n *jsonNode) []*jsonNode {
		uncertain = uncertain || n.anyOf != nil || n.conditions != nil || n.array != nil && n.array.containsEvaluates
		return slices.DeleteFunc(slices.Concat(n.anyOf, n.oneOf), func(s *jsonNode) bool { return c.admits(k, s) != nil })
	})
	var problems jsonProblems
	if k.kind == jsonObject {
		problems = c.admitsObjects(k, c.unevaluatedProperties(reader, certain), "unevaluatedProperties")
	} else {
		problems = c.admitsArrays(k, c.unevaluatedItems(reader, certain, false))
	}
	if problems != nil && uncertain {
		return c.undecided("the reader's unevaluatedProperties or unevaluatedItems allows all values of the writer, since " +
			"it depends on anyOf, contains or a condition")
	}
	return problems
}

// unevaluatedProperties returns the rules that the keyword of n amounts to.
func (c *jsonComparison) unevaluatedProperties(n *jsonNode, evaluators []*jsonNode) *jsonObjectRules {
	rules := &jsonObjectRules{size: jsonAnyCount, properties: map[string]*jsonNode{}, additional: n.unevaluatedProperties}
	named := map[string]bool{}
	for _, e := range evaluators {
		if e != n && e.unevaluatedProperties != nil || e.object != nil && e.object.additional != nil {
			return &jsonObjectRules{size: jsonAnyCount}
		}
		if e.object == nil {
			continue
		}
		rules.names = c.addNames(rules.names, named, e.object.names)
		c.spend(len(e.object.patterns))
		for _, p := range e.object.patterns {
			rules.patterns = append(rules.patterns, jsonPatternProperty{p.pattern, jsonAlways})
		}
	}
	for _, name := range rules.names {
		rules.properties[name] = jsonAlways
	}
	return rules
}

// unevaluatedItems returns the rules that the keyword of n amounts to.
func (c *jsonComparison) unevaluatedItems(n *jsonNode, evaluators []*jsonNode, isWriter bool) *jsonArrayRules {
	prefix := 0
	for _, e := range evaluators {
		r := e.array
		if e != n && e.unevaluatedItems != nil || r != nil && (r.rest != nil || isWriter && r.containsEvaluates) {
			return &jsonArrayRules{length: jsonAnyCount}
		}
		if r != nil {
			prefix = max(prefix, len(r.prefix))
		}
	}
	c.spend(prefix)
	return &jsonArrayRules{length: jsonAnyCount, prefix: slices.Repeat([]*jsonNode{jsonAlways}, prefix), rest: n.unevaluatedItems}
}
