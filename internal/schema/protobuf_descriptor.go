package schema

import (
	"encoding/base64"
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Serialized returns the FileDescriptorProto of a Protobuf schema in base64. It returns false for other types.
func Serialized(s Schema) (encoded string, ok bool) {
	p, ok := s.(*protobufSchema)
	if !ok {
		return "", false
	}
	file := protodesc.ToFileDescriptorProto(p.File)
	walk(file, func(part protoreflect.Message) {
		for field, v := range part.Range {
			if field.Kind() == protoreflect.StringKind && !field.IsList() {
				part.Set(field, protoreflect.ValueOfString(withHyphens(v.String())))
			}
		}
	})
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(file)
	return base64.StdEncoding.EncodeToString(data), err == nil
}

// isDescriptor reports whether a text is base64. Each statement of a source has a sign that base64 lacks.
func isDescriptor(text string) bool {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=\r\n"
	text = strings.TrimSpace(text)
	return text != "" && text[0] != '/' && strings.TrimLeft(text, letters) == ""
}

func decodeDescriptor(text string) ([]byte, error) {
	data, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(strings.TrimSpace(text), "="))
	if err != nil {
		return nil, errNoDescriptor(err)
	}
	return data, nil
}

func errNoDescriptor(cause error) error {
	return fmt.Errorf("the schema is neither the text of a .proto file nor a FileDescriptorProto in base64: %w", cause)
}

// readDescriptor reads a FileDescriptorProto in base64, as the serializers for Python, JavaScript and .NET send it.
func readDescriptor(name, text string) (*descriptorpb.FileDescriptorProto, error) {
	data, err := decodeDescriptor(text)
	if err != nil {
		return nil, err
	}
	file := new(descriptorpb.FileDescriptorProto)
	// Custom options stay bytes until the schema and its references give them a meaning. The default resolver has the
	// extensions of klamm's libraries, and etcd's have the numbers with which a company begins its own.
	if err := (proto.UnmarshalOptions{Resolver: new(protoregistry.Types)}).Unmarshal(data, file); err != nil {
		return nil, errNoDescriptor(err)
	}
	file.Name, file.SourceCodeInfo = &name, nil
	walk(file, func(part protoreflect.Message) {
		// Generated code leaves out the usual JSON name, and the compiler would take that for an empty one.
		if f, ok := part.Interface().(*descriptorpb.FieldDescriptorProto); ok && f.JsonName == nil {
			f.JsonName = new(jsonName(f.GetName()))
		}
	})
	return file, nil
}

// jsonName returns the name that a field has in JSON unless it chooses another: sent_at becomes sentAt.
func jsonName(field string) string {
	words := strings.Split(field, "_")
	for i, word := range words[1:] {
		if word != "" {
			words[1+i] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}

// checkDescriptorLimits is checkProtobufLimits for a descriptor. It reads the bytes, because decoding multiplies them.
func checkDescriptorLimits(text string, left *int) error {
	data, err := decodeDescriptor(text)
	if err != nil {
		return err
	}
	return checkPartLimits(data, (*descriptorpb.FileDescriptorProto)(nil).ProtoReflect().Descriptor(), 0, left)
}

// checkPartLimits checks one encoded message of a descriptor. part is nil inside a custom option.
func checkPartLimits(data []byte, part protoreflect.MessageDescriptor, depth int, left *int) error {
	if depth > maxBrackets+4 { // a field and its options are levels here, but not in a text
		return fmt.Errorf("the descriptor has more than %d levels; move inner messages to the top", maxBrackets)
	}
	for len(data) > 0 {
		number, wireType, length := protowire.ConsumeField(data)
		if length < 0 && part == nil {
			return nil // it is a string
		}
		if length < 0 {
			return errNoDescriptor(protowire.ParseError(length))
		}
		var content []byte
		switch _, _, tag := protowire.ConsumeTag(data); wireType {
		case protowire.BytesType:
			content, _ = protowire.ConsumeBytes(data[tag:])
		case protowire.StartGroupType:
			content, _ = protowire.ConsumeGroup(number, data[tag:])
		}
		data = data[length:]
		var field protoreflect.FieldDescriptor
		if part != nil {
			field = part.Fields().ByNumber(number)
		}
		var err error
		switch *left--; {
		case *left < 0:
			err = errTooManyTokens()
		case field == nil:
			err = checkPartLimits(content, nil, depth+1, left)
		case field.Name() == "source_code_info":
		case field.Message() != nil:
			err = checkPartLimits(content, field.Message(), depth+1, left)
		case field.Name() == "package" || field.Name() == "type_name" || field.Name() == "name" && depth > 0:
			err = checkProtobufName(string(content))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
