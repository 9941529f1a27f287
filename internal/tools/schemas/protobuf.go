package schemas

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/reflect/protoreflect"

	parser "klamm/internal/schema"
)

const maxNesting = 100 // of messages in a record

const protobufFormat = "Protobuf"

// compileProtobuf compiles the last source. The others are its imports.
func compileProtobuf(_ context.Context, sources []source) (*schema, error) {
	parsed, err := parse(parser.Protobuf, sources)
	if err != nil {
		return nil, err
	}
	file, types, err := parser.CompiledProtobuf(parsed)
	if err != nil {
		return nil, err
	}
	messages := file.Messages()
	toJSON := func(data []byte, limit int) ([]byte, error) {
		message, data, err := messageOf(messages, data)
		if err != nil {
			return nil, err
		}
		w := protobufWriter{jsonWriter: newJSONWriter(limit), types: types}
		w.decode(message, data)
		return w.result()
	}
	return &schema{format: protobufFormat, growth: valueCost + parser.MaxProtobufName, toJSON: toJSON}, nil
}

// messageOf returns the type and the rest of a record, which begins with the position of its message in the schema.
func messageOf(messages protoreflect.MessageDescriptors, data []byte) (protoreflect.MessageDescriptor, []byte, error) {
	position, data, err := new(sr.ConfluentHeader).DecodeIndex(data, maxNesting)
	if err != nil {
		return nil, nil, err
	}
	var message protoreflect.MessageDescriptor
	for _, i := range position {
		if i < 0 || i >= messages.Len() || !parser.IsRecordType(messages.Get(i)) {
			return nil, nil, fmt.Errorf("it has no message at position %v", position)
		}
		message, messages = messages.Get(i), messages.Get(i).Messages()
	}
	return message, data, nil
}
