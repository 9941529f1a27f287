package schema

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// jsonComparison tries to prove that all values of the writer are valid under the reader. It splits the writer into
// cases, and proves each keyword of the reader for each case. To forget a keyword of the writer only adds values, so
// a gap in the rules causes a needless problem, but never hides one.
type jsonComparison struct {
	*jsonBudget
	validator *jsonValidator
	depth     int

	goals  map[string]*jsonGoal
	proven []string // the keys of the goals without problems, in the order of their proofs

	ids   map[*jsonNode]uint32
	kinds map[*jsonNode]jsonKind
	equal map[jsonPair]bool
	paths map[jsonPath]*jsonPath
}

// jsonGoal is the comparison of the schemas of a property or an item.
type jsonGoal struct {
	open     bool
	assumed  bool // a recursive schema has needed it while it was open
	problems jsonProblems
}

// jsonPath leads from a value to one inside it. Goals are shared, so their problems cannot know the way from the top.
type jsonPath struct {
	sign, name string
	rest       *jsonPath
}

type jsonProblem struct {
	path   *jsonPath
	reason string
}

type jsonProblems []jsonProblem

// add appends the problems that are new, up to one more than are reported.
func (list *jsonProblems) add(problems jsonProblems) {
	for _, p := range problems {
		if len(*list) <= maxReported && !slices.Contains(*list, p) {
			*list = append(*list, p)
		}
	}
}

func (s *jsonSchema) problems(writer Schema) []Problem {
	w, ok := writer.(*jsonSchema)
	if !ok {
		return otherType()
	}
	found, err := compareJSON(s.root, w.root)
	if err != nil {
		return []Problem{{Reason: "klamm cannot decide whether the reader accepts all that the writer does: " + err.Error()}}
	}
	var report comparison
	for _, p := range found {
		var at *fieldPath
		for step := p.path; step != nil; step = step.rest {
			at = &fieldPath{at, step.sign, step.name}
		}
		report.report(at, "%s", p.reason)
	}
	return report.result()
}

func compareJSON(reader, writer *jsonNode) (_ jsonProblems, err error) {
	defer recoverJSON(&err)
	budget := newJSONBudget(0)
	c := &jsonComparison{
		jsonBudget: budget, validator: newJSONValidator(budget), goals: map[string]*jsonGoal{}, ids: map[*jsonNode]uint32{},
		kinds: map[*jsonNode]jsonKind{}, equal: map[jsonPair]bool{}, paths: map[jsonPath]*jsonPath{},
	}
	return c.descend([]*jsonNode{writer}, reader), nil
}

func (c *jsonComparison) problem(format string, args ...any) jsonProblems {
	c.spend(8)
	return jsonProblems{{reason: fmt.Sprintf(format, args...)}}
}

// undecided is the problem for a difference that may be harmless.
func (c *jsonComparison) undecided(format string, args ...any) jsonProblems {
	return c.problem("klamm cannot decide whether "+format, args...)
}

// below returns the problems of a property or an item as those of its parent.
func (c *jsonComparison) below(sign, name string, problems jsonProblems) (list jsonProblems) {
	c.spend(8 * len(problems))
	for _, p := range problems {
		step := jsonPath{sign, clipped(name), p.path}
		if c.paths[step] == nil {
			c.paths[step] = &step
		}
		list = append(list, jsonProblem{c.paths[step], p.reason})
	}
	return list
}

func (c *jsonComparison) enter() {
	c.spend(2)
	if c.depth++; c.depth > maxRecursion {
		abortJSON("the schemas differ at the end of too long a chain of references")
	}
}

func (c *jsonComparison) leave() { c.depth-- }

// target skips the schemas that only refer to another one.
func (c *jsonComparison) target(n *jsonNode) *jsonNode {
	for n != nil && n.onlyRefers() {
		c.spend(1)
		n = n.allOf[0]
	}
	return n
}

// descend compares the schemas of a value inside the present one. All of the writer's schemas apply to it.
//
// A goal that is still open counts as proven. That is an induction over the depth of the document, so nothing may
// descend to the same value.
func (c *jsonComparison) descend(writer []*jsonNode, reader *jsonNode) jsonProblems {
	reader = c.target(reader)
	if reader == nil || reader == jsonAlways || c.hasSame(writer, reader) {
		return nil
	}
	key := c.key(writer, reader)
	if g := c.goals[key]; g != nil {
		g.assumed = g.assumed || g.open
		return g.problems
	}
	g, before := &jsonGoal{open: true}, len(c.proven)
	c.goals[key] = g
	g.problems, g.open = c.covers(c.cases(writer), reader), false
	switch {
	case g.problems == nil:
		c.proven = append(c.proven, key)
	case g.assumed: // the proofs since then may rest on it
		for _, key := range c.proven[before:] {
			delete(c.goals, key)
		}
		c.proven = c.proven[:before]
	}
	return g.problems
}

func (c *jsonComparison) key(writer []*jsonNode, reader *jsonNode) string {
	c.spend(8 + len(writer))
	id := func(n *jsonNode) uint32 {
		if c.ids[n] == 0 {
			c.ids[n] = uint32(len(c.ids) + 1)
		}
		return c.ids[n]
	}
	ids := make([]uint32, len(writer))
	for i, n := range writer {
		ids[i] = id(c.target(n))
	}
	slices.Sort(ids)
	var key []byte
	for _, id := range append(slices.Compact(ids), id(reader)) {
		key = binary.BigEndian.AppendUint32(key, id)
	}
	return string(key)
}

// covers returns the reasons why the reader does not accept all values of the cases.
func (c *jsonComparison) covers(cases []jsonCase, reader *jsonNode) (problems jsonProblems) {
	c.enter()
	defer c.leave()
	var lacking jsonKind
	for _, k := range cases {
		if c.kindsOf(reader)&k.kind == 0 {
			if lacking&k.kind == 0 && !c.isEmpty(k) {
				lacking |= k.kind
			}
			continue
		}
		found := c.admits(k, reader)
		if found != nil && !c.admitsEachInteger(k, reader) && !c.isEmpty(k) {
			c.spend(4 * len(found))
			problems.add(found)
		}
	}
	if lacking != 0 {
		problems.add(c.lacks(lacking, reader))
	}
	return problems
}

func (c *jsonComparison) lacks(kinds jsonKind, reader *jsonNode) jsonProblems {
	if c.kindsOf(reader) == 0 {
		return c.problem("the writer allows %v, and the reader allows no value here", kinds)
	}
	return c.problem("the writer allows %v, and the reader only %v", kinds, c.kindsOf(reader))
}

// admits returns the reasons why the reader does not accept all values of one case.
func (c *jsonComparison) admits(k jsonCase, reader *jsonNode) (problems jsonProblems) {
	c.enter()
	defer c.leave()
	reader = c.target(reader)
	switch {
	case reader == jsonAlways || c.hasSame(k.nodes, reader):
		return nil
	case c.kindsOf(reader)&k.kind == 0:
		return c.lacks(k.kind, reader)
	}
	if values, ok := c.values(k); ok {
		return c.admitsValues(k, values, reader)
	}
	if reader.enum != nil {
		return c.problem("the reader's value must be %v, and the writer has no enum", reader.enum)
	}
	switch {
	case k.kind&jsonNumeric != 0 && reader.number != nil:
		problems = c.admitsNumbers(k, reader.number)
	case k.kind == jsonString && reader.string != nil:
		problems = c.admitsStrings(k, reader.string)
	case k.kind == jsonArray && reader.array != nil:
		problems = c.admitsArrays(k, reader.array)
	case k.kind == jsonObject && reader.object != nil:
		problems = c.admitsObjects(k, reader.object, "additionalProperties")
	}
	for _, s := range reader.allOf {
		found := c.admits(k, s)
		c.spend(4 * len(found))
		problems.add(found)
	}
	problems.add(c.admitsAnyOf(k, reader.anyOf))
	problems.add(c.admitsOneOf(k, reader.oneOf))
	if reader.not != nil && !c.excludes(k, reader.not) {
		problems.add(c.undecided(`the writer allows a value that the reader's "not" forbids`))
	}
	for _, condition := range reader.conditions {
		problems.add(c.admitsCondition(k, condition))
	}
	problems.add(c.admitsUnevaluated(k, reader))
	return problems
}

// admitsValues validates the values that the case allows.
func (c *jsonComparison) admitsValues(k jsonCase, values []*jsonValue, reader *jsonNode) jsonProblems {
	var refused []*jsonValue
	for _, v := range values {
		if c.validator.validate(reader, v) != nil && c.allows(k, v) {
			refused = append(refused, v)
		}
	}
	if refused == nil {
		return nil
	}
	return c.problem("the writer allows %s, and the reader does not", listed(len(refused), func(i int) string {
		return clipped(c.validator.canonical(refused[i]))
	}))
}
