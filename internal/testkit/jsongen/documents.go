package jsongen

import (
	"maps"
	"strings"
)

func (g *generator) scalar() any {
	return pick[any](g, nil, g.oneIn(2), pick(g, numbers...), pick(g, numbers...), pick(g, texts...), pick(g, texts...))
}

// document returns a value that roughly follows a schema. fuel ends recursions.
func (g *generator) document(schema any, fuel int) any {
	if fuel <= 0 {
		return g.scalar()
	}
	s := object{}
	if !g.oneIn(12) {
		g.flatten(s, schema, 4)
	}
	if values, ok := s["enum"].([]any); ok {
		return pick(g, values...)
	}
	if value, ok := s["const"]; ok && g.oneIn(2) {
		return value
	}
	kind := s["type"]
	switch list, ok := kind.([]any); {
	case ok:
		kind = pick(g, list...)
	case kind == nil && (s["properties"] != nil || s["required"] != nil) && !g.oneIn(3):
		kind = "object"
	case kind == nil:
		kind = pick(g, types...)
	}
	switch kind {
	case "object":
		return g.object(s, fuel)
	case "array":
		return g.array(s, fuel)
	case "string":
		return pick(g, texts...)
	case "integer":
		return g.IntN(9) - 2
	case "number":
		return pick(g, numbers...) + pick(g, 0, 0, 0, 0.25, -0.25)
	case "boolean":
		return g.oneIn(2)
	}
	return nil
}

// flatten merges the keywords of a schema and of some subschemas for the same value into s.
func (g *generator) flatten(s object, schema any, fuel int) {
	from, ok := schema.(object)
	if !ok || fuel == 0 {
		return
	}
	properties := object{}
	for _, source := range []object{s, from} {
		members, _ := source["properties"].(object)
		maps.Copy(properties, members)
	}
	maps.Copy(s, from)
	if len(properties) > 0 {
		s["properties"] = properties
	}
	switch target, _ := from["$ref"].(string); target {
	case "":
	case "#":
		g.flatten(s, g.root, fuel-1)
	default:
		g.flatten(s, g.root["definitions"].(object)[strings.TrimPrefix(target, "#/definitions/")], fuel-1)
	}
	for _, keyword := range []string{"allOf", "allOf", "anyOf", "oneOf"} {
		if list, ok := from[keyword].([]any); ok {
			g.flatten(s, pick(g, list...), fuel-1)
		}
	}
	g.flatten(s, from[pick(g, "if", "then", "else", "not")], fuel-1)
}

func (g *generator) object(s object, fuel int) object {
	properties, _ := s["properties"].(object)
	chosen, _ := s["required"].([]any)
	chosen = append([]any(nil), chosen...)
	for _, name := range append([]string{"d"}, names...) {
		if properties[name] != nil && g.oneIn(2) || g.oneIn(8) {
			chosen = append(chosen, name)
		}
	}
	document := object{}
	for _, name := range chosen {
		schema := properties[name.(string)]
		if schema == nil {
			schema = s["additionalProperties"]
		}
		document[name.(string)] = g.document(schema, fuel-2)
	}
	return document
}

func (g *generator) array(s object, fuel int) []any {
	prefix, _ := s["prefixItems"].([]any)
	rest := s["items"]
	if list, ok := rest.([]any); ok {
		prefix, rest = list, s["additionalItems"]
	}
	items := []any{}
	for i := range pick(g, 0, 1, 1, 2, 2, 3, 4) {
		schema := rest
		if i < len(prefix) {
			schema = prefix[i]
		} else if s["contains"] != nil && g.oneIn(2) {
			schema = s["contains"]
		}
		items = append(items, g.document(schema, fuel-3))
	}
	return items
}
