"""Writes and reads a topic without a pause. Its arguments are the topic and settings; see applications_test.go."""

import itertools
import os
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer

TOPIC = sys.argv[1]
SETTINGS = dict(argument.split("=", 1) for argument in sys.argv[2:])


def say(line: str) -> None:
    os.write(sys.stdout.fileno(), f"{line}\n".encode())  # one write, because several threads report


def failed(error: KafkaError) -> None:
    if error.fatal():
        say(f"fatal {error}")


def delivered(error: KafkaError | None, record: Message) -> None:
    say(f"refused librdkafka {error}" if error else f"acked {(record.value() or b'').decode()}")


def read(protocol: str) -> None:
    group = f"shop.librdkafka-{protocol}"
    consumer = Consumer({**SETTINGS, "group.id": group, "group.protocol": protocol, "error_cb": failed})
    consumer.subscribe([TOPIC])
    while True:
        record = consumer.poll(1)
        if record is not None and not record.error():
            say(f"read {group} {(record.value() or b'').decode()}")


def main() -> None:
    for protocol in ("classic", "consumer"):
        threading.Thread(target=read, args=[protocol], daemon=True).start()
    # Programs that share a topic with Java's client need its partitioner.
    producer = Producer({**SETTINGS, "enable.idempotence": True, "partitioner": "murmur2_random", "error_cb": failed})
    for n in itertools.count():
        try:
            producer.produce(TOPIC, f"librdkafka/{n}", f"librdkafka-{n % 47}", on_delivery=delivered)
        except KafkaException as error:
            say(f"refused librdkafka {error}")
        producer.poll(0)
        time.sleep(0.01)


main()
