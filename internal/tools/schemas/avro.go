package schemas

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/twmb/avro"

	parser "klamm/internal/schema"
)

// maxAvroNesting limits the depth of values. Each union counts as a level.
const maxAvroNesting = 1000

// avroKind is a type of Avro's specification.
type avroKind uint8

const (
	avroUndefined avroKind = iota
	avroNull
	avroBoolean
	avroInt
	avroLong
	avroFloat
	avroDouble
	avroString
	avroBytes
	avroFixed
	avroEnum
	avroArray
	avroMap
	avroUnion
	avroRecord
)

var avroKinds = map[string]avroKind{
	"null": avroNull, "boolean": avroBoolean, "int": avroInt, "long": avroLong, "float": avroFloat, "double": avroDouble,
	"string": avroString, "bytes": avroBytes, "fixed": avroFixed, "enum": avroEnum, "array": avroArray, "map": avroMap,
	"union": avroUnion, "record": avroRecord, "error": avroRecord,
}

// avroType is a type whose names are resolved. It is immutable once its schema is compiled.
type avroType struct {
	kind   avroKind
	name   string // the full name, or that of the kind
	quoted string // the JSON of name

	logical                string
	time                   *timeType // if logical counts time
	precision, scale, size int

	names    []string       // of the fields or the symbols
	quotes   []string       // their JSON
	index    map[string]int // their places
	fields   []avroField
	element  *avroType // of an array or a map
	branches []*avroType
}

type avroField struct {
	*avroType
	fallback value // the default in the dialect AvroJSON, or nil
}

// isNamed reports whether a union can have several types of this kind.
func (t *avroType) isNamed() bool {
	return t.kind == avroRecord || t.kind == avroEnum || t.kind == avroFixed
}

// avroCodec converts the records of one Avro schema.
type avroCodec struct{ root *avroType }

func compileAvro(s parser.Schema) (codec, error) {
	all, err := parser.CompiledAvro(s)
	if err != nil {
		return nil, err
	}
	c, root := avroCompiler{}, (*avroType)(nil)
	for _, compiled := range all {
		root = c.compile(compiled.Root(), "")
	}
	return avroCodec{root}, nil
}

func (c avroCodec) typeName() string {
	if c.root.kind == avroRecord {
		return c.root.name
	}
	return ""
}

func (c avroCodec) decode(w *jsonWriter, data []byte, withType bool) (string, error) {
	if c.root.kind == avroBytes { // Confluent's serializers write no length
		data = append(binary.AppendVarint(nil, int64(len(data))), data...)
	}
	r := avroReader{w, data}
	if withType && c.root.kind == avroRecord {
		r.record(c.root, c.root.quoted, 0)
	} else {
		r.value(c.root, 0)
	}
	if r.ok() && len(r.rest) > 0 {
		r.fail(fmt.Errorf("%d bytes are left over", len(r.rest)))
	}
	return c.typeName(), w.err
}

func (c avroCodec) encode(out, document []byte, o encoding) ([]byte, []int, error) {
	v, err := o.parse(document)
	if err != nil {
		return nil, nil, err
	}
	w := newAvroWriter(out, o)
	err = w.value(c.root, v, 0)
	if w.steps < 0 {
		return nil, nil, errTooMuchWork
	}
	if err == nil && c.root.kind == avroBytes {
		_, n := binary.Varint(w.out)
		w.out = w.out[n:]
	}
	return w.out, nil, err
}

// avroCompiler has the named types so far, by their full names.
type avroCompiler map[string]*avroType

// compile converts a node of the library. namespace is that of the record around it.
func (c avroCompiler) compile(n *avro.SchemaNode, namespace string) *avroType {
	t := &avroType{kind: avroKinds[n.Type], name: n.Type, precision: n.Precision, scale: n.Scale, size: n.Size}
	if n.LogicalType != "" && n.OkLogicalType() { // readers must ignore an invalid one
		t.logical, t.time = n.LogicalType, avroTimes[n.LogicalType]
	}
	if t.isNamed() {
		if namespace = n.Namespace; strings.Contains(n.Name, ".") {
			namespace = n.Name[:strings.LastIndexByte(n.Name, '.')]
		}
		t.name = strings.TrimPrefix(namespace+"."+shortName(n.Name), ".")
		c[t.name] = t
	}
	t.quoted = quoted(t.name)
	switch t.kind {
	case avroUndefined:
		return cmp.Or(c[namespace+"."+n.Type], c[strings.TrimPrefix(n.Type, ".")], t)
	case avroArray:
		t.element = c.compile(n.Items, namespace)
	case avroMap:
		t.element = c.compile(n.Values, namespace)
	case avroUnion:
		for i := range n.Branches {
			t.branches = append(t.branches, c.compile(&n.Branches[i], namespace))
		}
	case avroEnum:
		for _, symbol := range n.Symbols {
			t.addName(symbol)
		}
	case avroRecord:
		for i := range n.Fields {
			f := avroField{avroType: c.compile(&n.Fields[i].Type, namespace)}
			if text, ok := n.Fields[i].Props[parser.AvroDefault].(string); ok {
				f.fallback, _ = new(documentReader).parse([]byte(text)) // one that is nested too deeply is none
			}
			t.fields = append(t.fields, f)
			t.addName(n.Fields[i].Name)
		}
	}
	return t
}

func (t *avroType) addName(name string) {
	if t.index == nil {
		t.index = map[string]int{}
	}
	t.index[name], t.names, t.quotes = len(t.names), append(t.names, name), append(t.quotes, quoted(name))
}
