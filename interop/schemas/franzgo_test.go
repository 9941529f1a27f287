//go:build interop

package schemas

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"klamm/internal/testkit/testcluster"
)

// franzGo has no generated code. It registers the texts of the files, also of Protobuf, and decodes with the schemas
// that the registry returns. Its package sr only frames records, so other libraries encode them.
var franzGo = client{name: "franz-go", entries: notCounted, ask: func(t *testing.T, r request) response {
	act := writeInGo
	if r.Action == "read" {
		act = readInGo
	}
	answer, err := act(t, registryOf(t, r), r)
	if refusal, ok := errors.AsType[*sr.ResponseError](err); ok {
		return response{Code: refusal.ErrorCode, Error: refusal.Message}
	} else if err != nil {
		return response{Error: err.Error()}
	}
	return answer
}}

func registryOf(t *testing.T, r request) *sr.Client {
	transport := new(http.Transport)
	t.Cleanup(transport.CloseIdleConnections)
	options := []sr.ClientOpt{sr.URLs(r.Registry), sr.HTTPClient(&http.Client{Transport: transport})}
	if r.User != "" {
		certificate, err := os.ReadFile(r.Authority)
		must(t, err)
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(certificate)
		options = append(options, sr.BasicAuth(r.User, r.Password))
	}
	registry, err := sr.NewClient(options...)
	must(t, err)
	return registry
}

// registerInGo registers or looks up the text of a request with its references, and returns its id.
func registerInGo(t *testing.T, registry *sr.Client, r request) (int, error) {
	ctx := t.Context()
	if r.Normalize {
		ctx = sr.WithParams(ctx, sr.Normalize)
	}
	var register func(subject, file, text string, references []reference) (sr.SubjectSchema, error)
	register = func(subject, file, text string, references []reference) (sr.SubjectSchema, error) {
		if r.Type == "PROTOBUF" {
			text, references = read(t, "protobuf/"+file), importsOf(compileProtobuf(t, file))
		}
		s := sr.Schema{Schema: text}
		must(t, s.Type.UnmarshalText([]byte(r.Type)))
		for _, reference := range references {
			version, err := register(reference.Name, reference.Name, reference.Schema, nil)
			if err != nil {
				return version, err
			}
			s.References = append(s.References,
				sr.SchemaReference{Name: reference.Name, Subject: version.Subject, Version: version.Version})
		}
		if r.LookUp {
			return registry.LookupSchema(ctx, subject, s)
		}
		return registry.CreateSchema(ctx, subject, s)
	}
	version, err := register(r.Subject, r.File, r.Schema, r.References)
	return version.ID, err
}

func writeInGo(t *testing.T, registry *sr.Client, r request) (response, error) {
	id, err := registerInGo(t, registry, r)
	if err != nil {
		return response{}, err
	}
	data, indexes := []byte(jsonText(r.Record)), []int(nil)
	switch r.Type {
	case "AVRO":
		var texts []string
		for _, reference := range r.References {
			texts = append(texts, reference.Schema)
		}
		var s *avro.Schema
		if s, err = compileAvro(append(texts, r.Schema)); err != nil {
			return response{}, err
		}
		if strings.HasPrefix(r.Schema, "[") {
			data = []byte(jsonText(object{r.Message: r.Record}))
		}
		var value any
		must(t, s.DecodeJSON(data, &value))
		data, err = s.Encode(value)
	case "PROTOBUF":
		var descriptor protoreflect.MessageDescriptor
		descriptor, indexes = findMessage(compileProtobuf(t, r.File), r.Message)
		message := dynamicpb.NewMessage(descriptor)
		must(t, protojson.Unmarshal(data, message))
		data, err = proto.Marshal(message)
	}
	must(t, err)
	header, err := new(sr.ConfluentHeader).AppendEncode(nil, id, indexes)
	return response{Data: append(header, data...)}, err
}

func readInGo(t *testing.T, registry *sr.Client, r request) (answer response, err error) {
	var header sr.ConfluentHeader
	id, data, err := header.DecodeID(r.Data)
	must(t, err)
	ctx := sr.WithParams(t.Context(), sr.Format("serialized"))
	s, err := registry.SchemaByID(ctx, id)
	if err != nil {
		return answer, err
	}
	names, texts, err := fetchReferences(ctx, registry, s)
	if err != nil {
		return answer, err
	}
	names, texts = append(names, "record.proto"), append(texts, s.Schema)

	switch s.Type {
	case sr.TypeAvro:
		data, err = decodeAvro(texts, data)
	case sr.TypeProtobuf:
		answer.Message, data, err = decodeProtobuf(linkProtobuf(t, names, texts), data)
	}
	if err == nil {
		err = json.Unmarshal(data, &answer.Record)
	}
	return answer, err
}

// fetchReferences returns the direct and indirect references of a schema, each after its own.
func fetchReferences(ctx context.Context, registry *sr.Client, s sr.Schema) (names, texts []string, err error) {
	for _, reference := range s.References {
		version, err := registry.SchemaByVersion(ctx, reference.Subject, reference.Version)
		if err != nil {
			return nil, nil, err
		}
		ownNames, ownTexts, err := fetchReferences(ctx, registry, version.Schema)
		if err != nil {
			return nil, nil, err
		}
		names = append(append(names, ownNames...), reference.Name)
		texts = append(append(texts, ownTexts...), version.Schema.Schema)
	}
	return names, texts, nil
}

// compileAvro compiles the last text. The others are its references.
func compileAvro(texts []string) (s *avro.Schema, err error) {
	var cache avro.SchemaCache
	for _, text := range texts {
		if s, err = cache.Parse(text); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func decodeAvro(texts []string, data []byte) (record []byte, err error) {
	s, err := compileAvro(texts)
	if err != nil {
		return nil, err
	}
	var value any
	_, err = s.Decode(data, &value)
	return []byte(jsonText(value)), err
}

// compileProtobuf compiles a file in testdata, or one of Google or Confluent.
func compileProtobuf(t *testing.T, file string) protoreflect.FileDescriptor {
	sources := []string{"testdata/protobuf", testcluster.Installed(t, "INTEROP_PROTOC") + "/include"}
	compiler := protocompile.Compiler{Resolver: protocompile.CompositeResolver{
		protocompile.WithStandardImports(protocompile.CompositeResolver{}),
		&protocompile.SourceResolver{ImportPaths: sources},
	}}
	files, err := compiler.Compile(t.Context(), file)
	must(t, err)
	return files[0]
}

// importsOf returns the imports that need a reference.
func importsOf(file protoreflect.FileDescriptor) (references []reference) {
	for i := range file.Imports().Len() {
		path := file.Imports().Get(i).Path()
		if !strings.HasPrefix(path, "google/") && !strings.HasPrefix(path, "confluent/") {
			references = append(references, reference{Name: path})
		}
	}
	return references
}

// findMessage returns a message with its indexes. Users of sr state those themselves, by counting the messages in their
// file, so the entries of maps do not count.
func findMessage(file protoreflect.FileDescriptor, name string) (found protoreflect.MessageDescriptor, indexes []int) {
	messages := file.Messages()
	for part := range strings.SplitSeq(strings.TrimPrefix(name, string(file.Package())+"."), ".") {
		found = messages.ByName(protoreflect.Name(part))
		index := 0
		for i := range found.Index() {
			if !messages.Get(i).IsMapEntry() {
				index++
			}
		}
		indexes, messages = append(indexes, index), found.Messages()
	}
	return found, indexes
}

// linkProtobuf returns the last of some serialized descriptors. The others are its references.
func linkProtobuf(t *testing.T, names, texts []string) protoreflect.FileDescriptor {
	var files protoregistry.Files
	var link func(name string) protoreflect.FileDescriptor
	link = func(name string) protoreflect.FileDescriptor {
		if file, err := files.FindFileByPath(name); err == nil {
			return file
		}
		descriptor := new(descriptorpb.FileDescriptorProto)
		if i := slices.Index(names, name); i >= 0 {
			encoded, err := base64.StdEncoding.DecodeString(texts[i])
			must(t, err)
			must(t, proto.Unmarshal(encoded, descriptor))
			descriptor.Name = &name
		} else {
			descriptor = protodesc.ToFileDescriptorProto(compileProtobuf(t, name))
		}
		for _, imported := range descriptor.Dependency {
			link(imported)
		}
		file, err := protodesc.NewFile(descriptor, &files)
		must(t, err)
		must(t, files.RegisterFile(file))
		return file
	}
	return link(names[len(names)-1])
}

// decodeProtobuf finds a record's message in the descriptor, where the entries of maps count.
func decodeProtobuf(file protoreflect.FileDescriptor, data []byte) (name string, record []byte, err error) {
	indexes, data, err := new(sr.ConfluentHeader).DecodeIndex(data, 0)
	if err != nil {
		return "", nil, err
	}
	var descriptor protoreflect.MessageDescriptor
	messages := file.Messages()
	for _, index := range indexes {
		if index >= messages.Len() {
			return "", nil, fmt.Errorf("no message has the indexes %v", indexes)
		}
		descriptor = messages.Get(index)
		messages = descriptor.Messages()
	}
	message := dynamicpb.NewMessage(descriptor)
	if err := proto.Unmarshal(data, message); err != nil {
		return "", nil, err
	}
	record, err = protojson.MarshalOptions{UseProtoNames: true}.Marshal(message)
	return string(descriptor.FullName()), record, err
}
