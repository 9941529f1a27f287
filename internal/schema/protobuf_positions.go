package schema

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// A record names its message by position: the index among the messages of the file, and then among the nested ones. A
// wrong count makes a consumer read another type, without an error.
//
// For each map field, protoc adds a nested message for its entries, and clients disagree on whether that counts:
//
//   - Python and .NET send a descriptor, and count the entries in it. Java sends them as messages with the option
//     map_entry, and counts them, too.
//   - Java with normalize.schemas does not count them, nor does JavaScript. They send the same; see Input.SkipsEntries.
//   - As readers, Java counts the messages in the served text, Go those in the descriptor that it compiles from that
//     text, Python those in the served descriptor, and JavaScript the same without entries.
//
// So klamm prints a text in which all readers find the writer's positions. The nested messages come before the maps,
// which puts the entries last. Where the writer has counted an entry, an empty message stands in: a placeholder.
// Confluent's registry keeps the entry there, but Go's parser refuses a text with the option map_entry.
//
// In a compiled file, a message's index is its position.

// placeholderSuffix follows the name of an entry in that of its placeholder.
const placeholderSuffix = "Placeholder"

// IsRecordType reports whether a record can have the type of a message. The others only take up a position.
func IsRecordType(m protoreflect.MessageDescriptor) bool {
	parent, isNested := m.Parent().(protoreflect.MessageDescriptor)
	if name, ok := strings.CutSuffix(string(m.Name()), placeholderSuffix); ok && isNested && m.Fields().Len() == 0 {
		entry := parent.Messages().ByName(protoreflect.Name(name))
		return entry == nil || !entry.IsMapEntry()
	}
	return !m.IsMapEntry()
}

func isEntry(m *descriptorpb.DescriptorProto) bool { return m.GetOptions().GetMapEntry() }

// putEntriesLast moves the entries among the nested messages of m behind the others. It reports whether one has moved.
func putEntriesLast(m *descriptorpb.DescriptorProto) (moved bool) {
	var others, entries []*descriptorpb.DescriptorProto
	for _, nested := range m.NestedType {
		if isEntry(nested) {
			entries = append(entries, nested)
		} else {
			others, moved = append(others, nested), entries != nil
		}
	}
	m.NestedType = append(others, entries...)
	return moved
}

// skipEntries gives some messages the positions that they have for a client that counts no entries.
func skipEntries(messages []*descriptorpb.DescriptorProto) {
	for _, m := range messages {
		placeholders := map[string]bool{}
		for _, nested := range m.NestedType {
			placeholders[nested.GetName()+placeholderSuffix] = isEntry(nested)
		}
		m.NestedType = slices.DeleteFunc(m.NestedType, func(nested *descriptorpb.DescriptorProto) bool {
			return placeholders[nested.GetName()] && len(nested.Field) == 0
		})
		putEntriesLast(m)
		skipEntries(m.NestedType)
	}
}

// addPlaceholders puts the entries of m last, and leaves a placeholder for each that came before another message.
func addPlaceholders(m *descriptorpb.DescriptorProto) {
	var moved []*descriptorpb.DescriptorProto
	isFollowed := false
	for i, nested := range slices.Backward(m.NestedType) {
		if !isEntry(nested) {
			isFollowed = true
		} else if isFollowed {
			moved = append(moved, nested)
			m.NestedType[i] = &descriptorpb.DescriptorProto{Name: new(nested.GetName() + placeholderSuffix)}
		}
	}
	m.NestedType = append(m.NestedType, moved...)
}

// positionsOf returns a digest of the messages that a record can have, with their positions.
func positionsOf(file protobufFile) digest {
	var b strings.Builder
	var add func(messages []*descriptorpb.DescriptorProto, compiled protoreflect.MessageDescriptors)
	add = func(messages []*descriptorpb.DescriptorProto, compiled protoreflect.MessageDescriptors) {
		for i, m := range messages {
			if !isEntry(m) && IsRecordType(compiled.Get(i)) {
				fmt.Fprint(&b, i, m.GetName(), "{")
				add(m.NestedType, compiled.Get(i).Messages())
				b.WriteString("}")
			}
		}
	}
	d := protodesc.ToFileDescriptorProto(file.File)
	restoreMaps(d.MessageType, isAny) // Karapace stores entries as plain messages
	add(d.MessageType, file.Messages())
	return digestOf(b.String())
}

// The numbers of fields in descriptor.proto, of which the paths of source locations consist.
const fileMessages, messageFields, messageMessages = 4, 2, 3

// keepPositions makes the printer keep the positions of the messages in m, which is at path. It follows source
// locations, and otherwise prints all fields first, with their groups and maps.
func keepPositions(m *descriptorpb.DescriptorProto, mapsFirst bool, path []int32, info *descriptorpb.SourceCodeInfo) {
	addPlaceholders(m)
	positions := map[string]int{}
	for i, nested := range m.NestedType {
		positions[nested.GetName()] = i
		keepPositions(nested, mapsFirst, append(slices.Clip(path), messageMessages, int32(i)), info)
	}
	locate := func(list int32, i, line int) {
		info.Location = append(info.Location, &descriptorpb.SourceCodeInfo_Location{
			Path: append(slices.Clip(path), list, int32(i)), Span: []int32{int32(line), 1, 2},
		})
	}
	switch {
	case slices.ContainsFunc(m.Field, isGroup):
		lineOf := func(group *descriptorpb.FieldDescriptorProto) int {
			return positions[shortName(group.GetTypeName())] + 1
		}
		oneofs := map[int32]int{} // a oneof is printed whole, so it goes to the place of its first group
		for _, f := range slices.Backward(m.Field) {
			if isGroup(f) && f.OneofIndex != nil {
				oneofs[f.GetOneofIndex()] = lineOf(f)
			}
		}
		line := 0
		for i, f := range m.Field {
			if f.OneofIndex != nil {
				line = max(line, oneofs[f.GetOneofIndex()])
			}
			if isGroup(f) {
				line = max(line, lineOf(f))
			}
			locate(messageFields, i, line)
		}
	case mapsFirst || !slices.ContainsFunc(m.NestedType, isEntry):
		return
	}
	for i := range m.NestedType {
		locate(messageMessages, i, i+1)
	}
}

func isGroup(f *descriptorpb.FieldDescriptorProto) bool {
	return f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP
}
