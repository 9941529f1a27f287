package schemas

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	parser "klamm/internal/schema"
)

const maxNesting = 100 // of messages in a record

// protobufCodec converts the records of one Protobuf schema.
type protobufCodec struct {
	parser.Descriptors
	own     sync.Map        // the layouts of the schema's own file; see layoutOf
	records []placedMessage // in the order of the file
	// hasOneType is set if the other messages of the file are only parts of the first. Its JSON then needs no name.
	hasOneType bool
}

// placedMessage is a message with its position in a schema, by which records name it.
type placedMessage struct {
	protoreflect.MessageDescriptor
	position []int
}

func compileProtobuf(s parser.Schema) (codec, error) {
	descriptors, err := parser.CompiledProtobuf(s)
	if err != nil {
		return nil, err
	}
	c := &protobufCodec{Descriptors: descriptors, records: messagesOf(descriptors.File.Messages(), nil)}
	isPart := map[protoreflect.FullName]bool{}
	for _, m := range c.records {
		for i := range m.Fields().Len() {
			f := m.Fields().Get(i)
			if f.IsMap() {
				f = f.MapValue()
			}
			if f.Message() != nil {
				isPart[f.Message().FullName()] = true
			}
		}
	}
	c.hasOneType = !slices.ContainsFunc(c.records, func(m placedMessage) bool {
		return len(m.position) == 1 && m.position[0] > 0 && !isPart[m.FullName()]
	})
	return c, nil
}

// messagesOf returns the messages of a file and those within them, in the order of the file.
func messagesOf(messages protoreflect.MessageDescriptors, parent []int) (all []placedMessage) {
	for i := range messages.Len() {
		if m := messages.Get(i); parser.IsRecordType(m) {
			position := append(slices.Clip(parent), i)
			all = append(append(all, placedMessage{m, position}), messagesOf(m.Messages(), position)...)
		}
	}
	return all
}

func (c *protobufCodec) typeName() string {
	if len(c.records) == 0 {
		return ""
	}
	return string(c.records[0].FullName())
}

var stacks = sync.Pool{New: func() any { return new([32]wireField) }}

// decode converts a record, which begins with the position of its message in the schema.
func (c *protobufCodec) decode(w *jsonWriter, data []byte, withType bool) (string, error) {
	position, data, err := new(sr.ConfluentHeader).DecodeIndex(data, maxNesting)
	if err != nil {
		return "", err
	}
	at, ok := slices.BinarySearchFunc(c.records, position, func(m placedMessage, position []int) int {
		return slices.Compare(m.position, position)
	})
	if !ok {
		return "", fmt.Errorf("it has no message at position %v", position)
	}
	stack := stacks.Get().(*[32]wireField)
	defer func() {
		clear(stack[:])
		stacks.Put(stack)
	}()
	m, r := c.layoutOf(c.records[at].MessageDescriptor), protobufReader{jsonWriter: w, codec: c, stack: stack[:0]}
	r.message(m, data, withType || at > 0 || !c.hasOneType)
	r.ok()
	return m.name, w.err
}

func (c *protobufCodec) encode(out, document []byte, o encoding) ([]byte, []int, error) {
	v, err := o.parse(document)
	if err != nil {
		return nil, nil, err
	}
	chosen, err := c.choose(o.message)
	if err != nil {
		return nil, nil, err
	}
	if name := v.stringMember(typeMember); name != "" && o.message == "" {
		switch named, err := c.choose(name); {
		case err == nil:
			chosen = named
		case c.layoutOf(chosen.MessageDescriptor).fold == nil: // in an Any or a Struct, the member is part of the value
			return nil, nil, atField(typeMember, err)
		}
	}
	w := protobufWriter{encoding: o, codec: c, out: out}
	err = w.message(c.layoutOf(chosen.MessageDescriptor), v)
	return w.out, chosen.position, err
}

func fullNames(messages []placedMessage) (names []string) {
	for _, m := range messages {
		names = append(names, string(m.FullName()))
	}
	return names
}

// choose returns the message with a full name, or the only one whose name ends so, or the first one for "".
func (c *protobufCodec) choose(name string) (placedMessage, error) {
	if len(c.records) == 0 {
		return placedMessage{}, errors.New("it has no message")
	}
	var ending []placedMessage
	for _, m := range c.records {
		if name == "" || string(m.FullName()) == name {
			return m, nil
		}
		if isNameOf(name, string(m.FullName())) {
			ending = append(ending, m)
		}
	}
	list := func(messages []placedMessage) string { return shortened(strings.Join(fullNames(messages), ", "), 300) }
	switch len(ending) {
	case 0:
		return placedMessage{}, fmt.Errorf("it has no message %s; choose one of %s", shortened(name, 40), list(c.records))
	case 1:
		return ending[0], nil
	}
	return placedMessage{}, fmt.Errorf("it has several messages %s; choose one of %s", name, list(ending))
}

// layout has what a descriptor says about a message, in a form that is quick to ask. It is immutable.
type layout struct {
	name, quoted  string
	fields        []*field // in the order of the schema
	byNumber      map[protowire.Number]*field
	byName        map[string]*field // also by their names in JSON
	required      []*field
	hasExtensions bool
	fold          *fold // for a message that stands for one value
}

// field is a field or an extension of a layout.
type field struct {
	protoreflect.FieldDescriptor
	name, quoted string
	number       protowire.Number
	order        int64 // in the JSON
	kind         protoreflect.Kind
	wire         protowire.Type // of a single value
	oneof        int            // its index, or -1

	isList, isMap, isPacked, hasPresence bool
	isUTF8                               bool // parsers refuse a string that is not
	isBase64                             bool // the bytes of a decimal, which are never text
	// absent is the JSON for a message without the field, or "" if the field is left out then.
	absent string

	message protoreflect.MessageDescriptor // or nil
	layout  atomic.Pointer[layout]         // of message, once it is needed
	symbols map[int32]string               // the JSON of an enum's values
}

// layoutOf returns the layout of a message. Those of imported files are shared by all schemas that import them.
func (c *protobufCodec) layoutOf(d protoreflect.MessageDescriptor) *layout {
	if m, ok := c.OfImports.Load(d); ok {
		return m.(*layout)
	}
	if m, ok := c.own.Load(d); ok {
		return m.(*layout)
	}
	m := &layout{name: string(d.FullName()), quoted: quoted(string(d.FullName())), byName: map[string]*field{},
		byNumber: map[protowire.Number]*field{}, hasExtensions: d.ExtensionRanges().Len() > 0, fold: foldOf(d)}
	for i := range d.Fields().Len() {
		f := newField(d.Fields().Get(i), int64(i))
		m.fields, m.byNumber[f.number], m.byName[f.JSONName()] = append(m.fields, f), f, f
		if f.Cardinality() == protoreflect.Required {
			m.required = append(m.required, f)
		}
	}
	for _, f := range m.fields {
		m.byName[f.name] = f
	}
	c.storeFor(d).Store(d, m)
	return m
}

// layoutIn returns the layout of a field's message.
func (c *protobufCodec) layoutIn(f *field) *layout {
	m := f.layout.Load()
	if m == nil {
		m = c.layoutOf(f.message)
		f.layout.Store(m)
	}
	return m
}

// numbered returns the field with a number, or nil. Most messages count their fields from 1.
func (m *layout) numbered(n protowire.Number) *field {
	if int(n) <= len(m.fields) && m.fields[n-1].number == n {
		return m.fields[n-1]
	}
	return m.byNumber[n]
}

func (c *protobufCodec) storeFor(d protoreflect.Descriptor) *sync.Map {
	if d.ParentFile().Path() == c.File.Path() {
		return &c.own
	}
	return c.OfImports
}

// extension returns the field for a result of the resolver, or nil for an error.
func (c *protobufCodec) extension(t protoreflect.ExtensionType, err error) *field {
	if err != nil {
		return nil
	}
	d := t.TypeDescriptor()
	if f, ok := c.storeFor(d).Load(d.FullName()); ok {
		return f.(*field)
	}
	f, _ := c.storeFor(d).LoadOrStore(d.FullName(), newField(d, 1<<32+int64(d.Number())))
	return f.(*field)
}

func newField(d protoreflect.FieldDescriptor, order int64) *field {
	f := &field{FieldDescriptor: d, name: d.TextName(), number: d.Number(), order: order, kind: d.Kind(), oneof: -1,
		wire: wireTypeOf(d.Kind()), isList: d.IsList(), isMap: d.IsMap(), isPacked: d.IsPacked(),
		hasPresence: d.HasPresence(), message: d.Message(),
		isUTF8:   d.Kind() == protoreflect.StringKind && d.Syntax() == protoreflect.Proto3,
		isBase64: d.ContainingMessage().FullName() == confluentDecimal}
	if d.IsExtension() {
		f.name = "[" + string(d.FullName()) + "]"
	}
	if f.quoted = quoted(f.name); d.ContainingOneof() != nil && !d.ContainingOneof().IsSynthetic() {
		f.oneof = d.ContainingOneof().Index()
	}
	if enum := d.Enum(); enum != nil {
		f.symbols = symbolsOf(enum)
	}
	switch {
	case f.isList:
		f.absent = "[]"
	case f.isMap:
		f.absent = "{}"
	case !f.hasPresence || d.HasDefault() && d.ContainingOneof() == nil:
		f.absent = defaultOf(f)
	}
	return f
}

func symbolsOf(enum protoreflect.EnumDescriptor) map[int32]string {
	if enum.FullName() == nullValue {
		return map[int32]string{0: "null"}
	}
	symbols := map[int32]string{}
	for i := enum.Values().Len() - 1; i >= 0; i-- { // the first of several aliases counts
		symbols[int32(enum.Values().Get(i).Number())] = quoted(string(enum.Values().Get(i).Name()))
	}
	return symbols
}

func wireTypeOf(k protoreflect.Kind) protowire.Type {
	switch k {
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	}
	return protowire.VarintType
}

// namesOf returns the names of fields, or of the values of an enum.
func namesOf[D protoreflect.Descriptor](list interface {
	Len() int
	Get(int) D
}) []string {
	names := make([]string, list.Len())
	for i := range names {
		names[i] = string(list.Get(i).Name())
	}
	return names
}
