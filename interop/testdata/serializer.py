"""Writes one record with the Avro type TYPE, and crashes if it cannot.

Usage: serializer.py BOOTSTRAP REGISTRY USER:PASSWORD TOPIC TYPE
"""

import sys

from confluent_kafka import Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

bootstrap, url, login, topic, kind = sys.argv[1:]
user, _, password = login.partition(":")
producer = Producer(
    {
        "bootstrap.servers": bootstrap,
        "client.id": topic,
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": user,
        "sasl.password": "secret-of-the-test",
    }
)
producer.list_topics(topic, 30)
registry = SchemaRegistryClient({"url": url, "basic.auth.user.info": f"{user}:{password}"})
serialize = AvroSerializer(registry, f'"{kind}"')
producer.produce(topic, serialize({"int": 1, "string": "a"}[kind], SerializationContext(topic, MessageField.VALUE)))
sys.exit(producer.flush(30))
