"""An application of librdkafka that never replaces its client.

applications_test.go describes its arguments and its output.
"""

import itertools
import sys
import time
from typing import Any

from confluent_kafka import (
    Consumer,
    KafkaError,
    KafkaException,
    Message,
    Producer,
    TopicPartition,
)

boot, role, name, *topics = sys.argv[1:]


def write_idempotently() -> None:
    def delivered(error: KafkaError | None, message: Message) -> None:
        if error is None:
            print("wrote", topics[0], int(message.value() or 0))

    producer = Producer({"bootstrap.servers": boot, "enable.idempotence": True})
    for n in itertools.count(1):
        producer.produce(topics[0], str(n), on_delivery=delivered)
        producer.poll(0)
        time.sleep(0.05)


def write_in_transactions() -> None:
    producer = Producer({"bootstrap.servers": boot, "transactional.id": name})
    producer.init_transactions()
    for n in itertools.count(1):
        producer.begin_transaction()
        try:
            producer.produce(topics[0], str(n))
            producer.commit_transaction()
            print("wrote", topics[0], n)
        except KafkaException as e:
            if e.args[0].fatal():
                raise
            producer.abort_transaction()
        time.sleep(0.05)


def run_batches() -> None:
    producer = Producer({"bootstrap.servers": boot, "transactional.id": name})
    producer.init_transactions()
    while True:
        consumer = Consumer({"bootstrap.servers": boot, "group.id": name, "auto.offset.reset": "earliest",
                             "enable.auto.commit": False})
        consumer.assign([TopicPartition(topics[0], 0)])
        batch = [m for m in consumer.consume(100, 2) if m.error() is None]
        if batch:
            producer.begin_transaction()
            try:
                producer.send_offsets_to_transaction(consumer.position(consumer.assignment()),
                                                     consumer.consumer_group_metadata())
                producer.commit_transaction()
                for m in batch:
                    print("read", topics[0], int(m.value() or 0))
            except KafkaException as e:
                print("error", e)
                producer.abort_transaction()
        consumer.close()


def read() -> None:
    settings: dict[str, dict[str, Any]] = {
        "eager": {},
        "cooperative": {"partition.assignment.strategy": "cooperative-sticky"},
        "consumer": {"group.protocol": "consumer"},
        "committed": {"auto.offset.reset": "earliest", "topic.metadata.refresh.interval.ms": 2000},
    }
    consumer = Consumer({"bootstrap.servers": boot, "group.id": name} | settings[role])
    consumer.subscribe(topics)
    while True:
        message = consumer.poll(1)
        if message is None:
            continue
        if message.error() is not None:
            print("error", message.error())
            continue
        number, _, work = (message.value() or b"").decode().partition(" ")
        print("read", message.topic(), number)
        if work:
            time.sleep(0.01)


{"idempotent": write_idempotently, "transactional": write_in_transactions, "batches": run_batches}.get(role, read)()
