"""Writes records with librdkafka. Its arguments are settings; writers_test.go describes the rest."""

import base64
import functools
import os
import sys
import threading

from confluent_kafka import KafkaError, Message, Producer


def delivered(error: KafkaError | None, _: Message) -> None:
    os.write(sys.stdout.fileno(), f"{error or 'ok'}\n".encode())  # one write, because several threads report


def report_deliveries(producer: Producer) -> None:
    while True:
        producer.poll(1)


@functools.cache
def producer_for(codec: str) -> Producer:
    settings = dict(argument.split("=", 1) for argument in sys.argv[1:])
    producer = Producer({**settings, "compression.type": codec, "enable.idempotence": True})
    threading.Thread(target=report_deliveries, args=[producer], daemon=True).start()
    return producer


def main() -> None:
    for line in sys.stdin:
        codec, topic, partition, key, name, kind, *rest = line.split()
        value = base64.b64decode(rest[0]) if rest else None
        producer_for(codec).produce(
            topic, value, key, int(partition), headers={"id": name, "content-type": kind}, on_delivery=delivered
        )


main()
