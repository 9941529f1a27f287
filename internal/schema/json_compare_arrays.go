package schema

import (
	"slices"
	"strconv"
)

// jsonArrays are the rules that all arrays of a case satisfy.
type jsonArrays []*jsonArrayRules

func (c *jsonComparison) arrays(k jsonCase) (rules jsonArrays) {
	for _, n := range k.nodes {
		if n.array != nil {
			rules = append(rules, n.array)
		}
		if n.unevaluatedItems != nil {
			rules = append(rules, c.unevaluatedItems(n, c.possibleEvaluators(k, n), true))
		}
	}
	return rules
}

// item returns the schemas of the item at an index.
func (rules jsonArrays) item(index int) (schemas []*jsonNode) {
	for _, r := range rules {
		if s := r.item(index); s != nil {
			schemas = append(schemas, s)
		}
	}
	return schemas
}

// prefix returns the index from which all items have the same schemas.
func (rules jsonArrays) prefix() (length int) {
	for _, r := range rules {
		length = max(length, len(r.prefix))
	}
	return length
}

func (c *jsonComparison) arrayLength(rules jsonArrays) jsonRange {
	length := jsonAnyCount
	for _, r := range rules {
		length = length.and(r.length)
		if r.contains != nil {
			length.min = max(length.min, r.containsCount.min)
		}
	}
	for i := range rules.prefix() + 1 {
		c.spend(1 + len(rules))
		if slices.ContainsFunc(rules.item(i), func(s *jsonNode) bool { return c.kindsOf(s) == 0 }) {
			length.max = min(length.max, i)
			break
		}
	}
	return length
}

func (c *jsonComparison) hasNoArray(k jsonCase) bool {
	writer := c.arrays(k)
	length := c.arrayLength(writer)
	for i := range min(length.min, writer.prefix()+1) {
		if c.isImpossible(writer.item(i)) {
			return true
		}
	}
	return length.min > length.max
}

func (c *jsonComparison) admitsArrays(k jsonCase, reader *jsonArrayRules) jsonProblems {
	writer := c.arrays(k)
	length := c.arrayLength(writer)
	problems := c.admitsCounts(length, reader.length, "Items")
	prefix := max(writer.prefix(), len(reader.prefix))
	for i := range min(prefix+1, length.max) {
		c.spend(1 + len(writer))
		step := "[]"
		if i < prefix {
			step = "[" + strconv.Itoa(i) + "]"
		}
		problems.add(c.below(step, "", c.descend(writer.item(i), reader.item(i))))
	}
	if reader.unique && length.max > 1 && !slices.ContainsFunc(writer, func(r *jsonArrayRules) bool { return r.unique }) {
		problems.add(c.problem("the reader has uniqueItems, and the writer allows equal items"))
	}
	if reader.contains != nil && !c.admitsContains(writer, length, reader) {
		problems.add(c.undecided(`all arrays of the writer have the items that the reader's "contains" demands`))
	}
	return problems
}

func (c *jsonComparison) admitsContains(writer jsonArrays, length jsonRange, reader *jsonArrayRules) bool {
	count := jsonRange{0, length.max} // of the items that match the reader's contains
	for _, w := range writer {
		if w.contains != nil && c.descend([]*jsonNode{w.contains}, reader.contains) == nil {
			count.min = max(count.min, w.containsCount.min)
		}
		if w.contains != nil && c.descend([]*jsonNode{reader.contains}, w.contains) == nil {
			count.max = min(count.max, w.containsCount.max)
		}
	}
	return count.min >= reader.containsCount.min && count.max <= reader.containsCount.max
}
