// Package jsongen generates pairs of similar JSON Schemas, and documents for them. All of them use the same few names
// and values, so a document that tells two schemas apart is likely to be found.
package jsongen

import (
	"encoding/json"
	"maps"
	"math/rand/v2"
	"slices"
)

type object = map[string]any

var (
	names    = []string{"a", "b", "c", "ab"}
	patterns = []string{"^a", "b$", "^(?!a)"}
	types    = []string{"object", "array", "string", "integer", "number", "boolean", "null"}
	numbers  = []float64{-1, -0.5, 0, 0.5, 1, 1.5, 2, 3, 4, 6}
	texts    = []string{"", "a", "b", "ab", "ba", "abc", "cccc"}
	drafts   = map[int]string{
		4:    "http://json-schema.org/draft-04/schema#",
		6:    "http://json-schema.org/draft-06/schema#",
		7:    "http://json-schema.org/draft-07/schema#",
		2019: "https://json-schema.org/draft/2019-09/schema",
		2020: "https://json-schema.org/draft/2020-12/schema",
	}
)

// Pair has two schemas, of which one is a mutation of the other. Rarely, one has a cycle of references and is invalid.
type Pair struct {
	Schemas [2]string
	// Documents are made for one of the schemas, but many are invalid on purpose.
	Documents []string
}

// New returns the pair of a seed, with up to the given number of documents.
func New(seed uint64, documents int) Pair {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	g.draft = pick(g, 4, 6, 7, 7, 2019, 2020, 2020)
	first := g.schema(2)
	first["$schema"], first["definitions"] = drafts[g.draft], object{"x": g.schema(1), "y": g.schema(1)}
	var second object
	if err := json.Unmarshal([]byte(encode(first)), &second); err != nil {
		panic(err)
	}
	for range pick(g, 1, 1, 2, 3) {
		g.mutate(second)
	}
	seen := map[string]bool{}
	for i := range documents {
		g.root = []object{first, second}[i%2]
		seen[encode(g.document(g.root, 8))] = true
	}
	return Pair{[2]string{encode(first), encode(second)}, slices.Sorted(maps.Keys(seen))}
}

type generator struct {
	*rand.Rand
	draft int
	root  object // for the references of a document's schema
}

func encode(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(text)
}

func pick[T any](g *generator, list ...T) T { return list[g.IntN(len(list))] }

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

// some returns between one and most different items.
func some[T any](g *generator, most int, list []T) (items []any) {
	for _, i := range g.Perm(len(list))[:1+g.IntN(most)] {
		items = append(items, list[i])
	}
	return items
}

func (g *generator) schema(depth int) object {
	s := object{}
	kind := pick(g, "object", "object", "object", "array", "string", "integer", "number", "other", "other", "reference")
	if depth <= 0 {
		kind = pick(g, "string", "integer", "number", "null", "boolean", "enum", "reference", "required")
	}
	switch kind {
	case "reference":
		s["$ref"] = pick(g, "#", "#/definitions/x", "#/definitions/x", "#/definitions/y")
		return s
	case "enum", "required":
		g.set(s, kind, depth)
		return s
	case "object":
		g.set(s, "properties", depth)
	case "array":
		g.set(s, "items", depth)
	case "other":
		g.set(s, pick(g, keywords[kind]...), depth)
	}
	if kind != "other" && !g.oneIn(8) {
		s["type"] = kind
	}
	for range g.IntN(3) {
		g.addKeyword(s, depth)
	}
	return s
}

// keywords has the keywords for each type. The usual ones are repeated.
var keywords = map[string][]string{
	"object": {
		"properties", "required", "required", "required", "additionalProperties", "additionalProperties",
		"additionalProperties", "patternProperties", "propertyNames", "minProperties", "maxProperties", "dependencies",
		"unevaluatedProperties", "unevaluatedProperties",
	},
	"array":   {"items", "tuple", "minItems", "maxItems", "uniqueItems", "contains", "minContains", "maxContains", "unevaluatedItems"},
	"string":  {"minLength", "maxLength", "pattern"},
	"integer": {"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"},
	"number":  {"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"},
	"other":   {"type", "enum", "const", "allOf", "anyOf", "anyOf", "oneOf", "oneOf", "tagged", "not", "if", "description"},
}

func (g *generator) addKeyword(s object, depth int) {
	kind, ok := s["type"].(string)
	switch {
	case g.oneIn(5):
		kind = "other"
	case !ok || keywords[kind] == nil:
		kind = pick(g, "object", "object", "array", "string", "number")
	}
	g.set(s, pick(g, keywords[kind]...), depth)
}

func (g *generator) schemas(depth int) (list []any) {
	for range 1 + g.IntN(3) {
		list = append(list, g.schema(depth-1))
	}
	return list
}

func (g *generator) schemaOrBoolean(depth int) any {
	return pick[any](g, false, false, false, true, g.schema(depth-1), g.schema(depth-1))
}

func (g *generator) schemasByName(names []any, depth int) object {
	members := object{}
	for _, name := range names {
		members[name.(string)] = g.schema(depth - 1)
	}
	return members
}

// set gives a keyword a new value, in the form of the draft.
func (g *generator) set(s object, keyword string, depth int) {
	switch keyword {
	case "type":
		s[keyword] = some(g, 3, types)
	case "enum":
		s[keyword] = some(g, 4, []any{nil, true, 0, 1, 2, 0.5, "a", "b", "ab", []any{}, object{"a": 1}})
	case "const":
		s[keyword] = g.scalar()
	case "description", "pattern":
		s[keyword] = pick(g, patterns...)
	case "minimum", "maximum":
		s[keyword] = pick(g, numbers...)
	case "exclusiveMinimum", "exclusiveMaximum":
		s[keyword] = pick(g, numbers...)
		if g.draft == 4 {
			s["m"+keyword[len("exclusiveM"):]], s[keyword] = s[keyword], true
		}
	case "multipleOf":
		s[keyword] = pick(g, 0.5, 1, 1.5, 2, 3)
	case "uniqueItems":
		s[keyword] = !g.oneIn(4)
	case "required":
		s[keyword] = some(g, 2, names)
	case "properties":
		s[keyword] = g.schemasByName(some(g, 3, names), depth)
	case "patternProperties":
		s[keyword] = g.schemasByName(some(g, 2, patterns), depth)
	case "propertyNames":
		s[keyword] = pick(g, object{"maxLength": 1}, object{"pattern": pick(g, patterns...)}, object{"enum": some(g, 3, names)})
	case "additionalProperties", "unevaluatedProperties", "unevaluatedItems":
		s[keyword] = g.schemaOrBoolean(depth)
	case "items", "contains", "not":
		s[keyword] = g.schema(depth - 1)
	case "allOf", "anyOf", "oneOf":
		s[keyword] = g.schemas(depth)
	case "if":
		s["if"], s[pick(g, "then", "else")], s["then"] = g.schema(depth-1), g.schema(depth-1), g.schema(depth-1)
	case "tuple":
		prefix, rest := "items", "additionalItems"
		if g.draft == 2020 {
			prefix, rest = "prefixItems", "items"
		}
		s[prefix] = g.schemas(depth)
		if g.oneIn(2) {
			s[rest] = g.schemaOrBoolean(depth)
		}
	case "dependencies":
		dependency, modern := any(some(g, 2, names)), "dependentRequired"
		if g.oneIn(2) {
			dependency, modern = g.schema(depth-1), "dependentSchemas"
		}
		if g.draft >= 2019 {
			keyword = modern
		}
		s[keyword] = object{pick(g, names...): dependency}
	case "tagged":
		var list []any
		for _, tag := range some(g, 3, texts) {
			properties := object{"a": object{"enum": []any{tag}}, "b": g.schema(depth - 1)}
			list = append(list, object{"type": "object", "properties": properties, "required": []any{"a"}})
		}
		s["oneOf"] = list
	default: // a count
		s[keyword] = g.IntN(4)
	}
}

// subschemas returns s and all schemas below it that are objects.
func subschemas(v any) (list []object) {
	s, ok := v.(object)
	if !ok {
		return nil
	}
	list = []object{s}
	for _, keyword := range slices.Sorted(maps.Keys(s)) {
		children := []any{s[keyword]}
		switch keyword {
		case "enum", "const":
			continue
		case "properties", "patternProperties", "definitions", "dependencies", "dependentSchemas", "dependentRequired":
			members := s[keyword].(object)
			children = nil
			for _, name := range slices.Sorted(maps.Keys(members)) {
				children = append(children, members[name])
			}
		}
		if items, ok := s[keyword].([]any); ok {
			children = items
		}
		for _, child := range children {
			list = append(list, subschemas(child)...)
		}
	}
	return list
}

func (g *generator) mutate(root object) {
	schema, definitions := root["$schema"], root["definitions"].(object)
	delete(root, "$schema")
	delete(root, "definitions")
	candidates := subschemas(root)
	if g.oneIn(4) {
		candidates = subschemas(definitions[pick(g, "x", "y")])
	}
	s := pick(g, candidates...)
	switch g.IntN(8) {
	case 0:
		g.addKeyword(s, 1)
	case 1:
		inner := maps.Clone(s)
		clear(s)
		s[pick(g, "anyOf", "oneOf", "allOf")] = []any{inner, pick(g, object{"type": "null"}, g.schema(1))}
	default:
		g.changeKeyword(s)
	}
	root["$schema"], root["definitions"] = schema, definitions
}

func (g *generator) changeKeyword(s object) {
	if len(s) == 0 {
		return
	}
	keyword := pick(g, slices.Sorted(maps.Keys(s))...)
	list, isList := s[keyword].([]any)
	_, isNumber := s[keyword].(float64)
	switch {
	case keyword == "$ref":
		s[keyword] = pick(g, "#", "#/definitions/x", "#/definitions/y")
	case g.oneIn(4):
		delete(s, keyword)
	case keyword == "properties" || keyword == "patternProperties":
		other := object{}
		g.set(other, keyword, 1)
		name := pick(g, slices.Sorted(maps.Keys(other[keyword].(object)))...)
		if members := s[keyword].(object); members[name] == nil {
			members[name] = other[keyword].(object)[name]
		} else {
			delete(members, name)
		}
	case isList && len(list) > 1 && g.oneIn(2):
		i := g.IntN(len(list))
		s[keyword] = slices.Delete(list, i, i+1)
	case isList && (keyword == "items" || keyword == "prefixItems" || keyword[len(keyword)-2:] == "Of"):
		s[keyword] = slices.Insert(list, g.IntN(len(list)+1), any(g.schema(1)))
	case isList || isNumber || keyword == "type" || keyword == "pattern" || keyword == "additionalProperties":
		g.set(s, keyword, 1)
	default:
		delete(s, keyword)
	}
	if g.draft == 4 { // there, the exclusive keywords need the others
		for exclusive, inclusive := range map[string]string{"exclusiveMinimum": "minimum", "exclusiveMaximum": "maximum"} {
			if s[inclusive] == nil {
				delete(s, exclusive)
			}
		}
	}
}
