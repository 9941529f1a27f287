package schemas

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"strconv"
	"strings"
)

// The JSON of a union is the value alone, because people and filters want that. It names the branch only where the
// value does not tell it: by a member @type in a record, and by {"@type": ..., "@value": ...} around anything else.
// Both directions are in this file, because the reader must know what the writer will choose.

// takes returns the kinds of JSON values of which some fit a type.
func (t *avroType) takes() kind {
	switch t.kind {
	case avroNull:
		return null
	case avroBoolean:
		return boolean
	case avroInt, avroLong:
		if t.time == nil {
			return number
		}
		return number | str
	case avroFloat, avroDouble:
		return number | str
	case avroString:
		return str | object
	case avroBytes, avroFixed:
		return number | str | object
	case avroEnum:
		return str
	case avroArray:
		return array
	}
	return object
}

// hasRival reports whether a union has another branch than i for which a condition holds.
func (t *avroType) hasRival(i int, is func(*avroType) bool) bool {
	return slices.ContainsFunc(t.branches[:i], is) || slices.ContainsFunc(t.branches[i+1:], is)
}

// named returns the index of the branch with a full name, or else of the only one whose name ends so, or -1.
func (t *avroType) named(name string) int {
	if i := slices.IndexFunc(t.branches, func(b *avroType) bool { return b.name == name }); i >= 0 {
		return i
	}
	ends := func(b *avroType) bool { return isNameOf(name, b.name) }
	if i := slices.IndexFunc(t.branches, ends); i >= 0 && !t.hasRival(i, ends) {
		return i
	}
	return -1
}

// branch converts the value of a union.
func (r *avroReader) branch(union *avroType, i, depth int) {
	t, start := union.branches[i], len(r.out)
	r.spent += len(union.branches) / 8
	if t.kind == avroRecord && union.hasRival(i, func(b *avroType) bool { return b.kind == avroRecord || b.kind == avroMap }) {
		r.record(t, t.quoted, depth+1)
		return
	}
	if r.value(t, depth+1); !r.ok() {
		return
	}
	k := kindAt(r.out[start])
	if k == object {
		name, _, _ := bytes.Cut(r.out[start+len(`{`):], []byte(`":`))
		r.needsDialect = r.needsDialect || len(name) > 0 && union.named(string(name[1:])) >= 0 // as in Avro's JSON
	}
	hasRival := union.hasRival(i, func(b *avroType) bool { return b.takes()&k != 0 })
	looksTagged := t.kind == avroMap && bytes.Contains(r.out[start:], []byte(`"`+typeMember+`"`))
	switch {
	case t.kind == avroRecord: // it comes before all other branches
	case t.kind == avroMap && union.hasRival(i, func(b *avroType) bool { return b.kind == avroRecord }):
		r.wrap(start, t.quoted)
	case (hasRival || looksTagged) && r.isTakenForAnother(union, i, start):
		end := len(r.out)
		if k == number && (t.kind == avroFloat || t.kind == avroDouble) && !bytes.ContainsAny(r.out[start:], ".e") {
			if r.write(".0"); !r.isTakenForAnother(union, i, start) { // it stays a number for other programs
				return
			}
		}
		r.out = r.out[:end]
		r.wrap(start, t.quoted)
	}
}

// isTakenForAnother reports whether the JSON from start on would not be encoded as branch i of a union. It notes if
// that depends on the dialect.
func (r *avroReader) isTakenForAnother(union *avroType, i, start int) bool {
	text, work := r.out[start:], 0
	defer func() { r.spent += work }() // maps in maps are read again and again
	if !r.room(len(text) + 2*DocumentCost*bytes.Count(text, []byte{','})) {
		return false
	}
	v, err := new(documentReader).parse(text)
	chooses := func(d Dialect) bool {
		w := newAvroWriter(nil, encoding{dialect: d, size: len(text)})
		steps := w.steps
		err := w.union(union, v, 0)
		work += steps - w.steps
		chosen, _ := binary.Varint(w.out)
		return err == nil && chosen == int64(i) && (v.member(ValueMember) == nil || union.tagged(v) < 0)
	}
	if err != nil || !chooses(Klamm) {
		return true
	}
	r.needsDialect = r.needsDialect || !chooses(AnyDialect)
	return false
}

// tagged returns the index of the branch that the member @type of a value names, or -1.
func (t *avroType) tagged(v value) int {
	if name := v.stringMember(typeMember); name != "" {
		return t.named(name)
	}
	return -1
}

func (w *avroWriter) branch(union *avroType, i int, v value, depth int) error {
	w.long(int64(i))
	return w.value(union.branches[i], v, depth+1)
}

// union writes the branch that a value names, or else the one that fits it best.
func (w *avroWriter) union(t *avroType, v value, depth int) error {
	w.steps -= len(t.branches)
	if v.kind() != object || w.inDefault {
		return w.bestBranch(t, v, depth)
	}
	w.steps -= v.len()
	if i := t.tagged(v); i >= 0 {
		if inner := v.member(ValueMember); inner != nil && v.len() == 2 {
			return w.branch(t, i, inner, depth)
		}
		if t.branches[i].kind == avroRecord {
			return w.branch(t, i, v, depth)
		}
	}
	if v.len() == 1 {
		if i := t.named(string(v[1].name)); i >= 0 {
			return w.wrapped(t, i, v, depth)
		}
	}
	return w.bestBranch(t, v, depth)
}

// wrapped writes an object whose only member has the name of branch i. That is how Avro's JSON names the branch, but
// it can be a map or a record, too.
func (w *avroWriter) wrapped(t *avroType, i int, v value, depth int) error {
	start, name := len(w.out), string(v[1].name)
	asBranch := func() error {
		w.out = w.out[:start]
		return atField(name, w.branch(t, i, v[1:], depth))
	}
	if w.dialect == AvroJSON {
		return asBranch()
	}
	switch err := w.bestBranch(t, v, depth); {
	case isAmbiguity(err):
		return err
	case err != nil:
		return asBranch()
	case w.dialect == Klamm:
		return nil
	}
	whole := slices.Clone(w.out[start:])
	if asBranch() == nil {
		return ambiguity(klammOrAvro, "%s can be a member of the value, or name its branch as in Avro's JSON", name)
	}
	w.out = append(w.out[:start], whole...)
	return nil
}

// bestBranch writes the first branch by rank that a value fits. It refuses a value that two named types fit as well.
func (w *avroWriter) bestBranch(t *avroType, v value, depth int) error {
	var few [8]int
	order := few[:0]
	for i, b := range t.branches {
		if b.takes()&v.kind() != 0 {
			order = append(order, i)
		}
	}
	if len(order) > 1 && !w.inDefault {
		slices.SortStableFunc(order, func(a, b int) int { return rank(t.branches[a], v) - rank(t.branches[b], v) })
	}
	start, closest := len(w.out), error(nil)
	for at, i := range order {
		err := w.branch(t, i, v, depth)
		switch {
		case err == nil && t.branches[i].isNamed() && !w.inDefault:
			return w.checkRivals(t, order[at:], v, depth)
		case err == nil, w.steps < 0, isAmbiguity(err):
			return err
		case closest == nil || depthOf(err) > depthOf(closest):
			closest = err
		}
		w.out = w.out[:start]
	}
	return w.noBranch(t, v, closest, depth)
}

// checkRivals returns an error if a value fits another named type as well as that of the branch order[0].
func (w *avroWriter) checkRivals(t *avroType, order []int, v value, depth int) error {
	end, best := len(w.out), t.branches[order[0]]
	for _, i := range order[1:] {
		rival := t.branches[i]
		if !rival.isNamed() || rank(rival, v) != rank(best, v) {
			continue
		}
		err := w.value(rival, v, depth+1)
		if w.out = w.out[:end]; err != nil && !isAmbiguity(err) {
			continue
		}
		if best.kind == avroRecord {
			return twoTypes(best.name, rival.name)
		}
		return ambiguity(nil, `%s fits both %s and %s; write {"%s": %s, "%s": ...}`, described(v), best.name, rival.name,
			typeMember, rival.quoted, ValueMember)
	}
	return nil
}

// twoTypes returns the error for an object that two records or messages fit.
func twoTypes(a, b string) error {
	return ambiguity(nil, `it fits both %s and %s; name one, as with "%s": %q`, a, b, typeMember, b)
}

// noBranch returns the error for a value that fits no branch. closest is the deepest of their errors, or nil.
func (w *avroWriter) noBranch(t *avroType, v value, closest error, depth int) error {
	branches := slices.DeleteFunc(slices.Clone(t.branches), func(b *avroType) bool { return b.kind == avroNull })
	switch {
	case depthOf(closest) > 0 && (len(branches) == 1 || v.member(typeMember) == nil), closest != nil && len(branches) == 1:
		return closest
	case len(branches) == 1:
		return w.value(branches[0], v, depth+1)
	}
	var names []string
	for _, b := range branches[:min(len(branches), 50)] {
		names = append(names, b.name)
	}
	kinds := cmp.Or(strings.Join(names, " or "), "null")
	if tag := v.member(typeMember); tag != nil {
		return atField(typeMember, want(kinds, tag))
	}
	return want(kinds, v)
}

// rank orders the branches of a union for a value, the lowest first. JSON does not tell a long from a double, or a
// date from a string. So those come first that would show the value as it is written, and the narrow before the wide.
func rank(t *avroType, v value) int {
	const narrow, plain, wide, rounded = 0, 1, 2, 3
	switch k := v.kind(); {
	case t.time != nil:
		if k == number {
			return rounded
		}
	case t.kind == avroInt || t.kind == avroLong:
		if bytes.ContainsAny(v.text(), ".eE") {
			return rounded
		}
	case t.kind == avroFloat:
		single, _ := strconv.ParseFloat(string(v.text()), 32)
		double, _ := strconv.ParseFloat(string(v.text()), 64)
		if strconv.FormatFloat(single, 'g', -1, 32) != strconv.FormatFloat(double, 'g', -1, 64) {
			return rounded
		}
		return wide
	case t.kind == avroDouble, t.kind == avroMap:
		return wide
	case t.kind == avroString:
		if k == str {
			return plain
		}
		return rounded // bytes are the better place for base64
	case t.kind == avroBytes || t.kind == avroFixed:
		if k != str {
			return plain
		}
		if t.logical != "uuid" {
			return wide
		}
	}
	return narrow
}
