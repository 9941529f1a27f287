package schema

import (
	"cmp"
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

func (s *protobufSchema) problems(writer Schema) []Problem {
	other, ok := writer.(*protobufSchema)
	if !ok {
		return otherType()
	}
	r, w := s.File, other.File
	c := protobufComparison{reader: r, writer: w, compared: map[[2]protoreflect.FullName]bool{}}
	if r.Package() != w.Package() {
		c.report(nil, "the package is %q in the writer and %q in the reader", w.Package(), r.Package())
	}
	c.messages(r.Messages(), w.Messages(), nil)
	return c.result()
}

// protobufComparison matches messages by their names, and fields by their numbers.
type protobufComparison struct {
	comparison
	reader, writer protoreflect.FileDescriptor
	compared       map[[2]protoreflect.FullName]bool
}

// messages compares the messages that two files or messages define.
func (c *protobufComparison) messages(readers, writers protoreflect.MessageDescriptors, at *fieldPath) {
	byName := map[protoreflect.Name]protoreflect.MessageDescriptor{}
	for i := range readers.Len() {
		byName[readers.Get(i).Name()] = readers.Get(i)
	}
	for i := range writers.Len() {
		w := writers.Get(i)
		switch r, at := byName[w.Name()], at.field(string(w.Name())); {
		case !IsRecordType(w): // the entry of a map is compared with its field
		case r == nil:
			c.report(at, "this message is in the writer, but missing from the reader")
		default:
			c.message(r, w, at)
			c.messages(r.Messages(), w.Messages(), at)
		}
	}
}

func (c *protobufComparison) message(r, w protoreflect.MessageDescriptor, at *fieldPath) {
	pair := [2]protoreflect.FullName{r.FullName(), w.FullName()}
	if r == w || c.compared[pair] || !c.enter() { // versions with the same references share their messages
		return
	}
	defer c.leave()
	c.compared[pair] = true
	readers, writers := c.byNumber(r), c.byNumber(w)
	for i := range r.Fields().Len() {
		f := r.Fields().Get(i)
		if written := writers[f.Number()]; written != nil {
			c.field(f, written, at.field(string(f.Name())))
		} else if isRequired(f) {
			c.report(at.field(string(f.Name())), "field %d is required in the reader, but missing from the writer", f.Number())
		}
	}
	successors := oneofSuccessors(r, w, readers)
	for i := range w.Fields().Len() {
		f := w.Fields().Get(i)
		switch at := at.field(string(f.Name())); {
		case readers[f.Number()] != nil:
		case isRequired(f):
			c.report(at, "field %d is required in the writer, but missing from the reader", f.Number())
		case oneofOf(f) != nil && successors[oneofOf(f).Name()] != "":
			c.report(at, "the reader's oneof %s lacks field %d of the writer", successors[oneofOf(f).Name()], f.Number())
		}
	}
	for i := range r.Oneofs().Len() {
		c.oneof(r.Oneofs().Get(i), writers, at)
	}
}

type fieldsByNumber map[protoreflect.FieldNumber]protoreflect.FieldDescriptor

// byNumber returns the fields of a message. The compiler's own lookup reads the whole list.
func (c *protobufComparison) byNumber(m protoreflect.MessageDescriptor) fieldsByNumber {
	fields := fieldsByNumber{}
	for i := range m.Fields().Len() {
		fields[m.Fields().Get(i).Number()] = m.Fields().Get(i)
	}
	c.steps += len(fields)
	return fields
}

func isRequired(f protoreflect.FieldDescriptor) bool { return f.Cardinality() == protoreflect.Required }

// oneofOf returns the oneof of a field, but not the one that the compiler adds for "optional".
func oneofOf(f protoreflect.FieldDescriptor) protoreflect.OneofDescriptor {
	if o := f.ContainingOneof(); o != nil && !o.IsSynthetic() {
		return o
	}
	return nil
}

// oneofSuccessors returns the reader's names for the writer's oneofs. A oneof is the same if it has the same name, or
// one of the fields.
func oneofSuccessors(r, w protoreflect.MessageDescriptor, readers fieldsByNumber) map[protoreflect.Name]protoreflect.Name {
	successors := map[protoreflect.Name]protoreflect.Name{}
	for i := range w.Fields().Len() {
		written := w.Fields().Get(i)
		if read := readers[written.Number()]; read != nil && oneofOf(read) != nil && oneofOf(written) != nil {
			successors[oneofOf(written).Name()] = oneofOf(read).Name()
		}
	}
	for i := range r.Oneofs().Len() {
		successors[r.Oneofs().Get(i).Name()] = r.Oneofs().Get(i).Name()
	}
	return successors
}

// oneof reports the fields of a reader's oneof that the writer can set together. The reader would keep only one.
func (c *protobufComparison) oneof(o protoreflect.OneofDescriptor, writers fieldsByNumber, at *fieldPath) {
	var first protoreflect.FieldDescriptor // preferably one that the writer has in a oneof, too
	for i := range o.Fields().Len() {
		if w := writers[o.Fields().Get(i).Number()]; w != nil && (first == nil || oneofOf(first) == nil && oneofOf(w) != nil) {
			first = w
		}
	}
	for i := range o.Fields().Len() {
		f := o.Fields().Get(i)
		if w := writers[f.Number()]; w != nil && w != first && (oneofOf(w) == nil || oneofOf(w) != oneofOf(first)) {
			c.report(at.field(string(f.Name())),
				"the writer can set both this field and %s, but the reader's oneof %s keeps only one", first.Name(), o.Name())
		}
	}
}

func (c *protobufComparison) field(r, w protoreflect.FieldDescriptor, at *fieldPath) {
	isRepeated := func(f protoreflect.FieldDescriptor) bool { return f.Cardinality() == protoreflect.Repeated }
	switch {
	case isRepeated(r) && !isRepeated(w) && isNumber(r):
		c.report(at, "field %d is a single number in the writer, and repeated in the reader", r.Number())
	case !isRepeated(r) && isRepeated(w) && isNumber(w):
		c.report(at, "field %d is repeated in the writer, and a single number in the reader", r.Number())
	case isRequired(r) && !isRequired(w):
		c.report(at, "field %d is required in the reader, but not in the writer", r.Number())
	}
	rm, wm := r.Message(), w.Message()
	switch {
	case wireGroup(r.Kind()) != wireGroup(w.Kind()), rm != nil && !r.IsMap() && !w.IsMap() && !isSameMessage(rm, wm):
		c.report(at, "field %d has %s in the writer, which the reader's %s cannot read",
			r.Number(), describeField(w), describeField(r))
	case rm == nil:
	case r.IsMap() || w.IsMap() || !isIn(rm, c.reader) || !isIn(wm, c.writer): // messages does not reach these
		c.message(rm, wm, at)
	}
}

func isIn(m protoreflect.MessageDescriptor, file protoreflect.FileDescriptor) bool {
	return m.ParentFile().Path() == file.Path()
}

// isSameMessage compares names without their packages. An imported message may move to another package, such as from
// shop.v1 to shop.v2, and its fields are compared. A change of the schema's own package is reported once.
func isSameMessage(r, w protoreflect.MessageDescriptor) bool {
	local := func(m protoreflect.MessageDescriptor) string {
		return strings.TrimPrefix(string(m.FullName()), string(m.ParentFile().Package())+".")
	}
	return r.FullName() == w.FullName() || local(r) == local(w)
}

// isNumber reports whether a list of the field's type can be packed.
func isNumber(f protoreflect.FieldDescriptor) bool {
	return f.Message() == nil && wireGroup(f.Kind()) != protoreflect.BytesKind
}

// wireGroup returns the same kind for all that can read each other, by "Updating A Message Type" in Protobuf's guide.
func wireGroup(k protoreflect.Kind) protoreflect.Kind {
	switch k {
	case protoreflect.Int32Kind, protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.BoolKind, protoreflect.EnumKind:
		return protoreflect.Int64Kind
	case protoreflect.Sint32Kind:
		return protoreflect.Sint64Kind
	case protoreflect.Sfixed32Kind:
		return protoreflect.Fixed32Kind
	case protoreflect.Sfixed64Kind:
		return protoreflect.Fixed64Kind
	case protoreflect.StringKind:
		return protoreflect.BytesKind
	}
	return k
}

// describeField names the type of a field in a message.
func describeField(f protoreflect.FieldDescriptor) string {
	if f.IsMap() {
		return fmt.Sprintf("map<%s, %s>", describeField(f.MapKey()), describeField(f.MapValue()))
	}
	if named := cmp.Or[protoreflect.Descriptor](f.Message(), f.Enum()); named != nil {
		return fmt.Sprintf("%s %s", f.Kind(), clipped(string(named.FullName())))
	}
	return f.Kind().String()
}
