package schema

import (
	"fmt"
	"slices"
)

func (s *avroSchema) problems(writer Schema) []Problem {
	w, ok := writer.(*avroSchema)
	switch {
	case !ok:
		return otherType()
	case s.root == nil:
		return []Problem{{Reason: fmt.Sprintf("the reader cannot be compared, because it is invalid: %v", s.flaw)}}
	case w.root == nil:
		return []Problem{{Reason: fmt.Sprintf("the writer cannot be compared, because it is invalid: %v", w.flaw)}}
	}
	c := avroComparison{verdicts: map[avroPair]bool{}, explained: map[avroPair]bool{}, indexes: map[*avroType]avroIndex{}}
	var at *fieldPath
	if root := s.root.definition(); root.isNamed() {
		at = at.field(root.name.short)
	}
	if !c.canRead(s.root, w.root) {
		c.explain(s.root, w.root, at)
	}
	return c.result()
}

// avroComparison has the rules of SchemaCompatibility in Apache Avro 1.12. It first decides, and then explains: a
// branch of a union that cannot read a type is only a problem if no other one can.
type avroComparison struct {
	comparison
	verdicts  map[avroPair]bool
	assumed   []avroPair // the pairs whose verdict is true, in the order of their visits
	explained map[avroPair]bool
	indexes   map[*avroType]avroIndex
}

type avroPair struct{ reader, writer *avroType }

// avroIndex has the positions of a type's fields or symbols by name, and those of its branches by name and alias.
type avroIndex map[avroKey][]int

type avroKey struct {
	name    avroName
	isAlias bool
}

// avroFindings receives what the rules find for one pair of types. They stop when a function returns false.
type avroFindings struct {
	// problem and needs get the name of a field, "[]" for items, "{}" for values, or "" for the pair itself.
	problem func(step string, reason func() string) bool
	needs   func(step string, reader, writer *avroType) bool
}

// canRead decides about a pair. A pair that contains itself counts as readable meanwhile. If that proves wrong, the
// verdicts that may rest on it are forgotten.
func (c *avroComparison) canRead(reader, writer *avroType) bool {
	pair := avroPair{reader.definition(), writer.definition()}
	if !c.enter() {
		return false
	}
	defer c.leave()
	if isAvroPrimitive(pair.reader.kind) && pair.reader.kind == pair.writer.kind {
		return true
	}
	if verdict, ok := c.verdicts[pair]; ok {
		return verdict
	}
	mark := len(c.assumed)
	c.verdicts[pair], c.assumed = true, append(c.assumed, pair)
	if c.apply(pair, avroFindings{
		problem: func(string, func() string) bool { return false },
		needs:   func(_ string, reader, writer *avroType) bool { return c.canRead(reader, writer) },
	}) {
		return true
	}
	for _, later := range c.assumed[mark:] {
		delete(c.verdicts, later)
	}
	c.verdicts[pair], c.assumed = false, c.assumed[:mark]
	return false
}

// explain reports the problems of a pair that is not readable. A pair of named types is explained at its first place.
func (c *avroComparison) explain(reader, writer *avroType, at *fieldPath) {
	pair := avroPair{reader.definition(), writer.definition()}
	if c.explained[pair] || !c.enter() {
		return
	}
	defer c.leave()
	c.explained[pair] = true
	below := func(step string) *fieldPath {
		switch step {
		case "":
			return at
		case "[]", "{}":
			return at.element(step)
		}
		return at.field(step)
	}
	c.apply(pair, avroFindings{
		problem: func(step string, reason func() string) bool {
			c.report(below(step), "%s", reason())
			return !c.isOver()
		},
		needs: func(step string, reader, writer *avroType) bool {
			if !c.canRead(reader, writer) {
				c.explain(reader, writer, below(step))
			}
			return !c.isOver()
		},
	})
}

// apply applies the rules to a pair. It returns false if they were stopped.
func (c *avroComparison) apply(pair avroPair, found avroFindings) bool {
	r, w := pair.reader, pair.writer
	mismatch := func(advice string) bool {
		return found.problem("", func() string {
			return fmt.Sprintf("the writer has %s, which the reader's %s cannot read%s", w.describe(), r.describe(), advice)
		})
	}
	switch {
	case w.kind == "union":
		return !slices.ContainsFunc(w.branches, func(branch *avroType) bool { return !found.needs("", r, branch) })
	case r.kind == "union":
		candidates := c.candidates(r, w)
		if len(candidates) == 0 {
			return mismatch("")
		}
		canRead := func(i int) bool { return c.canRead(r.branches[i], w) }
		return slices.ContainsFunc(candidates, canRead) || found.needs("", r.branches[candidates[0]], w)
	case r.class() != w.class():
		return slices.Contains(avroPromotions(w.kind), r.kind) || mismatch("")
	case r.kind == "array":
		return found.needs("[]", r.element, w.element)
	case r.kind == "map":
		return found.needs("{}", r.element, w.element)
	}
	if r.name.short != w.name.short {
		c.steps += len(r.aliases)
		if !slices.Contains(r.aliases, w.name) && !mismatch(" unless it has that name as an alias") {
			return false
		}
	}
	switch r.class() {
	case "fixed":
		return r.size == w.size || found.problem("", func() string {
			return fmt.Sprintf("%s has %d bytes in the writer and %d in the reader", r.describe(), w.size, r.size)
		})
	case "enum":
		return c.symbols(r, w, found)
	case "record":
		return c.fields(r, w, found)
	}
	return true
}

// avroPromotions returns the other primitive types that can read one.
func avroPromotions(writer string) []string {
	switch writer {
	case "int":
		return []string{"long", "float", "double"}
	case "long":
		return []string{"float", "double"}
	case "float":
		return []string{"double"}
	case "string":
		return []string{"bytes"}
	case "bytes":
		return []string{"string"}
	}
	return nil
}

// candidates returns the branches of a union that may be able to read a type, to judge by its name or kind.
func (c *avroComparison) candidates(union, w *avroType) (branches []int) {
	index := c.index(union)
	if w.isNamed() {
		branches = slices.Concat(index[avroKey{name: avroName{short: w.name.short}}], index[avroKey{w.name, true}])
		// The branch with the same full name explains a problem best.
		if i := slices.IndexFunc(branches, func(i int) bool { return union.branches[i].definition().name == w.name }); i > 0 {
			branches[0], branches[i] = branches[i], branches[0]
		}
	} else {
		for _, kind := range append(avroPromotions(w.kind), w.kind) {
			branches = append(branches, index[avroKey{name: avroName{space: kind}}]...)
		}
	}
	c.steps += len(branches)
	return branches
}

func (c *avroComparison) index(t *avroType) avroIndex {
	if index, ok := c.indexes[t]; ok {
		return index
	}
	index := avroIndex{}
	add := func(key avroKey, i int) { index[key] = append(index[key], i) }
	for i := range t.fields {
		add(avroKey{name: avroName{short: t.fields[i].name}}, i)
	}
	for i, symbol := range t.symbols {
		add(avroKey{name: avroName{short: symbol}}, i)
	}
	for i, branch := range t.branches {
		if branch = branch.definition(); branch.isNamed() {
			add(avroKey{name: avroName{short: branch.name.short}}, i)
		} else {
			add(avroKey{name: avroName{space: branch.kind}}, i)
		}
		c.steps += len(branch.aliases)
		for _, alias := range branch.aliases {
			if c.isOver() {
				break
			}
			add(avroKey{alias, true}, i)
		}
	}
	c.indexes[t] = index
	return index
}

// find returns the position of a field or a symbol in a list, which is empty if there is none.
func (c *avroComparison) find(t *avroType, name string) []int {
	c.steps += stepsFor(name)
	return c.index(t)[avroKey{name: avroName{short: name}}]
}

func (c *avroComparison) symbols(r, w *avroType, found avroFindings) bool {
	if r.fallback != nil {
		return true
	}
	missing := slices.DeleteFunc(slices.Clone(w.symbols), func(symbol string) bool { return c.find(r, symbol) != nil })
	return len(missing) == 0 || found.problem("", func() string {
		return fmt.Sprintf("the reader's %s needs a default, or these symbols of the writer: %s",
			r.describe(), listed(len(missing), func(i int) string { return clipped(missing[i]) }))
	})
}

func (c *avroComparison) fields(r, w *avroType, found avroFindings) bool {
	for i := range r.fields {
		f := &r.fields[i]
		matches := slices.Clip(c.find(w, f.name))
		for _, alias := range f.aliases {
			matches = append(matches, c.find(w, alias)...)
		}
		ok := true
		switch matches = slices.Compact(matches); {
		case len(matches) > 1: // Java throws an exception
			ok = found.problem(f.name, func() string {
				return fmt.Sprintf("the name and the aliases of the reader's field match both %s and %s of the writer",
					clipped(w.fields[matches[0]].name), clipped(w.fields[matches[1]].name))
			})
		case len(matches) == 1:
			ok = found.needs(f.name, f.typ, w.fields[matches[0]].typ)
		case !f.hasDefault:
			ok = found.problem(f.name, func() string {
				return "this field needs a default in the reader, because the writer does not have it"
			})
		}
		if !ok {
			return false
		}
	}
	return true
}
