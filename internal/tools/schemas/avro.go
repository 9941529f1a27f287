package schemas

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/avro"

	parser "klamm/internal/schema"
)

// parse parses the last source. The others are its references.
func parse(t parser.Type, sources []source) (parser.Schema, error) {
	var references []parser.Source
	for _, s := range sources[:len(sources)-1] {
		references = append(references, parser.Source{Name: s.name, Text: s.text})
	}
	return parser.Parse(t, sources[len(sources)-1].text, references, parser.Stored)
}

// compileAvro compiles the last source. The others are its references.
func compileAvro(sources []source) (*schema, error) {
	parsed, err := parse(parser.Avro, sources)
	if err != nil {
		return nil, err
	}
	all, err := parser.CompiledAvro(parsed)
	if err != nil {
		return nil, err
	}
	var root *avro.SchemaNode
	g, types := avroGrowth{named: map[string]avroCost{}}, avroTypes{}
	for _, compiled := range all {
		root = compiled.Root()
		g.repeated(root, 1)
		types.add(root)
	}
	return &schema{format: "Avro", growth: g.most, toJSON: func(data []byte, limit int) ([]byte, error) {
		if root.Type == "bytes" { // Confluent's serializers write no length
			data = append(binary.AppendVarint(nil, int64(len(data))), data...)
		}
		r := avroReader{newJSONWriter(limit), types, data}
		r.value(root, "", 0)
		if r.ok() && len(r.rest) > 0 {
			return nil, fmt.Errorf("%d bytes are left over", len(r.rest))
		}
		return r.result()
	}}, nil
}

// avroCost has the memory for a decoded value, and the least bytes that encode it. Both exclude the contents of
// arrays, maps and unions.
type avroCost struct{ memory, bytes int }

// avroGrowth determines schema.growth. Avro encodes null, records and names without any bytes, so a small record can
// become very large.
type avroGrowth struct {
	named  map[string]avroCost // the worst case of all types with a name, in any namespace
	inside []string            // the records around the present type, up to an array, a map or a union
	most   int
}

// repeated notes a type of which the data decides how often it occurs. Each occurrence has a prefix of some bytes.
func (g *avroGrowth) repeated(n *avro.SchemaNode, prefix int) {
	defer func(inside []string) { g.inside = inside }(g.inside)
	g.inside = nil
	if c := g.cost(n); c.bytes+prefix == 0 || c.memory >= maxDecoded {
		g.most = maxDecoded
	} else {
		g.most = max(g.most, c.memory/(c.bytes+prefix)+1)
	}
}

func (g *avroGrowth) cost(n *avro.SchemaNode) avroCost {
	c := avroCost{valueCost + max(n.Scale, 0), 1}
	switch n.Type {
	case "null":
		c.bytes = 0
	case "array":
		g.repeated(n.Items, 0)
	case "map":
		g.repeated(n.Values, 1)
	case "union":
		for i := range n.Branches {
			g.repeated(&n.Branches[i], 1)
		}
	case "fixed":
		c.bytes = min(n.Size, 1)
		g.define(n.Name, c)
	case "enum":
		for _, symbol := range n.Symbols {
			c.memory = max(c.memory, valueCost+jsonLength(symbol))
		}
		g.define(n.Name, c)
	case "record", "error":
		c.bytes, g.inside = 0, append(g.inside, shortName(n.Name))
		for i := range n.Fields {
			field := g.cost(&n.Fields[i].Type)
			c = avroCost{min(c.memory+jsonLength(n.Fields[i].Name)+field.memory, maxDecoded), min(c.bytes+field.bytes, maxDecoded)}
		}
		g.inside = g.inside[:len(g.inside)-1]
		g.define(n.Name, c)
		g.most = max(g.most, c.memory/max(c.bytes, 1)) // the record may contain itself
	default:
		if slices.Contains(g.inside, shortName(n.Type)) { // such a record has no end
			return avroCost{memory: maxDecoded}
		}
		if known, ok := g.named[shortName(n.Type)]; ok {
			return known
		}
	}
	return c
}

func (g *avroGrowth) define(name string, c avroCost) {
	if other, ok := g.named[shortName(name)]; ok {
		c = avroCost{max(c.memory, other.memory), min(c.bytes, other.bytes)}
	}
	g.named[shortName(name)] = c
}

func shortName(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

// jsonLength returns the length of a name in JSON, which escapes some letters with six bytes.
func jsonLength(name string) int {
	text, _ := json.Marshal(name) // it takes every string
	return len(text)
}
