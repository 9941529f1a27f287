package schema

import (
	"fmt"
	"runtime"
	"testing"
)

func TestTheCacheParsesOnce(t *testing.T) {
	c, parses := NewCache(1<<20), 0
	parse := func(text string, references ...Source) (Schema, error) {
		return c.Parse(Input{Type: Protobuf, Text: text, References: references}, func() (func(), error) {
			return func() { parses++ }, nil
		})
	}
	card := func(typ string) Source { return Source{"card.proto", proto3 + "message Card { " + typ + " n = 1; }"} }
	const uses = proto3 + `import "card.proto"; message Order { Card card = 1; }`
	first, _ := parse(uses, card("int32"))
	again, _ := parse(uses, card("int32"))
	next, _ := parse(uses+"message More {}", card("int32"))
	other, _ := parse(uses, card("string"))
	for range 2 {
		_, err := parse("message")
		wantError(t, "an error", err, "neither the text")
	}
	if first != again || parses != 4 || first.(*protobufSchema).imports != next.(*protobufSchema).imports {
		t.Errorf("%d parses, or the references were compiled again", parses)
	}
	wantProblems(t, "another reference", Problems(other, first), "Order.card.n: ")
}

func TestTheCacheKnowsItsMemory(t *testing.T) {
	liveHeap := func() int {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	const limit = 8 << 20
	for _, in := range []Input{
		{Type: Avro, Text: `{"type":"record","name":"R%d","fields":[` + repeat(200, ",", `{"name":"a%[1]d","type":["null","int"]}`) + "]}"},
		{Type: JSON, Text: `{"title":"R%d","properties":{` + repeat(200, ",", `"a%[1]d":{"type":"string"}`) + "}}"},
		{Type: Protobuf, Text: proto3 + "message R%d {" + repeat(200, "", "string name_%[1]d = %[2]d;") + "}"},
		{Type: Protobuf, Text: proto3 + `import "confluent/meta.proto"; message R%d {}`},
	} {
		before, c, format := liveHeap(), NewCache(limit), in.Text
		for i := range 2 * limit / (bytesPerEntry + bytesPerByte*len(format)) {
			in.Text = fmt.Sprintf(format, i)
			s, err := c.Parse(in, func() (func(), error) { return func() {}, nil })
			if err != nil {
				t.Fatal(err)
			}
			s.Identity()
		}
		used := liveHeap() - before
		if t.Logf("%s: %d KiB", in.Type, used>>10); used > limit*3/2 {
			t.Errorf("the limit is %d KiB", limit>>10)
		}
		runtime.KeepAlive(c)
	}
}
