package schema

import (
	"slices"
)

// admitsAnyOf looks for an alternative that accepts all values of k.
func (c *jsonComparison) admitsAnyOf(k jsonCase, alternatives []*jsonNode) jsonProblems {
	if alternatives == nil || c.hasChoice(k, alternatives, false) {
		return nil
	}
	_, problems := c.choose(k, alternatives)
	return problems
}

// admitsOneOf also proves that no value of k matches a second alternative.
func (c *jsonComparison) admitsOneOf(k jsonCase, alternatives []*jsonNode) jsonProblems {
	if alternatives == nil || c.hasChoice(k, alternatives, true) {
		return nil
	}
	chosen, problems := c.choose(k, alternatives)
	if problems != nil {
		return problems
	}
	for i, s := range alternatives {
		if i != chosen && !c.excludes(k, s) {
			return c.undecided("a value of the writer matches both the alternatives %d and %d of the reader's oneOf, which "+
				"would refuse it; use anyOf, or give each alternative a required property with its own const",
				min(i, chosen), max(i, chosen))
		}
	}
	return nil
}

// hasChoice reports whether k has a choice between the same alternatives.
func (c *jsonComparison) hasChoice(k jsonCase, alternatives []*jsonNode, exclusive bool) bool {
	return slices.ContainsFunc(k.nodes, func(n *jsonNode) bool {
		return slices.EqualFunc(n.oneOf, alternatives, c.same) || !exclusive && slices.EqualFunc(n.anyOf, alternatives, c.same)
	})
}

// choose returns the index of an alternative that accepts all values of k, or the problems of the closest one.
func (c *jsonComparison) choose(k jsonCase, alternatives []*jsonNode) (int, jsonProblems) {
	var candidates []int
	for i, s := range alternatives {
		if c.kindsOf(s)&k.kind != 0 {
			candidates = append(candidates, i)
		}
	}
	if len(candidates) > 1 {
		candidates = slices.DeleteFunc(candidates, func(i int) bool { return c.clashes(k, alternatives[i]) })
	}
	if len(candidates) == 0 {
		return 0, c.problem("the reader has no alternative for the writer's object%s", c.constantOf(k))
	}
	var closest jsonProblems
	for _, i := range candidates {
		problems := c.admits(k, alternatives[i])
		if problems == nil {
			return i, nil
		}
		if closest == nil || len(problems) < len(closest) {
			closest = problems
		}
	}
	if len(candidates) == 1 {
		return 0, closest
	}
	problems := c.undecided("the reader's alternatives together accept %v of the writer, since none does alone; "+
		"the next problems are those of the closest one", k.kind)
	problems.add(closest)
	return 0, problems
}

// constantOf describes the objects of k by a required property with an enum.
func (c *jsonComparison) constantOf(k jsonCase) string {
	w := c.objects(k)
	for _, name := range w.required {
		for _, s := range c.property(w, name) {
			if enum := c.target(s).enum; enum != nil {
				return " whose " + quoted(name) + " is " + enum.String()
			}
		}
	}
	return ""
}

// admitsCondition compares the values that pass the test with "then", and the others with "else".
func (c *jsonComparison) admitsCondition(k jsonCase, reader jsonCondition) (problems jsonProblems) {
	passing, failing := []*jsonNode{reader.test}, []*jsonNode(nil)
	for _, n := range k.nodes {
		for _, w := range n.conditions {
			if !c.same(w.test, reader.test) {
				continue
			}
			if w.then != nil {
				passing = append(passing, w.then)
			}
			if w.otherwise != nil {
				failing = append(failing, w.otherwise)
			}
		}
	}
	if reader.then != nil {
		problems.add(c.covers(c.narrow(k, passing...), reader.then))
	}
	if reader.otherwise != nil {
		k.excluded = append(slices.Clip(k.excluded), []*jsonNode{reader.test})
		problems.add(c.covers(c.narrow(k, failing...), reader.otherwise))
	}
	if problems == nil {
		return nil
	}
	all := c.undecided(`the writer meets a condition of the reader, from "if" or a dependency; the next problems ` +
		"arise where it applies")
	all.add(problems)
	return all
}
