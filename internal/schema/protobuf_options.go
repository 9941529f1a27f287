package schema

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// keptOptions are the options that decoding or a valid file may depend on.
var keptOptions = []string{"allow_alias", "default", "features", "json_name", "map_entry", "message_set_wire_format"}

const writtenOptionsField = "uninterpreted_option"

// walk calls visit for a part of a descriptor and for all parts in it, apart from options.
func walk(part proto.Message, visit func(protoreflect.Message)) {
	visit(part.ProtoReflect())
	part.ProtoReflect().Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		if field.Message() != nil && field.IsList() {
			for i := range v.List().Len() {
				walk(v.List().Get(i).Message().Interface(), visit)
			}
		}
		return true
	})
}

// walkOptions calls visit for the options of each part of a file that has some.
func walkOptions(file *descriptorpb.FileDescriptorProto, visit func(options protoreflect.Message)) {
	walk(file, func(part protoreflect.Message) {
		if field := part.Descriptor().Fields().ByName("options"); field != nil && part.Has(field) {
			visit(part.Get(field).Message())
		}
	})
}

// isKept reports whether an option in a text is among keptOptions.
func isKept(o *descriptorpb.UninterpretedOption) bool {
	isExtension := slices.ContainsFunc(o.Name, (*descriptorpb.UninterpretedOption_NamePart).GetIsExtension)
	return !isExtension && slices.Contains(keptOptions, o.Name[0].GetNamePart())
}

// dropWrittenOptions removes all but keptOptions from a parsed file.
func dropWrittenOptions(file *descriptorpb.FileDescriptorProto) {
	walkOptions(file, func(options protoreflect.Message) {
		list, kept := options.Mutable(options.Descriptor().Fields().ByName(writtenOptionsField)).List(), 0
		for i := range list.Len() {
			if isKept(list.Get(i).Message().Interface().(*descriptorpb.UninterpretedOption)) {
				list.Set(kept, list.Get(i))
				kept++
			}
		}
		list.Truncate(kept)
	})
}

// descriptor returns the file as a message, with the options as they were written if it was compiled without them.
func (f protobufFile) descriptor() *descriptorpb.FileDescriptorProto {
	d := protodesc.ToFileDescriptorProto(f.File)
	if f.written != nil {
		restoreOptions(f.written.ProtoReflect(), d.ProtoReflect())
	}
	return d
}

// restoreOptions copies what dropWrittenOptions has removed from a part of a parsed file to the compiled part.
func restoreOptions(written, compiled protoreflect.Message) {
	written.Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case field.Name() == writtenOptionsField:
			for i := range v.List().Len() {
				if o := v.List().Get(i); !isKept(o.Message().Interface().(*descriptorpb.UninterpretedOption)) {
					compiled.Mutable(field).List().Append(o)
				}
			}
		case field.Message() == nil:
		case field.IsList():
			for i := range v.List().Len() {
				restoreOptions(v.List().Get(i).Message(), compiled.Get(field).List().Get(i).Message())
			}
		default:
			restoreOptions(v.Message(), compiled.Mutable(field).Message())
		}
		return true
	})
}

// Other registries turn a descriptor into a text, and lose a part of it. Confluent's drops the custom options that are
// not its own. Karapace drops all custom options, extensions, services and defaults, and may drop map_entry.
// Both drop some standard options, depending on their release. The outline of a file has none of these, so that it is
// the same for the descriptor and for that text.

func isConfluents(option protoreflect.FieldDescriptor) bool {
	return option.IsExtension() && strings.HasPrefix(string(option.FullName()), "confluent.")
}

// mayBeConverted reports whether another registry may have made a text from a descriptor. They put empty lines between
// the parts, and klamm prints none.
func mayBeConverted(text string, file protobufFile) bool {
	if !strings.Contains(text, "\n\n") || file.written != nil {
		return false
	}
	hasOthers := false
	walkOptions(file.descriptor(), func(options protoreflect.Message) {
		for option := range options.Range {
			hasOthers = hasOthers || option.IsExtension() && !isConfluents(option)
		}
	})
	return !hasOthers
}

// reduceToOutline removes what Confluent's registry may drop, and for bareOutline also what Karapace drops.
func reduceToOutline(file *descriptorpb.FileDescriptorProto, form protobufForm) {
	restoreMaps(file.MessageType, isAny)
	walkOptions(file, func(options protoreflect.Message) {
		for option := range options.Range {
			if !slices.Contains(keptOptions, string(option.Name())) && (form == bareOutline || !isConfluents(option)) {
				options.Clear(option)
			}
		}
	})
	walk(file, func(part protoreflect.Message) {
		dropped := []protoreflect.Name{"json_name"}
		if form == bareOutline {
			dropped = append(dropped, "extension", "extension_range", "service", "default_value")
		}
		for _, name := range dropped {
			if field := part.Descriptor().Fields().ByName(name); field != nil {
				part.Clear(field)
			}
		}
	})
}
