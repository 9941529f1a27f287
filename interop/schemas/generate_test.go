//go:build interop

package schemas

import (
	"encoding/json"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

type object = map[string]any

// generator draws Avro schemas from few names, so that types meet their namesakes.
//
// Each part of a schema has its own seed. Two generators with one seed differ only in the parts that noise strikes,
// like two versions of a schema.
type generator struct {
	noise   *rand.Rand // nil for none
	defined []string   // full names
	open    []string   // those of the records around the present type
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// dice returns the source for one decision about the part with a seed.
func (g *generator) dice(seed, decision uint64) *rand.Rand {
	if g.noise != nil && g.noise.IntN(25) == 0 {
		seed = g.noise.Uint64()
	}
	return rand.New(rand.NewPCG(seed, decision))
}

func below(seed uint64, i int) uint64 { return rand.NewPCG(seed, uint64(100+i)).Uint64() }

func (g *generator) schema(seed uint64) any {
	if seed%4 == 0 {
		return g.typ(seed, "", 0)
	}
	return g.named(seed, "record", "", 0)
}

func (g *generator) typ(seed uint64, space string, depth int) any {
	kinds := []string{"primitive", "primitive", "logical", "use", "use", "enum", "fixed", "union", "union", "record",
		"record", "array", "map"}
	if depth > 3 {
		kinds = kinds[:7]
	}
	switch kind := pick(g.dice(seed, 0), kinds...); kind {
	case "primitive":
		return pick(g.dice(seed, 1), "null", "boolean", "int", "long", "float", "double", "bytes", "string")
	case "logical":
		return pick(g.dice(seed, 1),
			object{"type": "int", "logicalType": "date"},
			object{"type": "long", "logicalType": "timestamp-millis"},
			object{"type": "long", "logicalType": "timestamp-micros"},
			object{"type": "string", "logicalType": "uuid"},
			object{"type": "string", "avro.java.string": "String", "doc": "lost"},
			object{"type": "string"},
			object{"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2},
			object{"type": "bytes", "logicalType": "decimal", "precision": 5},
			object{"type": "bytes", "logicalType": "decimal"})
	case "use":
		if len(g.defined) == 0 {
			return "null"
		}
		return g.use(pick(g.dice(seed, 1), g.defined...), space)
	case "array":
		return object{"type": kind, "items": g.typ(below(seed, 0), space, depth+1)}
	case "map":
		return object{"type": kind, "values": g.typ(below(seed, 0), space, depth+1)}
	case "union":
		return g.union(seed, space, depth)
	default:
		return g.named(seed, kind, space, depth)
	}
}

func (g *generator) union(seed uint64, space string, depth int) []any {
	branches, seen := []any{}, map[string]bool{}
	for i := range 1 + g.dice(seed, 1).IntN(4) {
		defined := len(g.defined)
		branch := g.typ(below(seed, i), space, depth+1)
		if id := identity(branch, space, g.defined[:defined]); id == "union" || seen[id] {
			g.defined = g.defined[:defined]
		} else {
			seen[id], branches = true, append(branches, branch)
		}
	}
	return branches
}

// use returns the name by which a type is used in a namespace, or "null" if there is none.
func (g *generator) use(full, space string) string {
	switch dot := strings.LastIndexByte(full, '.'); {
	case dot > 0 && slices.Contains(g.open, full) && slices.Contains(g.defined, full[dot:]):
		return "null" // against the specification, Java would take the namesake without a namespace
	case full[:dot] == space:
		return full[dot+1:]
	case dot > 0:
		return full
	case slices.Contains(g.open, full) || slices.Contains(g.defined, space+full):
		return "null"
	}
	return full[1:]
}

// identity returns what must differ between the branches of a union.
func identity(t any, space string, defined []string) string {
	switch t := t.(type) {
	case string:
		for _, full := range []string{space + "." + t, "." + t} {
			if slices.Contains(defined, full) {
				return full
			}
		}
		return t
	case object:
		if own, ok := t["namespace"].(string); ok {
			space = own
		}
		if name, ok := t["name"].(string); ok {
			return space + "." + name
		}
		return t["type"].(string)
	}
	return "union"
}

func (g *generator) named(seed uint64, kind, space string, depth int) any {
	t := object{"type": kind, "name": pick(g.dice(seed, 2), "A", "B", "C")}
	own := pick(g.dice(seed, 3), space, space, space, "", "x", "y", "x.z")
	full := own + "." + t["name"].(string)
	if slices.Contains(g.defined, full) {
		return g.use(full, space)
	}
	if own != space {
		t["namespace"], space = own, own
	}
	g.defined = append(g.defined, full)
	if r := g.dice(seed, 4); r.IntN(2) == 0 {
		t["aliases"] = []any{pick(r, "A", "B", "x.A", "y.C"), pick(r, "C", "x.B", "y.A", "y.B")}
	}
	switch r := g.dice(seed, 5); kind {
	case "fixed":
		t["size"] = 1 + r.IntN(2)
	case "enum":
		t["symbols"], t["doc"] = []any{"P", "Q", "R"}[:1+r.IntN(3)], "a \"doc\"\n<ü>\x01"
		if g.dice(seed, 6).IntN(3) == 0 {
			t["default"] = "P"
		}
	default:
		g.open = append(g.open, full)
		fields, seen := []any{}, map[string]bool{}
		for i := range 1 + r.IntN(3) {
			name := pick(g.dice(below(seed, i), 7), "a", "b", "c", "d", "e")
			if !seen[name] {
				seen[name], fields = true, append(fields, g.field(below(seed, i), name, space, depth))
			}
		}
		t["fields"], g.open = fields, g.open[:len(g.open)-1]
	}
	return t
}

func (g *generator) field(seed uint64, name, space string, depth int) object {
	f := object{"name": name, "type": g.typ(seed, space, depth+1)}
	if value, ok := defaultOf(f["type"]); ok && g.dice(seed, 8).IntN(2) == 0 {
		f["default"] = value
	}
	switch r := g.dice(seed, 9); r.IntN(30) {
	case 0, 1:
		f["aliases"] = []any{pick(r, "a", "b", "c", "d", "e", "f", "g")}
	case 2:
		f["order"], f["doc"], f["tags"] = pick(r, "ascending", "descending", "ignore"), "", []any{"PII", 1.5, nil}
	}
	return f
}

// defaultOf returns a value of a type, if that needs no other definitions.
func defaultOf(t any) (value any, ok bool) {
	switch t := t.(type) {
	case string:
		value, ok = object{"null": nil, "boolean": true, "int": -1, "long": 1 << 40, "float": 1e-5, "double": 2.5e21,
			"bytes": "ÿ", "string": "", "fixed": "a", "enum": "P", "array": []any{}, "map": object{}}[t]
	case []any:
		if len(t) > 0 {
			return defaultOf(t[len(t)-1])
		}
	case object:
		fields, isRecord := t["fields"].([]any)
		if !isRecord {
			return defaultOf(t["type"])
		}
		record := object{}
		for _, f := range fields {
			if record[f.(object)["name"].(string)], ok = defaultOf(f.(object)["type"]); !ok {
				break
			}
		}
		value = record
	}
	return value, ok
}

// damage changes one attribute or item of a schema, which often makes it invalid.
func damage(r *rand.Rand, schema any) any {
	junk := func() any {
		return pick[any](r, nil, true, 0, -1, 1.5, 1<<31, "", "int", "A", "x.A", "P", "1a", "a-b", "a.b", "a..b", ".A",
			"é", "record",
			"array", "error", "union", "NaN", "1.5", "IGNORE", []any{}, []any{"int", "int"}, []any{"P", 1},
			[]any{[]any{}}, object{},
			object{"type": "A"}, object{"type": object{"type": "int"}})
	}
	var changes []func()
	var walk func(any)
	walk = func(node any) {
		switch node := node.(type) {
		case object:
			changes = append(changes, func() {
				node[pick(r, "default", "default", "aliases", "namespace", "order", "doc", "logicalType")] = junk()
			})
			for _, key := range slices.Sorted(maps.Keys(node)) {
				changes = append(changes, func() { delete(node, key) }, func() { node[key] = junk() })
				walk(node[key])
			}
		case []any:
			for i := range node {
				changes = append(changes, func() { node[i] = junk() }, func() { node[i] = node[0] })
				walk(node[i])
			}
		}
	}
	if walk(schema); len(changes) == 0 {
		return junk()
	}
	pick(r, changes...)()
	return schema
}

func jsonText(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(text)
}
