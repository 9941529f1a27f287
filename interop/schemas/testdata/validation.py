"""Writes to each topic FORMAT.STRATEGY with each strategy, and prints TOPIC STRATEGY PLACE_OF_THE_ID OUTCOME.

Usage: validation.py BOOTSTRAP REGISTRY
"""

import itertools
import json
import sys
from typing import Any

from confluent_kafka import Producer
from confluent_kafka import schema_registry as sr
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

STRATEGIES = {
    "TopicNameStrategy": sr.topic_subject_name_strategy,
    "RecordNameStrategy": sr.record_subject_name_strategy,
    "TopicRecordNameStrategy": sr.topic_record_subject_name_strategy,
}
PLACES = {"prefix": sr.prefix_schema_id_serializer, "header": sr.header_schema_id_serializer}


def serialize(kind: str, name: str, config: dict[str, Any], context: SerializationContext) -> Any:
    if kind == "avro":
        schema = {"type": "record", "name": name, "namespace": "shop", "fields": [{"name": "n", "type": "int"}]}
        return AvroSerializer(registry, json.dumps(schema), conf=config)({"n": 1}, context)
    if kind == "json":
        return JSONSerializer(json.dumps({"title": name, "type": "object"}), registry, conf=config)({"n": 1}, context)
    file = descriptor_pb2.FileDescriptorProto(name=name + ".proto", package="shop", syntax="proto3")
    file.message_type.add(name=name).field.add(name="n", number=1, type=descriptor_pb2.FieldDescriptorProto.TYPE_INT32)
    pool = descriptor_pool.DescriptorPool()
    pool.Add(file)
    generated: Any = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop." + name))
    return ProtobufSerializer(generated, registry, config)(generated(n=1), context)


producer = Producer({"bootstrap.servers": sys.argv[1], "linger.ms": 0})
registry = sr.SchemaRegistryClient({"url": sys.argv[2]})
errors: list[Any] = []
for kind, required, strategy, place in itertools.product(["avro", "json", "protobuf"], STRATEGIES, STRATEGIES, PLACES):
    topic = f"{kind}.{required}"
    name = kind + required + strategy  # so that no other strategy registers the same schema
    config = {"subject.name.strategy": STRATEGIES[strategy], "schema.id.serializer": PLACES[place]}
    headers: Any = []
    key = serialize(kind, name, config, SerializationContext(topic, MessageField.KEY, headers))
    value = serialize(kind, name, config, SerializationContext(topic, MessageField.VALUE, headers))
    assert len(headers) == (2 if place == "header" else 0)
    producer.produce(topic, value, key, headers=headers, on_delivery=lambda error, _: errors.append(error))
    producer.flush(30)
    error = errors.pop()
    print(topic, strategy, place, error.name() if error else "written")
