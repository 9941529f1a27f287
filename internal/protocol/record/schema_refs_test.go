package record

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
)

func withID(id uint32, size int) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, id), make([]byte, size)...)
}

func collect(t *testing.T, b *Builder) ([]byte, *SchemaRefs) {
	t.Helper()
	raw, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	o := options()
	o.MaxMessageBytes, o.Schemas = 0, &SchemaRefs{Keys: true, Values: true}
	if _, err := ValidateProduce(raw, o); err != nil {
		t.Fatal(err)
	}
	return raw, o.Schemas
}

// Usual batches, large ones and large records are each read by other code.
func TestTheSchemasOfRecordsAreFoundInBatchesOfAnySize(t *testing.T) {
	guid := [16]byte(bytes.Repeat([]byte{7}, 16))
	named := append([]byte{1}, guid[:]...)
	ofValue := func(value []byte) Header { return Header{ValueSchemaHeader, value} }
	for name, c := range map[string]struct {
		key, value []byte
		headers    []Header
		want       []SchemaRef
	}{
		"ids":        {withID(3, 1), withID(4, 0), nil, []SchemaRef{{ID: 3, IsKey: true}, {ID: 4}}},
		"null key":   {nil, withID(4, 9), nil, []SchemaRef{{ID: 4}}},
		"tombstone":  {[]byte("plain"), nil, []Header{ofValue(named)}, nil},
		"empty":      {[]byte{}, []byte{}, nil, []SchemaRef{{IsKey: true}, {}}},
		"short":      {nil, []byte{0, 0, 0, 1}, nil, []SchemaRef{{}}},
		"text":       {nil, []byte(`{"total": 12, "note": "no id"}`), nil, []SchemaRef{{}}},
		"GUID first": {nil, named, nil, []SchemaRef{{}}},
		"GUIDs": {[]byte("k"), []byte{}, []Header{{KeySchemaHeader, named}, ofValue(append(named, 2, 0))},
			[]SchemaRef{{GUID: guid, IsKey: true, InHeader: true}, {GUID: guid, InHeader: true}}},
		"zero GUID": {nil, []byte{}, []Header{ofValue(append([]byte{1}, make([]byte, 16)...))},
			[]SchemaRef{{InHeader: true}}},
		"last header": {nil, withID(4, 1), []Header{ofValue(named), ofValue(withID(5, 0)), {"trace", named}},
			[]SchemaRef{{ID: 5, InHeader: true}}},
		"null header":      {nil, withID(4, 1), []Header{ofValue(named), ofValue(nil)}, []SchemaRef{{ID: 4}}},
		"malformed header": {nil, withID(4, 1), []Header{ofValue(named[:16])}, []SchemaRef{{InHeader: true}}},
		"longer name":      {nil, withID(4, 1), []Header{{ValueSchemaHeader + "s2", named}}, []SchemaRef{{ID: 4}}},
	} {
		for _, shape := range []struct {
			codec          Codec
			records, bytes int
		}{{None, 2, 0}, {Gzip, 2, 0}, {LZ4, 3, wholeMax / 2}, {LZ4, 1, wholeMax + 1}} {
			b := NewBuilder(BuilderOptions{Compression: Compression{Codec: shape.codec}})
			headers := c.headers
			if shape.bytes > 0 {
				headers = slices.Concat([]Header{{"filler", make([]byte, shape.bytes)}}, headers)
			}
			for range shape.records {
				b.Append(1000, c.key, c.value, headers...)
			}
			if _, got := collect(t, b); !slices.Equal(got.List, c.want) {
				t.Errorf("%s in %+v: got %+v, want %+v", name, shape, got.List, c.want)
			}
		}
	}
}

func TestSchemasThatDifferInOneByteAreAllFound(t *testing.T) {
	b := NewBuilder(BuilderOptions{})
	for range 2 {
		for at := 1; at < schemaGUIDSize; at++ {
			guid := bytes.Repeat([]byte{1}, schemaGUIDSize)
			guid[at] += 32
			b.Append(1000, nil, []byte{}, Header{ValueSchemaHeader, guid})
			b.Append(1000, withID(1, 0), withID(uint32(32*at-31), 0))
		}
	}
	if _, refs := collect(t, b); len(refs.List) != 16+16+1 {
		t.Errorf("got %+v", refs.List)
	}
}

func TestARefusalNamesEachRecordWithARefusedSchema(t *testing.T) {
	b := NewBuilder(BuilderOptions{Compression: Compression{Codec: Zstd}})
	for _, id := range []uint32{1, 2, 1, 3, 2} {
		b.Append(1000, nil, withID(id, 3))
	}
	b.Append(1000, withID(2, 0), nil)
	raw, refs := collect(t, b)
	e := refs.Refusal(raw, map[SchemaRef]string{{ID: 2}: "Two.", {ID: 3}: "Three.", {ID: 2, IsKey: true}: "Key."}, nil)
	const want = "INVALID_RECORD Record 1 of the batch: Two. [{1 Two.} {3 Three.} {4 Two.}]"
	if got := fmt.Sprint(e.Code, " ", e.Message, " ", e.Records); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestTheSchemasAndTheErrorsOfABatchAreLimited(t *testing.T) {
	b := NewBuilder(BuilderOptions{})
	for i := range uint32(5000) {
		b.Append(1000, nil, withID(i+1, 0))
		b.Append(1000, nil, withID(1, 0))
	}
	raw, refs := collect(t, b)
	e := refs.Refusal(raw, map[SchemaRef]string{{ID: 1}: "One."}, nil)
	if len(refs.List) != SchemaRefsMax || !refs.TooMany || len(e.Records) != maxRecordErrors {
		t.Errorf("%d schemas, too many: %v, %d errors", len(refs.List), refs.TooMany, len(e.Records))
	}
}

func BenchmarkValidateProduceWithSchemas(b *testing.B) {
	guid := Header{ValueSchemaHeader, bytes.Repeat([]byte{1}, schemaGUIDSize)}
	for name, headers := range map[string][]Header{"id": nil, "guid": {guid}} {
		bld := NewBuilder(BuilderOptions{})
		for range 1000 {
			bld.Append(1000, nil, withID(1, 95), headers...)
		}
		raw, _ := bld.Build()
		for _, collects := range []bool{false, true} {
			b.Run(fmt.Sprint(name, "/", collects), func(b *testing.B) {
				o := options()
				for b.Loop() {
					if collects {
						o.Schemas = &SchemaRefs{Values: true}
					}
					if _, err := ValidateProduce(raw, o); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
