"""Writes and reads records with the serializers of confluent-kafka. serializers_test.go describes the requests."""

import base64
import json
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import (
    ProtobufDeserializer,
    ProtobufSerializer,
)
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import (
    descriptor_pb2,
    descriptor_pool,
    json_format,
    message_factory,
)


@dataclass
class Request:
    registry: str
    topic: str
    type: str
    schema: str
    reference: str
    referenceName: str
    descriptors: str = ""
    withKnownImports: bool = False
    record: Any = None
    data: str = ""


def order_class(request: Request) -> Any:
    """Returns the class that generated code would have."""
    pool = descriptor_pool.DescriptorPool()
    for file in descriptor_pb2.FileDescriptorSet.FromString(Path(request.descriptors).read_bytes()).file:
        pool.AddSerializedFile(file.SerializeToString())
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))


def write(request: Request, client: SchemaRegistryClient, context: SerializationContext) -> Any:
    if request.type == "PROTOBUF":
        order = order_class(request)
        serializer = ProtobufSerializer(order, client, {"skip.known.types": not request.withKnownImports})
        return serializer(json_format.ParseDict(request.record, order()), context)
    name, customer = request.referenceName, Schema(request.reference, request.type)
    client.register_schema(name, customer)
    reference = SchemaReference(name, name, client.lookup_schema(name, customer).version)
    schema = Schema(request.schema, request.type, [reference])
    if request.type == "AVRO":
        return AvroSerializer(client, schema)(request.record, context)
    return JSONSerializer(schema, client)(request.record, context)


def read(request: Request, client: SchemaRegistryClient, context: SerializationContext) -> Any:
    data = base64.b64decode(request.data)
    if request.type == "PROTOBUF":
        order: Any = ProtobufDeserializer(order_class(request), schema_registry_client=client)(data, context)
        return json_format.MessageToDict(order)
    if request.type == "AVRO":
        return AvroDeserializer(client)(data, context)
    return JSONDeserializer(None, schema_registry_client=client)(data, context)


def answer(request: Request) -> dict[str, Any]:
    client = SchemaRegistryClient({"url": request.registry})
    context = SerializationContext(request.topic, MessageField.VALUE)
    try:
        if request.data:
            return {"record": read(request, client, context)}
        return {"data": base64.b64encode(write(request, client, context)).decode()}
    except SchemaRegistryError as error:
        return {"status": error.http_status_code, "error": error.error_message}


if __name__ == "__main__":
    for line in sys.stdin:
        print(json.dumps(answer(Request(**json.loads(line)))), flush=True)
