package schema

import (
	"slices"
)

// jsonObjects has what is known of all objects of a case.
type jsonObjects struct {
	rules    []*jsonObjectRules
	size     jsonRange
	names    []string // of the properties of all rules
	named    map[string]bool
	required []string
	requires map[string]bool
	keys     []*jsonNode
	closed   bool // there are no properties but those in names
}

func (c *jsonComparison) objects(k jsonCase) *jsonObjects {
	w := &jsonObjects{size: jsonAnyCount, named: map[string]bool{}, requires: map[string]bool{}}
	for _, n := range k.nodes {
		if n.object != nil {
			w.rules = append(w.rules, n.object)
		}
		if n.unevaluatedProperties != nil {
			w.rules = append(w.rules, c.unevaluatedProperties(n, c.possibleEvaluators(k, n)))
		}
	}
	for _, r := range w.rules {
		w.size = w.size.and(r.size)
		w.names, w.required = c.addNames(w.names, w.named, r.names), c.addNames(w.required, w.requires, r.required)
		if r.keys != nil {
			w.keys = append(w.keys, r.keys)
		}
		if r.additional != nil && c.kindsOf(r.additional) == 0 && r.patterns == nil {
			w.closed, w.size.max = true, min(w.size.max, len(r.names))
		}
	}
	w.size.min = max(w.size.min, len(w.required))
	return w
}

// addNames appends the names that the list and its set lack.
func (c *jsonComparison) addNames(list []string, set map[string]bool, names []string) []string {
	for _, name := range names {
		c.spendOn(name)
		if !set[name] {
			list, set[name] = append(list, name), true
		}
	}
	return list
}

// property returns the schemas of a property.
func (c *jsonComparison) property(w *jsonObjects, name string) (schemas []*jsonNode) {
	if w.size.max == 0 || !c.allowsName(w.keys, name) {
		return []*jsonNode{jsonNever}
	}
	for _, r := range w.rules {
		own, _ := r.property(name, c.jsonBudget)
		schemas = append(schemas, own...)
	}
	return schemas
}

func (c *jsonComparison) allowsName(keys []*jsonNode, name string) bool {
	return !slices.ContainsFunc(keys, func(s *jsonNode) bool {
		return c.validator.validate(s, &jsonValue{kind: jsonString, literal: quoteJSON(name)}) != nil
	})
}

func (c *jsonComparison) hasNoObject(k jsonCase) bool {
	w := c.objects(k)
	return w.size.min > w.size.max ||
		slices.ContainsFunc(w.required, func(name string) bool { return c.isImpossible(c.property(w, name)) })
}

// admitsObjects compares the rules for objects. keyword is the one that reader.additional comes from.
func (c *jsonComparison) admitsObjects(k jsonCase, reader *jsonObjectRules, keyword string) jsonProblems {
	w := c.objects(k)
	problems := c.admitsCounts(w.size, reader.size, "Properties")
	for _, name := range reader.required {
		c.spendOn(name)
		if !w.requires[name] {
			problems.add(c.below(".", name,
				c.problem("the reader requires this property, and the writer does not; make it optional in the reader")))
		}
	}
	for _, name := range w.names {
		problems.add(c.below(".", name, c.admitsProperty(w, name, reader, keyword)))
	}
	for _, name := range reader.names {
		c.spendOn(name)
		if !w.named[name] {
			problems.add(c.below(".", name, c.admitsProperty(w, name, reader, keyword)))
		}
	}
	if w.closed || w.size.max == 0 {
		return problems
	}
	problems.add(c.admitsOtherProperties(w, reader, keyword))
	names := append([]*jsonNode{jsonAnyString}, w.keys...)
	if reader.keys != nil && c.descend(names, reader.keys) != nil {
		problems.add(c.undecided("all names of the writer's properties match the reader's propertyNames"))
	}
	return problems
}

func (c *jsonComparison) admitsProperty(w *jsonObjects, name string, reader *jsonObjectRules, keyword string) jsonProblems {
	writer := c.property(w, name)
	if reader.keys != nil && !c.allowsName([]*jsonNode{reader.keys}, name) && !c.isImpossible(writer) {
		return c.problem("the writer allows this property, and the reader's propertyNames forbids its name")
	}
	var problems jsonProblems
	schemas, additional := reader.property(name, c.jsonBudget)
	for _, s := range schemas {
		problems.add(c.descend(writer, s))
	}
	switch {
	case problems == nil:
	case additional && c.kindsOf(reader.additional) == 0:
		return c.problem("the writer has this property, and the reader forbids it, because its %s is false; "+
			"keep the property in the reader", keyword)
	case !w.named[name] && !slices.ContainsFunc(w.rules, func(r *jsonObjectRules) bool { return r.patterns != nil }):
		return c.problem("the reader adds this property to an open content model, in which the writer allows other values " +
			`under its name; that needs "additionalProperties": false in the writer, or a compatibility level that ` +
			"does not check this direction")
	}
	return problems
}

// admitsOtherProperties compares the properties that neither the reader nor the writer names.
func (c *jsonComparison) admitsOtherProperties(w *jsonObjects, reader *jsonObjectRules, keyword string) (problems jsonProblems) {
	// Each of them has the common schemas, and that of one of the groups. The group without a pattern is the rest.
	var common []*jsonNode
	groups := []jsonPatternProperty{{}}
	for _, r := range w.rules {
		switch {
		case r.patterns == nil && r.additional != nil:
			common = append(common, r.additional)
		case r.patterns != nil && len(groups) == 1:
			c.spend(len(r.patterns))
			groups = append([]jsonPatternProperty{{schema: r.additional}}, r.patterns...)
		}
	}
	compare := func(group jsonPatternProperty, reader *jsonNode) jsonProblems {
		c.spend(1 + len(common))
		if group.schema == nil {
			return c.descend(common, reader)
		}
		return c.descend(append(slices.Clip(common), group.schema), reader)
	}
	for _, p := range reader.patterns {
		if own, ok := c.findPattern(p.pattern, w.rules...); ok {
			problems.add(c.below("{}", "", compare(own, p.schema)))
		} else if slices.ContainsFunc(groups, func(g jsonPatternProperty) bool { return compare(g, p.schema) != nil }) {
			problems.add(c.undecided("the writer's properties that match %v fit the reader's patternProperties", p.pattern))
		}
	}
	for _, g := range groups {
		if _, ok := c.findPattern(g.pattern, reader); ok {
			continue
		}
		found := compare(g, reader.additional)
		if found != nil && c.kindsOf(reader.additional) == 0 {
			problems.add(c.problem("the writer allows properties that it does not name, and the reader's %s is false", keyword))
		} else {
			problems.add(c.below("{}", "", found))
		}
	}
	return problems
}

func (c *jsonComparison) findPattern(pattern *jsonPattern, rules ...*jsonObjectRules) (jsonPatternProperty, bool) {
	for _, r := range rules {
		c.spend(1 + len(r.patterns))
		for _, p := range r.patterns {
			if c.samePattern(p.pattern, pattern) {
				return p, true
			}
		}
	}
	return jsonPatternProperty{}, false
}
