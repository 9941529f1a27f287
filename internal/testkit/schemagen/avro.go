package schemagen

import (
	"bytes"
	encoding "encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

// avroType is the text of a type, and appends a value of it.
type avroType struct {
	kind  string // a union has at most one of each
	text  string
	value func(b []byte) []byte
}

type avroGenerator struct {
	*rand.Rand
	names int
}

// Avro returns an Avro schema.
func Avro(r *rand.Rand) Schema {
	g := &avroGenerator{Rand: r}
	root := pick(r, g.record, g.record, g.record, g.union, g.any)(3)
	for root.kind == "bytes" || root.kind == "null" { // serializers treat those specially
		root = g.record(3)
	}
	return Schema{sr.Schema{Schema: root.text}, func() []byte { return root.value([]byte{}) }, bytes.Equal}
}

func sized(b, data []byte) []byte { return append(encoding.AppendVarint(b, int64(len(data))), data...) }

func (g *avroGenerator) name() string {
	g.names++
	return fmt.Sprint(pick(g.Rand, "shop.", "shop.eu."), "T", g.names)
}

func (g *avroGenerator) any(depth int) avroType {
	if depth <= 0 {
		return g.scalar(0)
	}
	return pick(g.Rand, g.scalar, g.scalar, g.union, g.union, g.record, g.array, g.entries)(depth)
}

func (g *avroGenerator) scalar(int) avroType {
	r := g.Rand
	plain := func(kind string, value func([]byte) []byte) avroType { return avroType{kind, `"` + kind + `"`, value} }
	logical := func(t avroType, name string) avroType {
		t.text = fmt.Sprintf(`{"type":%s,"logicalType":%s}`, t.text, name)
		return t
	}
	fixed := func(size int, more string) avroType {
		name := g.name()
		return avroType{name, fmt.Sprintf(`{"type":"fixed","name":%q,"size":%d%s}`, name, size, more),
			func(b []byte) []byte {
				return append(b, slices.Concat(binary(r), bytes.Repeat([]byte("0"), size))[:size]...)
			}}
	}
	ints := plain("int", func(b []byte) []byte { return encoding.AppendVarint(b, integer(r, 32)) })
	longs := plain("long", func(b []byte) []byte { return encoding.AppendVarint(b, integer(r, 64)) })
	strs := plain("string", func(b []byte) []byte { return sized(b, binary(r)) })
	enum := g.name()
	return pick(r, ints, ints, longs, longs, strs, strs,
		plain("null", func(b []byte) []byte { return b }),
		plain("boolean", func(b []byte) []byte { return append(b, byte(r.IntN(2))) }),
		plain("float", func(b []byte) []byte {
			return encoding.LittleEndian.AppendUint32(b, math.Float32bits(float32(float(r))))
		}),
		plain("double", func(b []byte) []byte { return encoding.LittleEndian.AppendUint64(b, math.Float64bits(float(r))) }),
		plain("bytes", strs.value),
		logical(ints, pick(r, `"date"`, `"time-millis"`)),
		logical(longs, pick(r, `"time-micros"`, `"timestamp-millis"`, `"timestamp-micros"`, `"timestamp-nanos"`,
			`"local-timestamp-millis"`)),
		logical(strs, `"uuid"`),
		logical(plain("bytes", func(b []byte) []byte { return sized(b, unscaled(r)) }),
			fmt.Sprintf(`"decimal","precision":%d,"scale":%d`, pick(r, 9, 38), pick(r, 0, 2, 9))),
		logical(plain("bytes", func(b []byte) []byte {
			return sized(b, encoding.AppendVarint(sized(nil, unscaled(r)), pick[int64](r, 0, 2, -3, 2000)))
		}), `"big-decimal"`),
		fixed(4, ""), fixed(16, `,"logicalType":"uuid"`), fixed(12, `,"logicalType":"duration"`),
		fixed(8, `,"logicalType":"decimal","precision":18,"scale":4`),
		avroType{enum, fmt.Sprintf(`{"type":"enum","name":%q,"symbols":["A","B","NaN"]}`, enum),
			func(b []byte) []byte { return encoding.AppendVarint(b, r.Int64N(3)) }})
}

func (g *avroGenerator) record(depth int) avroType {
	name, names := g.name(), []string{"id", "base64", "string", "value", "months"}
	var fields []avroType
	var texts []string
	for _, i := range g.Perm(len(names))[:pick(g.Rand, 0, 1, 1, 1, 2, 4)] {
		t := g.any(depth - 1)
		fields, texts = append(fields, t), append(texts, fmt.Sprintf(`{"name":%q,"type":%s}`, names[i], t.text))
	}
	return avroType{name, fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(texts, ",")),
		func(b []byte) []byte {
			for _, f := range fields {
				b = f.value(b)
			}
			return b
		}}
}

func (g *avroGenerator) union(depth int) avroType {
	var branches []avroType
	var texts []string
	for n := 1 + g.IntN(5); len(branches) < n; {
		t := pick(g.Rand, g.scalar, g.scalar, g.scalar, g.record, g.array, g.entries)(depth - 1)
		if !slices.ContainsFunc(branches, func(other avroType) bool { return other.kind == t.kind }) {
			branches, texts = append(branches, t), append(texts, t.text)
		}
	}
	return avroType{"union", "[" + strings.Join(texts, ",") + "]", func(b []byte) []byte {
		i := g.IntN(len(branches))
		return branches[i].value(encoding.AppendVarint(b, int64(i)))
	}}
}

func (g *avroGenerator) array(depth int) avroType {
	items := g.any(depth - 1)
	return avroType{"array", `{"type":"array","items":` + items.text + "}", func(b []byte) []byte {
		n := g.IntN(3)
		for b = encoding.AppendVarint(b, int64(n)); n > 0; n-- {
			if b = items.value(b); n == 1 {
				b = append(b, 0)
			}
		}
		return b
	}}
}

func (g *avroGenerator) entries(depth int) avroType {
	values := g.any(depth - 1)
	return avroType{"map", `{"type":"map","values":` + values.text + "}", func(b []byte) []byte {
		keys := slices.Compact([]string{text(g.Rand), text(g.Rand)})
		keys = keys[:g.IntN(len(keys)+1)]
		if len(keys) > 0 {
			b = encoding.AppendVarint(b, int64(len(keys)))
		}
		for _, key := range keys {
			b = values.value(sized(b, []byte(key)))
		}
		return append(b, 0)
	}}
}
