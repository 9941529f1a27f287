package schema

import (
	"slices"
)

type jsonPair struct{ a, b *jsonNode }

func (c *jsonComparison) hasSame(list []*jsonNode, n *jsonNode) bool {
	return slices.ContainsFunc(list, func(s *jsonNode) bool { return c.same(s, n) })
}

// same reports whether two schemas have the same keywords, apart from annotations and the names of definitions. So an
// unchanged part passes even if the rules cannot decide it.
func (c *jsonComparison) same(a, b *jsonNode) bool {
	c.spend(1)
	start := jsonPair{c.target(a), c.target(b)}
	if start.a == start.b || start.a == nil || start.b == nil || start.a.kinds != start.b.kinds {
		return start.a == start.b
	}
	if equal, ok := c.equal[start]; ok {
		return equal
	}
	// A queue instead of recursion, because references can form a chain of any length.
	queue, parents := []jsonPair{start}, map[jsonPair]jsonPair{start: {}}
	for i := 0; i < len(queue); i++ {
		c.spend(4)
		pair := queue[i]
		mayBeSame := func(a, b *jsonNode) bool {
			c.spend(1)
			child := jsonPair{c.target(a), c.target(b)}
			if child.a == child.b || child.a == nil || child.b == nil {
				return child.a == child.b
			}
			if equal, ok := c.equal[child]; ok {
				return equal
			}
			if _, ok := parents[child]; !ok {
				queue, parents[child] = append(queue, child), pair
			}
			return true
		}
		if !c.sameKeywords(pair.a, pair.b, mayBeSame) {
			for ; pair != (jsonPair{}); pair = parents[pair] {
				c.equal[pair] = false
			}
			return false
		}
	}
	for _, pair := range queue {
		c.equal[pair] = true
	}
	return true
}

// sameKeywords compares two nodes, and leaves their subschemas to same.
func (c *jsonComparison) sameKeywords(a, b *jsonNode, same func(a, b *jsonNode) bool) bool {
	return a.kinds == b.kinds &&
		sameJSONRules(a.enum, b.enum, func(a, b *jsonEnum) bool {
			return len(a.values) == len(b.values) &&
				!slices.ContainsFunc(a.values, func(v string) bool { c.spendOn(v); return !b.has[v] })
		}) &&
		sameJSONRules(a.number, b.number, func(a, b *jsonNumberRules) bool {
			return a.multipleOf == b.multipleOf && slices.Equal(a.bounds, b.bounds)
		}) &&
		sameJSONRules(a.string, b.string, func(a, b *jsonStringRules) bool {
			return a.length == b.length && c.sameText(a.format, b.format) && c.samePattern(a.pattern, b.pattern)
		}) &&
		sameJSONRules(a.array, b.array, func(a, b *jsonArrayRules) bool {
			return a.length == b.length && a.unique == b.unique && slices.EqualFunc(a.prefix, b.prefix, same) &&
				same(a.rest, b.rest) && same(a.contains, b.contains) && a.containsCount == b.containsCount &&
				a.containsEvaluates == b.containsEvaluates
		}) &&
		sameJSONRules(a.object, b.object, func(a, b *jsonObjectRules) bool { return c.sameObjects(a, b, same) }) &&
		slices.EqualFunc(a.allOf, b.allOf, same) && slices.EqualFunc(a.anyOf, b.anyOf, same) &&
		slices.EqualFunc(a.oneOf, b.oneOf, same) && same(a.not, b.not) &&
		slices.EqualFunc(a.conditions, b.conditions, func(a, b jsonCondition) bool {
			return same(a.test, b.test) && same(a.then, b.then) && same(a.otherwise, b.otherwise)
		}) &&
		same(a.unevaluatedItems, b.unevaluatedItems) && same(a.unevaluatedProperties, b.unevaluatedProperties)
}

func (c *jsonComparison) sameObjects(a, b *jsonObjectRules, same func(a, b *jsonNode) bool) bool {
	return a.size == b.size && slices.EqualFunc(a.required, b.required, c.sameText) && len(a.names) == len(b.names) &&
		!slices.ContainsFunc(a.names, func(name string) bool {
			c.spendOn(name)
			return !same(a.properties[name], b.properties[name])
		}) &&
		slices.EqualFunc(a.patterns, b.patterns, func(a, b jsonPatternProperty) bool {
			return c.samePattern(a.pattern, b.pattern) && same(a.schema, b.schema)
		}) &&
		same(a.additional, b.additional) && same(a.keys, b.keys)
}

func sameJSONRules[T any](a, b *T, same func(a, b *T) bool) bool {
	return a == b || a != nil && b != nil && same(a, b)
}

func (c *jsonComparison) sameText(a, b string) bool {
	c.spend(1 + min(len(a), len(b))/(16*jsonBytesPerStep))
	return a == b
}

func (c *jsonComparison) samePattern(a, b *jsonPattern) bool {
	return sameJSONRules(a, b, func(a, b *jsonPattern) bool { return c.sameText(a.source, b.source) })
}
