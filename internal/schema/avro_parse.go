package schema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// maxAvroName limits the full name of a type. A long namespace would multiply, because inner types inherit it.
const maxAvroName = 1000

// avroParser builds the types of a schema after those of its references.
type avroParser struct {
	named    map[avroName]*avroType
	open     map[avroName]bool // the records whose fields are being parsed
	steps    int               // for the defaults
	exceeded bool              // the error is that of a limit
	flaws    *Flaws

	// These are for the present text.
	strict   bool
	forward  []avroForward
	defaults []avroDefault
}

// avroForward is the use of a type before its definition.
type avroForward struct {
	use   *avroType
	space string
	at    *fieldPath
}

func (p *avroParser) parse(tree any, strictness Strictness) (*avroType, error) {
	p.strict, p.forward, p.defaults = strictness == New, nil, nil
	root, err := p.typ(tree, "", nil)
	if err != nil {
		return nil, err
	}
	for _, f := range p.forward {
		switch name := f.use.name; {
		case !p.resolve(f.use, f.space):
			return nil, f.at.errorf("the type %s is not defined; define it, or add a reference to its subject",
				quoted(name.String()))
		case f.use.target.name.space != avroNameIn(f.space, name.short).space:
			p.flaw(f.at, "the type %s is not defined in the namespace %s; give both types a namespace",
				quoted(name.String()), quoted(f.space))
		default: // Java accepts it since 1.12, but other languages do not
			p.flaw(f.at, "the type %s is used before its definition; define it here", quoted(name.String()))
		}
	}
	return root, p.checkDefaults()
}

// flaw notes a mistake that only a new schema is refused for.
func (p *avroParser) flaw(at *fieldPath, format string, args ...any) {
	if p.strict && !p.flaws.isFull() {
		p.flaws.add(at.errorf(format, args...))
	}
}

// typ parses a type that occurs in a namespace.
func (p *avroParser) typ(tree any, space string, at *fieldPath) (*avroType, error) {
	switch v := tree.(type) {
	case string:
		return p.use(v, space, at)
	case []any:
		return p.union(v, space, at)
	case map[string]any:
		return p.object(v, space, at)
	}
	return nil, at.errorf("%s is not a type; write a name in quotes, an object or a list", avroValueText(tree))
}

func (p *avroParser) use(name, space string, at *fieldPath) (*avroType, error) {
	if isAvroPrimitive(name) {
		return &avroType{kind: name}, nil
	}
	if strings.HasPrefix(name, ".") {
		p.flaw(at, "the type %s begins with a dot; remove that", quoted(name))
	}
	t := &avroType{name: avroName{short: name}} // as it is written
	if !p.resolve(t, space) {
		p.forward = append(p.forward, avroForward{t, space, at})
	}
	return t, nil
}

// resolve finds the definition for a use. In Java, a name without a dot may also be that of a type without a namespace.
// Since 1.12, that must not be a record around the use.
func (p *avroParser) resolve(use *avroType, space string) bool {
	if use.target = p.named[avroNameIn(space, use.name.short)]; use.target == nil && !p.open[use.name] {
		use.target = p.named[use.name]
	}
	return use.target != nil
}

func (p *avroParser) union(list []any, space string, at *fieldPath) (*avroType, error) {
	type identity struct {
		kind string
		name avroName
	}
	t, seen := &avroType{kind: "union"}, map[identity]bool{}
	for _, item := range list {
		branch, err := p.typ(item, space, at)
		if err != nil {
			return nil, err
		}
		d := branch.definition()
		id := identity{name: d.name}
		if !d.isNamed() {
			id.kind = d.kind
		}
		switch {
		case d.kind == "union":
			return nil, at.errorf("a union contains a union; list all types in one")
		case seen[id]:
			return nil, at.errorf("the union has %s twice", quoted(id.kind+id.name.String()))
		}
		seen[id], t.branches = true, append(t.branches, branch)
	}
	return t, nil
}

func (p *avroParser) object(o map[string]any, space string, at *fieldPath) (t *avroType, err error) {
	kind, ok := o["type"].(string)
	if !ok {
		return nil, at.errorf(`an object needs "type" with a name in quotes, such as "record" or "string"`)
	}
	t = &avroType{kind: kind}
	t.props = avroProps(o, "type", "name", "namespace", "doc", "aliases", "fields", "symbols", "size", "items", "values")
	switch kind {
	case "record", "error", "enum", "fixed":
		return p.definition(t, o, space, at)
	case "array", "map":
		key, step := "items", "[]"
		if kind == "map" {
			key, step = "values", "{}"
		}
		if _, ok := o[key]; !ok {
			return nil, at.errorf("the %s needs %q with a type", kind, key)
		}
		t.element, err = p.typ(o[key], space, at.element(step))
		return t, err
	}
	if !isAvroPrimitive(kind) {
		return p.use(kind, space, at)
	}
	return t, nil
}

// avroProps returns the attributes of an object that are not among the known ones.
func avroProps(o map[string]any, known ...string) (props map[string]any) {
	for key, value := range o {
		if slices.Contains(known, key) {
			continue
		}
		if props == nil {
			props = map[string]any{}
		}
		props[key] = value
	}
	return props
}

// definition parses a named type.
func (p *avroParser) definition(t *avroType, o map[string]any, space string, at *fieldPath) (*avroType, error) {
	if err := p.names(t, o, space, at); err != nil {
		return nil, err
	}
	if at == nil {
		at = at.field(t.name.short)
	}
	earlier, isInside := p.named[t.name], p.open[t.name]
	if earlier == nil {
		p.named[t.name] = t
	}
	var err error
	switch t.doc = avroText(o, "doc"); t.kind {
	case "enum":
		err = p.enum(t, o, at)
	case "fixed":
		literal, _ := o["size"].(json.Number)
		size, invalid := strconv.ParseUint(string(literal), 10, 31)
		if t.size = int(size); invalid != nil {
			err = at.errorf(`the fixed %s needs "size" with a number of bytes`, quoted(t.name.short))
		}
	default:
		p.open[t.name] = true
		err = p.fields(t, o, at)
		delete(p.open, t.name)
	}
	switch {
	case err != nil || earlier == nil:
		return t, err
	case isInside:
		return nil, at.errorf("the type %s is defined inside itself; write only its name here", quoted(t.name.String()))
	case !isRepetition(t, earlier):
		return nil, at.errorf("the type %s is defined twice, in different ways; make both the same, or rename one",
			quoted(t.name.String()))
	}
	return &avroType{name: avroName{short: t.name.String()}, target: earlier}, nil
}

// isRepetition reports whether a definition says the same as an earlier one of its name, apart from docs and aliases.
// Java takes both for one type. Avro's IDL writes a shared type into the file of each record that uses it.
func isRepetition(t, earlier *avroType) bool {
	if t.class() != "record" {
		return earlier.kind == t.kind && earlier.size == t.size && slices.Equal(earlier.symbols, t.symbols)
	}
	shallow := avroPrinter{shallow: true}
	return earlier.class() == "record" && slices.EqualFunc(t.fields, earlier.fields, func(a, b avroField) bool {
		a.doc, a.aliases, b.doc, b.aliases = nil, nil, nil, nil
		return bytes.Equal(shallow.field(nil, &a, ""), shallow.field(nil, &b, ""))
	})
}

// names reads the name and the aliases of a type.
func (p *avroParser) names(t *avroType, o map[string]any, space string, at *fieldPath) error {
	name, ok := o["name"].(string)
	if !ok {
		return at.errorf(`the %s needs "name" with a string`, t.kind)
	}
	if own, ok := o["namespace"].(string); ok {
		space = own
	}
	t.name = avroNameIn(space, name)
	if t.name.space == "" && isAvroPrimitive(t.name.short) {
		return at.errorf("the %s has the name of the primitive type %s; choose another", t.kind, t.name.short)
	}
	if err := p.checkFullName("name", t.name, at); err != nil {
		return err
	}
	aliases, err := avroAliases(o, at)
	for _, alias := range aliases {
		name := avroNameIn(t.name.space, alias)
		if p.strict {
			if err := p.checkFullName("alias", name, at); err != nil {
				return err
			}
		}
		t.aliases = append(t.aliases, name)
	}
	return err
}

func (p *avroParser) checkFullName(what string, name avroName, at *fieldPath) error {
	if len(name.space)+len(name.short) > maxAvroName {
		p.exceeded = true
		return at.errorf("the %s %s has more than %d bytes", what, quoted(name.String()), maxAvroName)
	}
	if name.space != "" && p.strict {
		for part := range strings.SplitSeq(name.space, ".") {
			if !isAvroName(part) {
				// It has no path, because all inner types inherit it.
				p.flaw(nil, "the namespace %s is invalid; between its dots, %s", quoted(name.space), avroNameRule)
			}
		}
	}
	return p.checkName(what, name.short, at)
}

const avroNameRule = "use letters, digits and _, and no digit at the start"

func (p *avroParser) checkName(what, name string, at *fieldPath) error {
	const invalid = "the %s %s is invalid; " + avroNameRule
	if name == "" {
		return at.errorf(invalid, what, quoted(name))
	}
	if p.strict && !isAvroName(name) {
		p.flaw(at, invalid, what, quoted(name))
	}
	return nil
}

// isAvroName follows Java, which accepts the letters of all languages, as long as they fit its 16 bits.
func isAvroName(name string) bool {
	for i, r := range name {
		if r > 0xFFFF || r != '_' && !unicode.IsLetter(r) && (i == 0 || !unicode.IsDigit(r)) {
			return false
		}
	}
	return name != ""
}

// avroText returns an attribute if it is a string. Java ignores other values.
func avroText(o map[string]any, key string) *string {
	if s, ok := o[key].(string); ok {
		return &s
	}
	return nil
}

func avroStrings(value any) (all []string, ok bool) {
	list, ok := value.([]any)
	for _, item := range list {
		s, ok := item.(string)
		if !ok {
			return nil, false
		}
		all = append(all, s)
	}
	return all, ok
}

func avroAliases(o map[string]any, at *fieldPath) ([]string, error) {
	value, present := o["aliases"]
	aliases, ok := avroStrings(value)
	if present && !ok {
		return nil, at.errorf(`"aliases" must be a list of strings`)
	}
	return aliases, nil
}

func (p *avroParser) enum(t *avroType, o map[string]any, at *fieldPath) error {
	var ok bool
	if t.symbols, ok = avroStrings(o["symbols"]); !ok {
		return at.errorf(`the enum %s needs "symbols" with a list of strings`, quoted(t.name.short))
	}
	seen := map[string]bool{}
	for _, symbol := range t.symbols {
		if err := p.checkName("symbol", symbol, at); err != nil {
			return err
		}
		if seen[symbol] {
			return at.errorf("the enum %s has the symbol %s twice", quoted(t.name.short), quoted(symbol))
		}
		seen[symbol] = true
	}
	maps.DeleteFunc(t.props, func(key string, _ any) bool { return key == "default" })
	if t.fallback = avroText(o, "default"); t.fallback != nil && !seen[*t.fallback] {
		p.flaw(at, "the default %s is not a symbol of the enum %s", quoted(*t.fallback), quoted(t.name.short))
		t.fallback = nil
	}
	return nil
}

func (p *avroParser) fields(t *avroType, o map[string]any, at *fieldPath) error {
	list, ok := o["fields"].([]any)
	if !ok {
		return at.errorf(`the record %s needs "fields" with a list`, quoted(t.name.short))
	}
	t.fields = make([]avroField, len(list))
	seen := map[string]bool{}
	for i, item := range list {
		f := &t.fields[i]
		attributes, _ := item.(map[string]any)
		if f.name, ok = attributes["name"].(string); !ok {
			return at.errorf(`field %d must be an object with "name" and "type"`, i+1)
		}
		if err := p.checkName("field name", f.name, at); err != nil {
			return err
		}
		if seen[f.name] {
			return at.errorf("the record has two fields named %s", quoted(f.name))
		}
		seen[f.name] = true
		if err := p.field(f, attributes, t.name.space, at.field(f.name)); err != nil {
			return err
		}
	}
	return nil
}

func (p *avroParser) field(f *avroField, o map[string]any, space string, at *fieldPath) (err error) {
	if _, ok := o["type"]; !ok {
		return at.errorf(`the field needs "type"`)
	}
	if f.typ, err = p.typ(o["type"], space, at); err != nil {
		return err
	}
	f.doc, f.props = avroText(o, "doc"), avroProps(o, "name", "type", "doc", "default", "order", "aliases")
	if f.value, f.hasDefault = o["default"]; f.hasDefault {
		p.defaults = append(p.defaults, avroDefault{f, at})
	}
	if order, ok := o["order"]; ok {
		switch f.order = strings.ToLower(fmt.Sprint(order)); f.order {
		case "ascending":
			f.order = ""
		case "descending", "ignore":
		default:
			return at.errorf(`the order is %s; use "ascending", "descending" or "ignore"`, avroValueText(order))
		}
	}
	f.aliases, err = avroAliases(o, at)
	return err
}

// avroValueText returns a decoded value for a message.
func avroValueText(value any) string { return clipped(string(appendAvroJSON(nil, value))) }
