"""Writes to a topic and reads it in a group, with librdkafka's defaults. defaults_test.go describes the rest."""

import itertools
import sys

from confluent_kafka import Consumer, KafkaError, Message, Producer


def delivered(error: KafkaError | None, record: Message) -> None:
    if error is None:
        print("wrote", record.partition(), record.offset(), (record.value() or b"").decode(), flush=True)


def main() -> None:
    brokers, topic, prefix = sys.argv[1:]
    producer = Producer({"bootstrap.servers": brokers})
    consumer = Consumer({"bootstrap.servers": brokers, "group.id": topic})
    consumer.subscribe([topic])
    for n in itertools.count():
        producer.produce(topic, f"{prefix}{n}".encode(), on_delivery=delivered)
        producer.flush()
        records = [r for r in consumer.consume(100, 0.01) if r.error() is None]
        if records:
            for done in consumer.commit(message=records[-1], asynchronous=False):
                if done.error is None:
                    print("committed", done.partition, done.offset, flush=True)


main()
