package schema

import (
	"slices"
	"strconv"
)

// jsonMaxIntegers is the size of the largest range whose integers are tried one by one.
const jsonMaxIntegers = 256

// bounds returns the tightest minimum and maximum of k, as far as it has them.
func (c *jsonComparison) bounds(k jsonCase) (bounds []jsonBound) {
	for _, n := range k.nodes {
		if n.number == nil {
			continue
		}
		for _, b := range n.number.bounds {
			b = b.tightened(k.kind, c.jsonBudget)
			if !slices.ContainsFunc(bounds, func(old jsonBound) bool { return old.implies(b) }) {
				bounds = append(slices.DeleteFunc(bounds, b.implies), b)
			}
		}
	}
	slices.SortFunc(bounds, func(a, b jsonBound) int { return b.side - a.side })
	return bounds
}

// hasMultiplesOf reports whether it is certain that all numbers of k are multiples of m.
func (c *jsonComparison) hasMultiplesOf(k jsonCase, m jsonNumber) bool {
	one := jsonNumber{sign: 1, digits: "1"}
	return k.kind == jsonInteger && one.isMultipleOf(m, c.jsonBudget) || slices.ContainsFunc(k.nodes, func(n *jsonNode) bool {
		return n.number != nil && n.number.multipleOf.sign != 0 && n.number.multipleOf.isMultipleOf(m, c.jsonBudget)
	})
}

func (c *jsonComparison) hasNoNumber(k jsonCase) bool {
	b := c.bounds(k)
	if len(b) == 2 && !(b[0].allows(b[1].number) && b[1].allows(b[0].number)) {
		return true
	}
	return k.kind == jsonFraction && c.hasMultiplesOf(k, jsonNumber{sign: 1, digits: "1"})
}

func (c *jsonComparison) admitsNumbers(k jsonCase, reader *jsonNumberRules) (problems jsonProblems) {
	bounds := c.bounds(k)
	for _, b := range reader.bounds {
		if slices.ContainsFunc(bounds, func(w jsonBound) bool { return w.implies(b) }) {
			continue
		}
		beyond := "larger"
		if b.side > 0 {
			beyond = "smaller"
		}
		problems.add(c.problem("the reader's number must be %v, and the writer allows %s ones", b, beyond))
	}
	if reader.multipleOf.sign != 0 && !c.hasMultiplesOf(k, reader.multipleOf) {
		problems.add(c.problem("the reader's number must be a multiple of %s, but the writer allows others",
			clipped(reader.multipleOf.String())))
	}
	return problems
}

// admitsEachInteger reports whether k is a short range of integers that the reader accepts, as with an enum.
func (c *jsonComparison) admitsEachInteger(k jsonCase, reader *jsonNode) bool {
	if k.kind != jsonInteger {
		return false
	}
	var ends []int64
	for _, b := range c.bounds(k) {
		if end, err := strconv.ParseInt(b.number.String(), 10, 32); err == nil {
			ends = append(ends, end)
		}
	}
	if len(ends) != 2 || ends[1]-ends[0] >= jsonMaxIntegers {
		return false
	}
	for i := ends[0]; i <= ends[1]; i++ {
		v := &jsonValue{kind: jsonInteger, literal: strconv.FormatInt(i, 10)}
		if c.validator.validate(reader, v) != nil && c.allows(k, v) {
			return false
		}
	}
	return true
}

func (k jsonCase) stringLength() jsonRange {
	length := jsonAnyCount
	for _, n := range k.nodes {
		if n.string != nil {
			length = length.and(n.string.length)
		}
	}
	return length
}

// admitsCounts compares the limits of a count. what is the end of their keywords, such as Length.
func (c *jsonComparison) admitsCounts(writer, reader jsonRange, what string) (problems jsonProblems) {
	if writer.min < reader.min {
		problems.add(c.problem("the reader's min%s is %d, and the writer allows %d", what, reader.min, writer.min))
	}
	if writer.max > reader.max {
		problems.add(c.problem("the reader's max%s is %d, and the writer allows more", what, reader.max))
	}
	return problems
}

func (c *jsonComparison) admitsStrings(k jsonCase, reader *jsonStringRules) jsonProblems {
	problems := c.admitsCounts(k.stringLength(), reader.length, "Length")
	hasPattern, hasFormat := reader.pattern == nil, reader.format == ""
	for _, n := range k.nodes {
		if n.string != nil {
			hasPattern = hasPattern || c.samePattern(n.string.pattern, reader.pattern)
			hasFormat = hasFormat || c.sameText(n.string.format, reader.format)
		}
	}
	if !hasPattern {
		problems.add(c.undecided("all strings of the writer match the reader's pattern %v; to allow more strings, "+
			"put the writer's pattern and the new one into anyOf", reader.pattern))
	}
	// Some consumers check formats, although Validate does not.
	if !hasFormat {
		problems.add(c.problem("the reader has the format %s, and the writer does not", quoted(reader.format)))
	}
	return problems
}
