"""Writes numbers to two topics and reads them, until it is killed. It never replaces a client.

Arguments: the broker, the topic of the idempotent producer, and that of the transactional one.
"""
import itertools
import os
import sys
import threading
import time
from collections.abc import Callable

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer

boot, plain, transactional = sys.argv[1:]


def say(line: str) -> None:
    os.write(1, f"{line}\n".encode())


def write_idempotently() -> None:
    def delivered(error: KafkaError | None, message: Message) -> None:
        if error is None:
            say(f"wrote {plain} {int(message.value() or 0)}")

    producer = Producer({"bootstrap.servers": boot, "enable.idempotence": True})
    for n in itertools.count(1):
        producer.produce(plain, str(n), on_delivery=delivered)
        producer.poll(0)
        time.sleep(0.05)


def write_in_transactions() -> None:
    producer = Producer({"bootstrap.servers": boot, "transactional.id": transactional})
    producer.init_transactions()
    for n in itertools.count(1):
        producer.begin_transaction()
        try:
            producer.produce(transactional, str(n))
            producer.commit_transaction()
            say(f"wrote {transactional} {n}")
        except KafkaException as e:
            if e.args[0].fatal():
                raise
            producer.abort_transaction()
        time.sleep(0.05)


def read() -> None:
    consumer = Consumer({"bootstrap.servers": boot, "group.id": plain, "auto.offset.reset": "earliest", "topic.metadata.refresh.interval.ms": 2000})
    consumer.subscribe([plain, transactional])
    while True:
        message = consumer.poll(1)
        if message is not None and message.error() is None:
            say(f"read {message.topic()} {int(message.value() or 0)}")


def report(work: Callable[[], None]) -> None:
    try:
        work()
    except (KafkaException, SystemError) as e:
        say(f"fatal {e!r}")


for job in (write_idempotently, write_in_transactions, read):
    threading.Thread(target=report, args=(job,)).start()
