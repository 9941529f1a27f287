package schema

import (
	"math"
	"slices"
	"strconv"
	"time"
)

// jsonDraft is a version of JSON Schema.
type jsonDraft int

const (
	jsonDraft4    jsonDraft = 4
	jsonDraft6    jsonDraft = 6
	jsonDraft7    jsonDraft = 7
	jsonDraft2019 jsonDraft = 2019
	jsonDraft2020 jsonDraft = 2020
)

// jsonKeywords reads the keywords of one schema. A keyword with a flaw is reported, and counts as absent. Unknown
// keywords are annotations, and so are those of later drafts.
type jsonKeywords struct {
	*jsonCompiler
	*jsonResource
	value *jsonValue
	found int // how many keywords were there
}

// compile returns the node of the schema v, or nil if v is none. References are only noted.
func (c *jsonCompiler) compile(v *jsonValue, parent *jsonResource) *jsonNode {
	switch {
	case c.nodes[v] != nil:
		return c.nodes[v]
	case v.literal == "true" || v.kind == jsonObject && len(v.children) == 0:
		c.nodes[v] = jsonAlways
		return jsonAlways
	case v.literal == "false":
		c.nodes[v] = jsonNever
		return jsonNever
	case v.kind != jsonObject:
		c.flaw(parent, v, "a schema must be an object or a boolean, and this is %v", v.kind)
		return nil
	}
	n := &jsonNode{kinds: jsonAnyKind}
	c.nodes[v] = n
	k := &jsonKeywords{jsonCompiler: c, jsonResource: parent, value: v}
	k.identify(n)
	k.annotations()
	k.assertions(n)
	k.applicators(n)
	k.references(n)
	return n
}

// get returns the value of a keyword if its draft has begun and its kind is right.
func (k *jsonKeywords) get(name string, since jsonDraft, kinds jsonKind) *jsonValue {
	v := k.value.member(name)
	if v == nil || k.draft < since || !k.is(v, kinds) {
		return nil
	}
	k.found++
	return v
}

func (k *jsonKeywords) is(v *jsonValue, kinds jsonKind) bool {
	if v.kind&kinds == 0 {
		k.flawAt(v, "it must be %v, and is %v", kinds, v.kind)
	}
	return v.kind&kinds != 0
}

func (k *jsonKeywords) flawAt(v *jsonValue, format string, args ...any) {
	k.flaw(k.jsonResource, v, format, args...)
}

func (k *jsonKeywords) schema(name string, since jsonDraft) *jsonNode {
	if v := k.get(name, since, jsonAnyKind); v != nil {
		return k.compile(v, k.jsonResource)
	}
	return nil
}

// subschema is for the places where a schema cannot be absent.
func (k *jsonKeywords) subschema(v *jsonValue) *jsonNode {
	if n := k.compile(v, k.jsonResource); n != nil {
		return n
	}
	return jsonAlways
}

func (k *jsonKeywords) schemas(name string, since jsonDraft) (list []*jsonNode) {
	v := k.get(name, since, jsonArray)
	if v == nil {
		return nil
	}
	if len(v.children) == 0 && name != "items" { // generators write that for an empty tuple
		k.flawAt(v, "it must have at least one schema")
	}
	for _, item := range v.children {
		list = append(list, k.subschema(item))
	}
	return list
}

func (k *jsonKeywords) members(name string, since jsonDraft) []*jsonValue {
	if v := k.get(name, since, jsonObject); v != nil {
		return v.children
	}
	return nil
}

// set returns the strings of an array whose order has no meaning.
func (k *jsonKeywords) set(v *jsonValue) (list []string) {
	v.unordered = true
	for _, item := range v.children {
		if k.is(item, jsonString) {
			list = append(list, item.text())
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

func (k *jsonKeywords) count(name string, since jsonDraft, absent int) int {
	v := k.get(name, since, jsonInteger)
	switch {
	case v == nil:
		return absent
	case v.number().sign < 0:
		k.flawAt(v, "it must not be negative")
		return absent
	}
	n, err := strconv.Atoi(v.number().String())
	if err != nil {
		return math.MaxInt // no document is that large
	}
	return n
}

func (k *jsonKeywords) counts(suffix string) jsonRange {
	return jsonRange{k.count("min"+suffix, jsonDraft4, 0), k.count("max"+suffix, jsonDraft4, math.MaxInt)}
}

func (k *jsonKeywords) pattern(v *jsonValue, source string) *jsonPattern {
	if p := k.patterns[source]; p != nil {
		return p
	}
	k.patterns[source] = &jsonPattern{source: source}
	if k.document.strictness == New && k.err == nil && k.patternTime <= jsonPatternTime {
		start := time.Now()
		_, err := compileJSONPattern(source)
		k.patternTime += time.Since(start)
		switch {
		case err != nil:
			k.flawAt(v, "the pattern is not a regular expression that klamm can use: %v", err)
		case k.patternTime > jsonPatternTime:
			k.fail(k.jsonResource, v, "the patterns up to this one take more than %v to compile; use fewer or simpler ones",
				jsonPatternTime)
		}
	}
	return k.patterns[source]
}

// annotations checks the keywords that say nothing about validity.
func (k *jsonKeywords) annotations() {
	k.get("title", jsonDraft4, jsonString)
	k.get("description", jsonDraft4, jsonString)
	k.get("examples", jsonDraft6, jsonArray)
	k.get("$comment", jsonDraft7, jsonString)
	k.get("contentEncoding", jsonDraft7, jsonString)
	k.get("contentMediaType", jsonDraft7, jsonString)
	k.get("readOnly", jsonDraft7, jsonBoolean)
	k.get("writeOnly", jsonDraft7, jsonBoolean)
	k.get("deprecated", jsonDraft2019, jsonBoolean)
	k.schema("contentSchema", jsonDraft2019)
	// Generators use both names with any draft.
	for _, name := range []string{"definitions", "$defs"} {
		for _, v := range k.members(name, jsonDraft4) {
			k.subschema(v)
		}
	}
}

func (k *jsonKeywords) assertions(n *jsonNode) {
	if v := k.get("type", jsonDraft4, jsonString|jsonArray); v != nil {
		n.kinds = k.types(v)
	}
	if v := k.get("enum", jsonDraft4, jsonArray); v != nil {
		v.unordered = true
		n.enum = newJSONEnum(v.children...)
	}
	if v := k.get("const", jsonDraft6, jsonAnyKind); v != nil {
		constant := newJSONEnum(v)
		if n.enum != nil && !n.enum.has[constant.values[0]] {
			constant = newJSONEnum()
		}
		n.enum = constant
	}
	n.number = jsonRulesIfAny(k, k.numberRules)
	n.string = jsonRulesIfAny(k, k.stringRules)
	n.array = jsonRulesIfAny(k, k.arrayRules)
	n.object = jsonRulesIfAny(k, k.objectRules)
}

// jsonRulesIfAny returns the rules, or nil if the schema has none of their keywords.
func jsonRulesIfAny[T any](k *jsonKeywords, read func() T) *T {
	before := k.found
	rules := read()
	if k.found == before {
		return nil
	}
	return new(rules)
}

func (k *jsonKeywords) types(v *jsonValue) (kinds jsonKind) {
	var names []string
	if v.kind == jsonString {
		names = []string{v.text()}
	} else {
		names = k.set(v)
	}
	if len(names) == 0 {
		k.flawAt(v, "it must have at least one type")
		return jsonAnyKind
	}
	for _, name := range names {
		switch name {
		case "object":
			kinds |= jsonObject
		case "array":
			kinds |= jsonArray
		case "string":
			kinds |= jsonString
		case "number":
			kinds |= jsonNumeric
		case "integer":
			kinds |= jsonInteger
		case "boolean":
			kinds |= jsonBoolean
		case "null":
			kinds |= jsonNull
		default:
			k.flawAt(v, "%q is not a type; use object, array, string, number, integer, boolean or null", clipped(name))
			return jsonAnyKind
		}
	}
	return kinds
}

func newJSONEnum(values ...*jsonValue) *jsonEnum {
	e := &jsonEnum{has: map[string]bool{}}
	for _, v := range values {
		text := v.spell(jsonCanonical)
		if !e.has[text] {
			e.has[text] = true
			e.values = append(e.values, text)
			e.kinds |= v.kind
		}
	}
	return e
}

func (k *jsonKeywords) numberRules() (r jsonNumberRules) {
	r.bounds = append(k.bounds("minimum", "exclusiveMinimum", 1), k.bounds("maximum", "exclusiveMaximum", -1)...)
	v := k.get("multipleOf", jsonDraft4, jsonNumeric)
	switch {
	case v == nil:
	case v.number().sign <= 0:
		k.flawAt(v, "it must be more than 0")
	default:
		r.multipleOf = v.number()
	}
	return r
}

func (k *jsonKeywords) bounds(inclusive, exclusive string, side int) (bounds []jsonBound) {
	if v := k.get(inclusive, jsonDraft4, jsonNumeric); v != nil {
		bounds = append(bounds, jsonBound{v.number(), side, false})
	}
	// The boolean is that of draft 4, but zod and OpenAPI's generators write it for later drafts, too.
	kinds := jsonBoolean | jsonNumeric
	if k.draft == jsonDraft4 {
		kinds = jsonBoolean
	}
	v := k.get(exclusive, jsonDraft4, kinds)
	switch {
	case v == nil:
	case v.kind != jsonBoolean:
		bounds = append(bounds, jsonBound{v.number(), side, true})
	case bounds == nil:
		k.flawAt(v, "as a boolean it needs %s beside it", inclusive)
	default:
		bounds[0].exclusive = v.literal == "true"
	}
	return bounds
}

func (k *jsonKeywords) stringRules() (r jsonStringRules) {
	r.length = k.counts("Length")
	if v := k.get("pattern", jsonDraft4, jsonString); v != nil {
		r.pattern = k.pattern(v, v.text())
	}
	if v := k.get("format", jsonDraft4, jsonString); v != nil {
		r.format = v.text()
	}
	return r
}

func (k *jsonKeywords) arrayRules() (r jsonArrayRules) {
	r.length = k.counts("Items")
	if v := k.get("uniqueItems", jsonDraft4, jsonBoolean); v != nil {
		r.unique = v.literal == "true"
	}
	items := k.value.member("items")
	switch {
	case k.draft >= jsonDraft2020:
		r.prefix, r.rest = k.schemas("prefixItems", jsonDraft2020), k.schema("items", jsonDraft4)
	case items != nil && items.kind == jsonArray:
		r.prefix, r.rest = k.schemas("items", jsonDraft4), k.schema("additionalItems", jsonDraft4)
	default:
		r.rest = k.schema("items", jsonDraft4)
		k.schema("additionalItems", jsonDraft4) // it has no effect here, but must be a schema
	}
	r.contains = k.schema("contains", jsonDraft6)
	r.containsCount = jsonRange{k.count("minContains", jsonDraft2019, 1), k.count("maxContains", jsonDraft2019, math.MaxInt)}
	r.containsEvaluates = r.contains != nil && k.draft >= jsonDraft2020
	return r
}

func (k *jsonKeywords) objectRules() (r jsonObjectRules) {
	r.size = k.counts("Properties")
	if v := k.get("required", jsonDraft4, jsonArray); v != nil {
		r.required = k.set(v)
	}
	if members := k.members("properties", jsonDraft4); members != nil {
		r.properties = make(map[string]*jsonNode, len(members))
		for _, v := range members {
			r.names = append(r.names, v.name)
			r.properties[v.name] = k.subschema(v)
		}
	}
	for _, v := range k.members("patternProperties", jsonDraft4) {
		r.patterns = append(r.patterns, jsonPatternProperty{k.pattern(v, v.name), k.subschema(v)})
	}
	r.additional = k.schema("additionalProperties", jsonDraft4)
	r.keys = k.schema("propertyNames", jsonDraft6)
	return r
}

func (k *jsonKeywords) applicators(n *jsonNode) {
	n.allOf = k.schemas("allOf", jsonDraft4)
	n.anyOf = k.schemas("anyOf", jsonDraft4)
	n.oneOf = k.schemas("oneOf", jsonDraft4)
	n.not = k.schema("not", jsonDraft4)
	c := jsonCondition{k.schema("if", jsonDraft7), k.schema("then", jsonDraft7), k.schema("else", jsonDraft7)}
	if c.test != nil {
		n.conditions = append(n.conditions, c)
	}
	if k.draft < jsonDraft2019 {
		k.dependencies(n, "dependencies", jsonArray|jsonObject|jsonBoolean)
	} else {
		k.dependencies(n, "dependentRequired", jsonArray)
		k.dependencies(n, "dependentSchemas", jsonObject|jsonBoolean)
	}
	n.unevaluatedItems = k.schema("unevaluatedItems", jsonDraft2019)
	n.unevaluatedProperties = k.schema("unevaluatedProperties", jsonDraft2019)
}

func (k *jsonKeywords) dependencies(n *jsonNode, keyword string, kinds jsonKind) {
	objectWith := func(names ...string) *jsonNode {
		return &jsonNode{kinds: jsonObject, object: &jsonObjectRules{size: jsonAnyCount, required: names}}
	}
	for _, v := range k.members(keyword, jsonDraft4) {
		switch {
		case !k.is(v, kinds):
		case v.kind == jsonArray:
			n.conditions = append(n.conditions, jsonCondition{test: objectWith(v.name), then: objectWith(k.set(v)...)})
		default:
			n.conditions = append(n.conditions, jsonCondition{test: objectWith(v.name), then: k.subschema(v)})
		}
	}
}
