// Command confluentgo writes and reads records with the serializers of confluent-kafka-go. The test builds it together
// with the output of protoc-gen-go. clients_test.go describes the requests.
package main

import (
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"strings"

	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/rest"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/avrov3"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/jsonschema"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/protobuf"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

type request struct {
	Action, Registry, Authority, User, Password string
	Topic, Strategy, Subject                    string
	Type, Message, Schema                       string
	References                                  []struct{ Name, Schema string }
	Normalize, LookUp                           bool
	Record                                      json.RawMessage
	Data                                        []byte
}

type response struct {
	Message string
	Record  any
	Data    []byte
	Code    int
	Error   string
}

func main() {
	requests, responses := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var r request
		if err := requests.Decode(&r); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		answer, err := r.answer()
		if err != nil {
			answer = response{Error: err.Error()}
		}
		if refusal, ok := errors.AsType[*rest.Error](err); ok {
			answer.Code = refusal.Code
		}
		if err := responses.Encode(answer); err != nil {
			log.Fatal(err)
		}
	}
}

func (r request) answer() (answer response, err error) {
	config := schemaregistry.NewConfig(r.Registry)
	if r.User != "" {
		config = schemaregistry.NewConfigWithBasicAuthentication(r.Registry, r.User, r.Password)
		config.SslCaLocation = r.Authority
	}
	client, err := schemaregistry.NewClient(config)
	if err != nil {
		return answer, err
	}
	defer client.Close()
	switch {
	case r.Action == "read" && r.Type == "PROTOBUF":
		return r.readMessage(client)
	case r.Action == "read":
		answer.Record, err = r.readValue(client)
	case r.Type == "PROTOBUF":
		answer.Data, err = r.writeMessage(client)
	default:
		answer.Data, err = r.writeValue(client)
	}
	return answer, err
}

// newMessage returns an empty value of a generated type.
func newMessage(name string) (proto.Message, error) {
	generated, err := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName(name))
	if err != nil {
		return nil, errors.New("no generated type has the name " + name)
	}
	return generated.New().Interface(), nil
}

func (r request) writeMessage(client schemaregistry.Client) ([]byte, error) {
	message, err := newMessage(r.Message)
	if err != nil {
		return nil, err
	}
	if err := protojson.Unmarshal(r.Record, message); err != nil {
		return nil, err
	}
	config := protobuf.NewSerializerConfig()
	config.AutoRegisterSchemas, config.NormalizeSchemas = !r.LookUp, r.Normalize
	if r.Strategy != "" {
		if config.SubjectNameStrategyType, err = serde.ParseSubjectNameStrategyType(r.Strategy); err != nil {
			return nil, err
		}
	}
	serializer, err := protobuf.NewSerializer(client, serde.ValueSerde, config)
	if err != nil {
		return nil, err
	}
	return serializer.Serialize(r.Topic, message)
}

func (r request) readMessage(client schemaregistry.Client) (response, error) {
	deserializer, err := protobuf.NewDeserializer(client, serde.ValueSerde, protobuf.NewDeserializerConfig())
	if err != nil {
		return response{}, err
	}
	deserializer.MessageFactory = func(_, name string) (any, error) { return newMessage(name) }
	value, err := deserializer.Deserialize(r.Topic, r.Data)
	if err != nil {
		return response{}, err
	}
	message := value.(proto.Message)
	record, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(message)
	return response{Message: string(proto.MessageName(message)), Record: json.RawMessage(record)}, err
}

// writeValue writes Avro or JSON. These serializers would derive a schema from a Go type, so applications with
// references register theirs first.
func (r request) writeValue(client schemaregistry.Client) ([]byte, error) {
	schema := schemaregistry.SchemaInfo{SchemaType: r.Type, Schema: r.Schema}
	for _, reference := range r.References {
		info := schemaregistry.SchemaInfo{SchemaType: r.Type, Schema: reference.Schema}
		if _, err := client.Register(reference.Name, info, false); err != nil {
			return nil, err
		}
		version, err := client.GetVersion(reference.Name, info, false)
		if err != nil {
			return nil, err
		}
		schema.References = append(schema.References,
			schemaregistry.Reference{Name: reference.Name, Subject: reference.Name, Version: version})
	}
	if _, err := client.Register(r.Subject, schema, false); err != nil {
		return nil, err
	}
	var record map[string]any
	if err := json.Unmarshal(r.Record, &record); err != nil {
		return nil, err
	}
	config := *serde.NewSerializerConfig()
	config.AutoRegisterSchemas, config.UseLatestVersion = false, true
	subject := func(string, serde.Type, schemaregistry.SchemaInfo) (string, error) { return r.Subject, nil }
	if r.Type == "JSON" {
		serializer, err := jsonschema.NewSerializer(client, serde.ValueSerde,
			&jsonschema.SerializerConfig{SerializerConfig: config, EnableValidation: true})
		if err != nil {
			return nil, err
		}
		serializer.SubjectNameStrategy = subject
		return serializer.Serialize(r.Topic, &record)
	}
	serializer, err := avrov3.NewSerializer(client, serde.ValueSerde, &avrov3.SerializerConfig{SerializerConfig: config})
	if err != nil {
		return nil, err
	}
	serializer.SubjectNameStrategy = subject
	useIntegers(record)
	if strings.HasPrefix(r.Schema, "[") {
		record = map[string]any{r.Message: record}
	}
	return serializer.Serialize(r.Topic, &record)
}

// useIntegers replaces the floats that JSON has made of a record's numbers.
func useIntegers(record map[string]any) {
	for name, value := range record {
		switch value := value.(type) {
		case float64:
			record[name] = int(value)
		case map[string]any:
			useIntegers(value)
		}
	}
}

func (r request) readValue(client schemaregistry.Client) (record map[string]any, err error) {
	var deserializer serde.Deserializer
	if r.Type == "JSON" {
		config := jsonschema.NewDeserializerConfig()
		config.EnableValidation = true
		deserializer, err = jsonschema.NewDeserializer(client, serde.ValueSerde, config)
	} else {
		deserializer, err = avrov3.NewDeserializer(client, serde.ValueSerde, avrov3.NewDeserializerConfig())
	}
	if err != nil {
		return nil, err
	}
	err = deserializer.DeserializeInto(r.Topic, r.Data, &record)
	return record, err
}
