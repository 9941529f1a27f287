package schema

import (
	"cmp"
	"slices"

	"github.com/bufbuild/protocompile/linker"
	"github.com/jhump/protoreflect/v2/protoprint"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// printProtobuf prints a file from its descriptor, so that a text and a descriptor give the same result. That has no
// comments. With sorted, it also sorts all that has no meaningful order. Messages keep theirs: records name positions.
func printProtobuf(file linker.File, sorted bool) (text string, err error) {
	defer catchPanic(&err)
	d := protodesc.ToFileDescriptorProto(file)
	if sorted {
		sortFile(d)
	}
	d.SourceCodeInfo = new(descriptorpb.SourceCodeInfo)
	for i, m := range d.MessageType {
		keepPositions(m, []int32{fileMessages, int32(i)}, d.SourceCodeInfo)
	}
	rebuilt, err := protodesc.NewFile(d, linker.ResolverFromFile(file))
	if err != nil {
		return "", err
	}
	// The printer's relative names can mean another type than the descriptor does.
	printer := protoprint.Printer{Compact: true, ForceFullyQualifiedNames: true}
	return printer.PrintProtoToString(rebuilt)
}

// The numbers of fields in descriptor.proto, of which the paths of source locations consist.
const fileMessages, messageFields, messageMessages = 4, 2, 3

// keepPositions makes the printer keep the order of the messages in m, which is at path. It would print the groups
// first and leave out the entries of maps.
func keepPositions(m *descriptorpb.DescriptorProto, path []int32, info *descriptorpb.SourceCodeInfo) {
	isWritten, positions := false, map[string]int{}
	for i, nested := range slices.Backward(m.NestedType) {
		positions[nested.GetName()] = i
		if !nested.GetOptions().GetMapEntry() {
			isWritten = true
		} else if isWritten { // so the text had this entry as a message, see putWrittenFirst
			nested.Options.MapEntry = nil
			name := []*descriptorpb.UninterpretedOption_NamePart{{NamePart: new("map_entry"), IsExtension: new(false)}}
			nested.Options.UninterpretedOption = []*descriptorpb.UninterpretedOption{{Name: name, IdentifierValue: new("true")}}
		}
		keepPositions(nested, append(slices.Clip(path), messageMessages, int32(i)), info)
	}
	if !slices.ContainsFunc(m.Field, isGroup) {
		return
	}
	locate := func(list int32, i, line int) {
		info.Location = append(info.Location, &descriptorpb.SourceCodeInfo_Location{
			Path: append(slices.Clip(path), list, int32(i)), Span: []int32{int32(line), 1, 2},
		})
	}
	line := 0
	for i, f := range m.Field {
		if isGroup(f) {
			line = max(line, positions[shortName(f.GetTypeName())]+1)
		}
		locate(messageFields, i, line)
	}
	for i := range m.NestedType {
		locate(messageMessages, i, i+1)
	}
}

func isGroup(f *descriptorpb.FieldDescriptorProto) bool {
	return f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP
}

func sortFile(d *descriptorpb.FileDescriptorProto) {
	imports := slices.Sorted(slices.Values(d.Dependency))
	for _, indexes := range [][]int32{d.PublicDependency, d.WeakDependency} {
		for i, old := range indexes {
			indexes[i] = int32(slices.Index(imports, d.Dependency[old]))
		}
	}
	d.Dependency = imports
	sortByName(d.Service)
	for _, service := range d.Service {
		sortByName(service.Method)
	}
	sortScope(d.MessageType, d.EnumType, d.Extension)
}

// sortScope sorts the contents of a file or a message.
func sortScope(messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto,
	extensions []*descriptorpb.FieldDescriptorProto) {
	if !slices.ContainsFunc(extensions, isGroup) {
		sortByName(extensions)
	}
	sortByName(enums)
	for _, e := range enums {
		// The first value is the default, and the first of several names for a number is the one that JSON shows.
		slices.SortStableFunc(e.Value[min(1, len(e.Value)):], func(a, b *descriptorpb.EnumValueDescriptorProto) int {
			return cmp.Compare(a.GetNumber(), b.GetNumber())
		})
		sortByStart(e.ReservedRange)
		slices.Sort(e.ReservedName)
	}
	for _, m := range messages {
		if !slices.ContainsFunc(m.Field, isGroup) { // a group is a message, too
			sortFields(m.Field)
		}
		sortByStart(m.ReservedRange)
		sortByStart(m.ExtensionRange)
		slices.Sort(m.ReservedName)
		sortScope(m.NestedType, m.EnumType, m.Extension)
	}
}

// sortFields sorts by number. The fields of a oneof stay together, at the place of the lowest.
func sortFields(fields []*descriptorpb.FieldDescriptorProto) {
	lowest := map[int32]int32{}
	for _, f := range fields {
		if f.OneofIndex != nil {
			lowest[f.GetOneofIndex()] = min(f.GetNumber(), cmp.Or(lowest[f.GetOneofIndex()], f.GetNumber()))
		}
	}
	place := func(f *descriptorpb.FieldDescriptorProto) int32 {
		if f.OneofIndex != nil {
			return lowest[f.GetOneofIndex()]
		}
		return f.GetNumber()
	}
	slices.SortFunc(fields, func(a, b *descriptorpb.FieldDescriptorProto) int {
		return cmp.Or(cmp.Compare(place(a), place(b)), cmp.Compare(a.GetNumber(), b.GetNumber()))
	})
}

func sortByName[T interface{ GetName() string }](list []T) {
	slices.SortFunc(list, func(a, b T) int { return cmp.Compare(a.GetName(), b.GetName()) })
}

func sortByStart[T interface{ GetStart() int32 }](list []T) {
	slices.SortFunc(list, func(a, b T) int { return cmp.Compare(a.GetStart(), b.GetStart()) })
}

func shortName(name string) string { return string(protoreflect.FullName(name).Name()) }
