package schema

import (
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// avroPrinter writes types like Schema.toString of Apache Avro, but sorts the attributes that Avro does not define.
type avroPrinter struct {
	sorted     bool // also sort aliases
	forRecords bool // leave out aliases and invalid decimals, and put defaults into AvroDefault
	shallow    bool // print only the names of named types
	// defined makes the printer define each named type at its first use, also those of references, as generated code
	// has them. It has the types that are printed already.
	defined map[*avroType]bool
}

func (p avroPrinter) print(t *avroType) string { return string(p.typ(nil, t, "")) }

// typ appends a type that occurs in a namespace.
func (p avroPrinter) typ(b []byte, t *avroType, space string) []byte {
	switch d := t.definition(); {
	case !d.isNamed():
	case p.shallow, p.defined[d]:
		t = &avroType{target: d}
	case p.defined != nil:
		t, p.defined[d] = d, true
	}
	switch {
	case t.target != nil:
		return appendJSONString(b, t.useIn(space))
	case t.kind == "union":
		b = append(b, '[')
		for _, branch := range t.branches {
			b = p.typ(appendAvroComma(b), branch, space)
		}
		return append(b, ']')
	case isAvroPrimitive(t.kind) && len(t.props) == 0:
		return appendJSONString(b, t.kind)
	}
	b = appendJSONString(append(b, `{"type":`...), t.kind)
	if t.isNamed() {
		b = appendAvroText(b, "name", &t.name.short)
		if t.name.space != space {
			b = appendAvroText(b, "namespace", &t.name.space)
		}
		b = appendAvroText(b, "doc", t.doc)
	}
	switch t.class() {
	case "record":
		b = append(b, `,"fields":[`...)
		for i := range t.fields {
			b = p.field(appendAvroComma(b), &t.fields[i], t.name.space)
		}
		b = append(b, ']')
	case "enum":
		b = appendAvroText(appendAvroStrings(b, "symbols", t.symbols), "default", t.fallback)
	case "fixed":
		b = strconv.AppendInt(appendAvroKey(b, "size"), int64(t.size), 10)
	case "array":
		b = p.typ(appendAvroKey(b, "items"), t.element, space)
	case "map":
		b = p.typ(appendAvroKey(b, "values"), t.element, space)
	}
	b = p.props(b, t.props, t)
	var aliases []string
	for _, alias := range t.aliases {
		if alias.space == t.name.space {
			aliases = append(aliases, alias.short)
		} else {
			aliases = append(aliases, alias.space+"."+alias.short)
		}
	}
	return append(p.aliases(b, aliases), '}')
}

// useIn returns the shortest name for the target of t in a namespace.
func (t *avroType) useIn(space string) string {
	name := t.target.name
	isKeyword := isAvroPrimitive(name.short) ||
		slices.Contains([]string{"record", "enum", "fixed", "array", "map", "union"}, name.short)
	switch {
	case name.space == space && !isKeyword:
		return name.short
	case name.space == "" && strings.HasPrefix(t.name.short, "."): // the namespace may have the same name
		return t.name.short
	}
	return name.String()
}

func (p avroPrinter) field(b []byte, f *avroField, space string) []byte {
	b = appendAvroText(append(b, '{'), "name", &f.name)
	b = appendAvroText(p.typ(appendAvroKey(b, "type"), f.typ, space), "doc", f.doc)
	switch {
	case f.hasDefault && p.forRecords:
		b = appendAvroText(b, AvroDefault, new(string(appendAvroJSON(nil, f.value))))
	case f.hasDefault:
		b = appendAvroJSON(appendAvroKey(b, "default"), f.value)
	}
	if f.order != "" {
		b = appendAvroText(b, "order", &f.order)
	}
	return append(p.props(p.aliases(b, f.aliases), f.props, f.typ), '}')
}

// props appends the other attributes of the type t, or of a field with that type.
func (p avroPrinter) props(b []byte, props map[string]any, t *avroType) []byte {
	if len(props) == 0 {
		return b
	}
	omitsDecimal := p.forRecords && props["logicalType"] == "decimal" && !isAvroDecimal(props, t)
	for _, key := range slices.Sorted(maps.Keys(props)) {
		if !omitsDecimal || key != "logicalType" && key != "precision" && key != "scale" {
			b = appendAvroJSON(appendAvroKey(b, key), props[key])
		}
	}
	return b
}

// isAvroDecimal reports whether attributes describe a valid decimal. Readers must ignore others.
func isAvroDecimal(props map[string]any, t *avroType) bool {
	number := func(key string) float64 {
		literal, _ := props[key].(json.Number)
		n, _ := literal.Float64() // 0 if it is absent
		return n
	}
	precision, scale := number("precision"), number("scale")
	if t.kind == "fixed" && precision > math.Log10(2)*(8*float64(t.size)-1) {
		return false
	}
	return precision > 0 && scale >= 0 && scale <= precision
}

func (p avroPrinter) aliases(b []byte, aliases []string) []byte {
	if len(aliases) == 0 || p.forRecords {
		return b
	}
	seen := map[string]bool{}
	aliases = slices.DeleteFunc(slices.Clone(aliases), func(alias string) (repeated bool) {
		repeated, seen[alias] = seen[alias], true
		return repeated
	})
	if p.sorted {
		slices.Sort(aliases)
	}
	return appendAvroStrings(b, "aliases", aliases)
}

// appendAvroText appends an attribute, unless its text is nil.
func appendAvroText(b []byte, key string, text *string) []byte {
	if text == nil {
		return b
	}
	return appendJSONString(appendAvroKey(b, key), *text)
}

func appendAvroStrings(b []byte, key string, list []string) []byte {
	b = append(appendAvroKey(b, key), '[')
	for _, s := range list {
		b = appendJSONString(appendAvroComma(b), s)
	}
	return append(b, ']')
}

// describe names a type in a message.
func (t *avroType) describe() string {
	switch t = t.definition(); {
	case t.isNamed():
		return t.class() + " " + clipped(t.name.String())
	case t.kind == "union":
		return "[" + listed(len(t.branches), func(i int) string { return t.branches[i].describe() }) + "]"
	}
	return t.kind
}
