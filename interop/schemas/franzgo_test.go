//go:build interop

package schemas

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// franzGo registers texts, also of Protobuf. Its package sr only frames records, so other libraries encode them.
var franzGo = client{name: "go", ask: func(t *testing.T, r request) response {
	registry, err := sr.NewClient(sr.URLs(r.Registry))
	must(t, err)
	if r.Data != nil {
		return response{Record: readInGo(t, registry, r)}
	}
	data, err := writeInGo(t, registry, r)
	if refusal, ok := errors.AsType[*sr.ResponseError](err); ok {
		return response{Status: refusal.StatusCode, Error: refusal.Message}
	}
	must(t, err)
	return response{Data: data}
}}

func writeInGo(t *testing.T, registry *sr.Client, r request) ([]byte, error) {
	var kind sr.SchemaType
	must(t, kind.UnmarshalText([]byte(r.Type)))
	customer, err := registry.CreateSchema(t.Context(), r.ReferenceName, sr.Schema{Type: kind, Schema: r.Reference})
	if err != nil {
		return nil, err
	}
	references := []sr.SchemaReference{{Name: r.ReferenceName, Subject: customer.Subject, Version: customer.Version}}
	order, err := registry.CreateSchema(t.Context(), r.Topic+"-value",
		sr.Schema{Type: kind, Schema: r.Schema, References: references})
	if err != nil {
		return nil, err
	}
	data, position := []byte(jsonText(r.Record)), []int(nil)
	switch kind {
	case sr.TypeAvro:
		s := compileAvro(t, r.Reference, r.Schema)
		var value any
		must(t, s.DecodeJSON(data, &value))
		data, err = s.Encode(value)
	case sr.TypeProtobuf:
		descriptor := linkProtobuf(t, descriptorsOf(t, r)).Messages().ByName("Order")
		message := dynamicpb.NewMessage(descriptor)
		must(t, protojson.Unmarshal(data, message))
		position = []int{descriptor.Index()}
		data, err = proto.Marshal(message)
	}
	must(t, err)
	header, err := new(sr.ConfluentHeader).AppendEncode(nil, order.ID, position)
	return append(header, data...), err
}

// readInGo decodes with the schemas that the registry returns.
func readInGo(t *testing.T, registry *sr.Client, r request) (record object) {
	var header sr.ConfluentHeader
	id, data, err := header.DecodeID(r.Data)
	must(t, err)
	ctx := sr.WithParams(t.Context(), sr.Format("serialized"))
	order, err := registry.SchemaByID(ctx, id)
	must(t, err)
	var names, texts []string // of the references, and then of the order
	for _, reference := range order.References {
		s, err := registry.SchemaByVersion(ctx, reference.Subject, reference.Version)
		must(t, err)
		names, texts = append(names, reference.Name), append(texts, s.Schema.Schema)
	}
	names, texts = append(names, "order.proto"), append(texts, order.Schema)

	switch order.Type {
	case sr.TypeAvro:
		var value any
		_, err = compileAvro(t, texts...).Decode(data, &value)
		data = []byte(jsonText(value))
	case sr.TypeProtobuf:
		files := slices.DeleteFunc(descriptorsOf(t, r), func(f *descriptorpb.FileDescriptorProto) bool {
			return f.GetPackage() == "shop" || slices.Contains(names, f.GetName())
		})
		for i, text := range texts {
			encoded, err := base64.StdEncoding.DecodeString(text)
			must(t, err)
			file := new(descriptorpb.FileDescriptorProto)
			must(t, proto.Unmarshal(encoded, file))
			file.Name, files = &names[i], append(files, file)
		}
		var position []int
		position, data, err = header.DecodeIndex(data, 1)
		must(t, err)
		message := dynamicpb.NewMessage(linkProtobuf(t, files).Messages().Get(position[0]))
		must(t, proto.Unmarshal(data, message))
		data, err = protojson.Marshal(message)
	}
	must(t, err)
	must(t, json.Unmarshal(data, &record))
	return record
}

// compileAvro compiles the last text. The others are its references.
func compileAvro(t *testing.T, texts ...string) (s *avro.Schema) {
	var cache avro.SchemaCache
	for _, text := range texts {
		var err error
		s, err = cache.Parse(text)
		must(t, err)
	}
	return s
}

func descriptorsOf(t *testing.T, r request) []*descriptorpb.FileDescriptorProto {
	data, err := os.ReadFile(r.Descriptors)
	must(t, err)
	var set descriptorpb.FileDescriptorSet
	must(t, proto.Unmarshal(data, &set))
	return set.File
}

// linkProtobuf returns the last file. The others are its imports.
func linkProtobuf(t *testing.T, files []*descriptorpb.FileDescriptorProto) protoreflect.FileDescriptor {
	linked, err := protodesc.NewFiles(&descriptorpb.FileDescriptorSet{File: files})
	must(t, err)
	file, err := linked.FindFileByPath(files[len(files)-1].GetName())
	must(t, err)
	return file
}
