package schema

import (
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// The parser refuses the option map_entry, with which Java's client writes maps, and hyphens in names, which Kafka
// Connect takes from the name of a database. So they get other spellings.
const (
	mapEntryMark = "MAP_ENTRY" // as long as the name, so that errors have the right columns
	hyphenMark   = "__0x2D__"
)

func withHyphens(s string) string { return strings.ReplaceAll(s, hyphenMark, "-") }

// readText parses the text of a file. Without keepsOptions, it drops the options that decoding does not depend on.
func (c *protobufCompiler) readText(name, text string, keepsOptions bool) (found protocompile.SearchResult,
	file *descriptorpb.FileDescriptorProto, _ error) {
	hasEntries := false
	text = replaceTokens(text, func(previous, token string) string {
		switch {
		case token == "map_entry" && previous == "option":
			hasEntries = true
			return mapEntryMark
		case isNameToken(token) && strings.Contains(token, "-"):
			if !c.flaws.isFull() {
				c.flaws = append(c.flaws, flaw{fmt.Errorf("the name %s has a hyphen; use _, or in Kafka Connect set "+
					"scrub.invalid.names=true for the converter", quoted(token)), "a hyphen"})
			}
			return strings.ReplaceAll(token, "-", hyphenMark)
		}
		return token
	})
	firstError := reporter.NewHandler(nil)
	tree, err := parser.Parse(name, strings.NewReader(text), firstError)
	if err != nil {
		return found, nil, err
	}
	parsed, err := parser.ResultFromAST(tree, true, firstError)
	if err != nil {
		return found, nil, err
	}
	file = parsed.FileDescriptorProto()
	mapsFirst := putWrittenFirst(file.MessageType)
	restoreMaps(file.MessageType, takeMark)
	if name == c.own {
		if c.mapsFirst = mapsFirst; !keepsOptions {
			c.written = proto.CloneOf(file)
		}
	}
	if !keepsOptions {
		dropWrittenOptions(file)
	}
	if hasEntries { // with the syntax tree, which has the positions for errors, the compiler refuses such maps
		return protocompile.SearchResult{Proto: file}, file, nil
	}
	return protocompile.SearchResult{ParseResult: parsed}, file, nil
}

// putWrittenFirst moves the messages that the parser has added for maps behind the others, because a position in a text
// only counts the messages that are written there. It reports whether one has moved.
func putWrittenFirst(messages []*descriptorpb.DescriptorProto) (moved bool) {
	for _, m := range messages {
		here, inside := putEntriesLast(m), putWrittenFirst(m.NestedType)
		moved = moved || here || inside
	}
	return moved
}

// takeMark removes mapEntryMark from the options of a message, and reports whether it was there.
func takeMark(m *descriptorpb.DescriptorProto) bool {
	isMark := func(o *descriptorpb.UninterpretedOption) bool {
		return o.Name[0].GetNamePart() == mapEntryMark && o.GetIdentifierValue() == "true"
	}
	if !slices.ContainsFunc(m.GetOptions().GetUninterpretedOption(), isMark) {
		return false
	}
	m.Options.UninterpretedOption = slices.DeleteFunc(m.Options.UninterpretedOption, isMark)
	return true
}

// restoreMaps makes maps of the fields whose type is marked, and has the name and the fields that a compiler would give
// an entry. Other such fields stay lists of keys and values.
func restoreMaps(messages []*descriptorpb.DescriptorProto, isMarked func(*descriptorpb.DescriptorProto) bool) {
	for _, m := range messages {
		marked := map[string]*descriptorpb.DescriptorProto{}
		for _, nested := range m.NestedType {
			if f := nested.Field; isMarked(nested) && len(f) == 2 && f[0].GetName() == "key" && f[0].GetNumber() == 1 &&
				f[1].GetName() == "value" && f[1].GetNumber() == 2 && isMapKey(f[0]) && !isRepeated(f[1]) {
				marked[nested.GetName()] = nested
			}
		}
		for _, f := range m.Field {
			name, camel := shortName(f.GetTypeName()), jsonName(f.GetName())
			entry := marked[name]
			if entry != nil && isRepeated(f) && camel != "" && name == strings.ToUpper(camel[:1])+camel[1:]+"Entry" {
				if entry.Options == nil {
					entry.Options = new(descriptorpb.MessageOptions)
				}
				entry.Options.MapEntry = new(true)
			}
		}
		restoreMaps(m.NestedType, isMarked)
	}
}

func isAny(*descriptorpb.DescriptorProto) bool { return true }

func isRepeated(f *descriptorpb.FieldDescriptorProto) bool {
	return f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED
}

func isMapKey(f *descriptorpb.FieldDescriptorProto) bool {
	others := []protoreflect.Kind{protoreflect.DoubleKind, protoreflect.FloatKind, protoreflect.BytesKind,
		protoreflect.GroupKind, protoreflect.MessageKind, protoreflect.EnumKind}
	return f.Type != nil && !isRepeated(f) && !slices.Contains(others, protoreflect.Kind(f.GetType()))
}
