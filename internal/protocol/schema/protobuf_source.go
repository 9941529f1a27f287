package schema

import (
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

const mapEntryMark = "MAP_ENTRY" // as long as the name, so that errors have the right columns

// keptOptions are the options that decoding or a valid file may depend on.
var keptOptions = []string{"allow_alias", "default", "features", "json_name"}

// readProtobuf parses the text of a file. Without keepsOptions, it drops all options but keptOptions.
func readProtobuf(name, text string, keepsOptions bool) (found protocompile.SearchResult, err error) {
	original := text
	if strings.Contains(text, "map_entry") {
		text = protobufToken().ReplaceAllStringFunc(text, markMapEntry())
	}
	firstError := reporter.NewHandler(nil)
	tree, err := parser.Parse(name, strings.NewReader(text), firstError)
	if err != nil {
		return found, err
	}
	parsed, err := parser.ResultFromAST(tree, true, firstError)
	if err != nil {
		return found, err
	}
	file := parsed.FileDescriptorProto()
	putWrittenFirst(file.MessageType)
	restoreMaps(file.MessageType)
	if !keepsOptions {
		dropOptions(file.ProtoReflect())
	}
	if text != original { // with the syntax tree, which has the positions for errors, the compiler refuses such maps
		return protocompile.SearchResult{Proto: file}, nil
	}
	return protocompile.SearchResult{ParseResult: parsed}, nil
}

// markMapEntry returns a function that replaces the tokens of a text. Confluent's registry stored maps as messages with
// the option map_entry until 2024. The parser refuses it, so it gets another name meanwhile.
func markMapEntry() func(token string) string {
	var previous string
	return func(token string) string {
		if token == "map_entry" && previous == "option" {
			token = mapEntryMark
		}
		previous = token
		return token
	}
}

// putWrittenFirst moves the messages that the parser has added for maps behind the others. The position in a record
// only counts the messages in the text (Confluent: ProtobufSchema.toMessageName).
func putWrittenFirst(messages []*descriptorpb.DescriptorProto) {
	for _, m := range messages {
		var written, added []*descriptorpb.DescriptorProto
		for _, nested := range m.NestedType {
			if nested.GetOptions().GetMapEntry() {
				added = append(added, nested)
			} else {
				written = append(written, nested)
			}
		}
		putWrittenFirst(written)
		m.NestedType = append(written, added...)
	}
}

// restoreMaps makes maps of the fields whose type has mapEntryMark and the name that a compiler would give it. Other
// such fields stay lists of keys and values.
func restoreMaps(messages []*descriptorpb.DescriptorProto) {
	isMark := func(o *descriptorpb.UninterpretedOption) bool {
		return o.Name[0].GetNamePart() == mapEntryMark && o.GetIdentifierValue() == "true"
	}
	for _, m := range messages {
		marked := map[string]*descriptorpb.DescriptorProto{}
		for _, nested := range m.NestedType {
			if !slices.ContainsFunc(nested.GetOptions().GetUninterpretedOption(), isMark) {
				continue
			}
			nested.Options.UninterpretedOption = slices.DeleteFunc(nested.Options.UninterpretedOption, isMark)
			f := nested.Field
			if len(f) == 2 && f[0].GetNumber() == 1 && f[1].GetNumber() == 2 && isMapKey(f[0]) && !isRepeated(f[1]) {
				marked[nested.GetName()] = nested
			}
		}
		for _, f := range m.Field {
			name, camel := shortName(f.GetTypeName()), f.GetJsonName()
			entry := marked[name]
			if entry != nil && isRepeated(f) && camel != "" && name == strings.ToUpper(camel[:1])+camel[1:]+"Entry" {
				entry.Options.MapEntry = proto.Bool(true)
			}
		}
		restoreMaps(m.NestedType)
	}
}

func isRepeated(f *descriptorpb.FieldDescriptorProto) bool {
	return f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED
}

func isMapKey(f *descriptorpb.FieldDescriptorProto) bool {
	others := []protoreflect.Kind{protoreflect.DoubleKind, protoreflect.FloatKind, protoreflect.BytesKind, protoreflect.GroupKind}
	return f.Type != nil && !isRepeated(f) && !slices.Contains(others, protoreflect.Kind(f.GetType()))
}

// dropOptions removes all but keptOptions from a part of a parsed file.
func dropOptions(part protoreflect.Message) {
	part.Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case field.Name() == "uninterpreted_option":
			options, kept := v.List(), 0
			for i := range options.Len() {
				name := options.Get(i).Message().Interface().(*descriptorpb.UninterpretedOption).Name
				isExtension := slices.ContainsFunc(name, (*descriptorpb.UninterpretedOption_NamePart).GetIsExtension)
				if !isExtension && slices.Contains(keptOptions, name[0].GetNamePart()) {
					options.Set(kept, options.Get(i))
					kept++
				}
			}
			options.Truncate(kept)
		case field.Message() == nil:
		case field.IsList():
			for i := range v.List().Len() {
				dropOptions(v.List().Get(i).Message())
			}
		default:
			dropOptions(v.Message())
		}
		return true
	})
}
