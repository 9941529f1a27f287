"""Writes and reads records with the serializers of confluent-kafka. clients_test.go describes the requests."""

import base64
import functools
import importlib
import json
import sys
from dataclasses import dataclass, field
from typing import Any

from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    confluent,
    record_subject_name_strategy,
    topic_record_subject_name_strategy,
    topic_subject_name_strategy,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import (
    ProtobufDeserializer,
    ProtobufSerializer,
)
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import json_format

STRATEGIES = {
    "TOPIC": topic_subject_name_strategy,
    "RECORD": record_subject_name_strategy,
    "TOPIC_RECORD": topic_record_subject_name_strategy,
}


@dataclass
class Request:
    action: str
    registry: str
    topic: str
    subject: str
    type: str
    message: str
    file: str
    generated: str
    authority: str = ""
    user: str = ""
    password: str = ""
    strategy: str = ""
    schema: str = ""
    references: list[dict[str, str]] = field(default_factory=list)
    normalize: bool = False
    lookUp: bool = False
    useLatest: bool = False
    withKnownImports: bool = False
    record: Any = None
    data: str = ""


def generated_class(request: Request) -> Any:
    module = importlib.import_module(request.file.removesuffix(".proto") + "_pb2")
    name = request.message.removeprefix(module.DESCRIPTOR.package + ".")
    return functools.reduce(getattr, name.split("."), module)


def write(request: Request, client: SchemaRegistryClient, context: SerializationContext) -> Any:
    config: dict[str, Any] = {
        "auto.register.schemas": not (request.lookUp or request.useLatest),
        "use.latest.version": request.useLatest,
        "normalize.schemas": request.normalize,
    }
    if request.strategy:
        config["subject.name.strategy"] = STRATEGIES[request.strategy]
    if request.type == "PROTOBUF":
        generated = generated_class(request)
        serializer = ProtobufSerializer(generated, client, config | {"skip.known.types": not request.withKnownImports})
        return serializer(json_format.ParseDict(request.record, generated()), context)
    references = []
    for reference in request.references:
        name, schema = reference["name"], Schema(reference["schema"], request.type)
        client.register_schema(name, schema)
        references.append(SchemaReference(name, name, client.lookup_schema(name, schema).version))
    schema = Schema(request.schema, request.type, references)
    if request.type == "AVRO":
        return AvroSerializer(client, schema, conf=config)(request.record, context)
    return JSONSerializer(schema, client, conf=config)(request.record, context)


def read(request: Request, client: SchemaRegistryClient, context: SerializationContext) -> dict[str, Any]:
    data = base64.b64decode(request.data)
    if request.type == "AVRO":
        return {"record": AvroDeserializer(client)(data, context)}
    if request.type == "JSON":
        return {"record": JSONDeserializer(None, schema_registry_client=client)(data, context)}
    # The deserializer returns the class that it is given. Only the strategy learns which message the record names.
    names: list[str | None] = []
    config = {"subject.name.strategy": lambda _, name: names.append(name)}
    message: Any = ProtobufDeserializer(generated_class(request), config, client)(data, context)
    return {"message": names[-1], "record": json_format.MessageToDict(message, preserving_proto_field_name=True)}


def answer(request: Request) -> dict[str, Any]:
    config: dict[str, Any] = {"url": request.registry}
    if request.user:
        config["ssl.ca.location"] = request.authority
        config["basic.auth.user.info"] = f"{request.user}:{request.password}"
    context = SerializationContext(request.topic, MessageField.VALUE)
    try:
        with SchemaRegistryClient(config) as client:
            if request.action == "read":
                return read(request, client, context)
            return {"data": base64.b64encode(write(request, client, context)).decode()}
    except SchemaRegistryError as error:
        return {"code": error.error_code, "error": error.error_message}
    except Exception as error:  # noqa: BLE001 - the test reports it, and goes on
        return {"error": repr(error)}


if __name__ == "__main__":
    sys.path.append(sys.argv[1])  # protoc's output
    sys.modules["confluent"] = confluent  # which imports Confluent's options by this name
    for line in sys.stdin:
        print(json.dumps(answer(Request(**json.loads(line)))), flush=True)
