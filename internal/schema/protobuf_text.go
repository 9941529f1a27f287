package schema

import (
	"cmp"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/linker"
	"github.com/jhump/protoreflect/v2/protoprint"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// protobufForm is a way to print a file. Each form leaves out more than the one before.
type protobufForm uint8

const (
	asWritten   protobufForm = iota
	sorted                   // in all that has no meaningful order; messages keep theirs
	unplaced                 // without placeholders
	outline                  // without what Confluent's registry drops from a descriptor
	bareOutline              // without what Karapace drops
)

// print prints a file from its descriptor, so that a text and a descriptor give the same result. That has no comments.
func (f protobufFile) print(form protobufForm) (text string, err error) {
	defer catchPanic(&err)
	d := f.descriptor()
	if form >= outline {
		reduceToOutline(d, form)
	}
	if form >= unplaced {
		skipEntries(d.MessageType)
	}
	if form >= sorted {
		sortFile(d)
	}
	d.SourceCodeInfo = new(descriptorpb.SourceCodeInfo)
	for i, m := range d.MessageType {
		keepPositions(m, f.mapsFirst || form >= sorted, []int32{fileMessages, int32(i)}, d.SourceCodeInfo)
	}
	rebuilt, err := protodesc.NewFile(d, linker.ResolverFromFile(f.File))
	if err != nil {
		return "", err
	}
	// The printer's relative names can mean another type than the descriptor does.
	printer := protoprint.Printer{Compact: true, ForceFullyQualifiedNames: true}
	if text, err = printer.PrintProtoToString(rebuilt); err != nil {
		return "", err
	}
	return replaceTokens(text, func(previous, token string) string {
		if !isNameToken(token) {
			return withoutPlus(previous, token)
		}
		if previous == "[" { // an extension inside an option, where no parser takes the leading dot
			token = strings.TrimPrefix(token, ".")
		}
		return withHyphens(token)
	}), nil
}

// OtherText returns the Text that a schema would have if its maps and its nested messages had changed places. That is
// the same schema with the same positions. It returns "" if there is none.
func OtherText(s Schema) string {
	p, ok := s.(*protobufSchema)
	if !ok || !strings.Contains(p.Text(), "map<") {
		return ""
	}
	other := p.protobufFile
	other.mapsFirst = !other.mapsFirst
	text, _ := other.print(asWritten) // without it, the schema gets a further id
	return text
}

// ReadableProtobuf returns a stored text in a spelling that Java's parser, Square's Wire, can read. That takes no plus
// sign in an exponent, and other registries and klamm 0.6.0 have stored such numbers.
func ReadableProtobuf(text string) string {
	if !strings.Contains(text, "+") || !strings.Contains(text, "e+") { // the search for one byte is much faster
		return text
	}
	return replaceTokens(text, withoutPlus)
}

func withoutPlus(_, token string) string {
	if isNumberToken(token) {
		return strings.Replace(token, "+", "", 1)
	}
	return token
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
