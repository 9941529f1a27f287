"""Runs many clients of LIBRARY, which is librdkafka or kafka-python, in one process.

clients_instances_test.go describes the input and the output.
"""

import json
import os
import sys
import threading
import time
from typing import Any

import confluent_kafka
import kafka  # type: ignore[import-untyped]


class Instance:
    """One client, with the order that has started it."""

    def __init__(self, order: dict[str, Any]) -> None:
        self.order = order
        self.settings: dict[str, Any] = order["settings"]
        self.transacts = "transactional.id" in self.settings
        self.stopped = threading.Event()

    def say(self, text: str) -> None:
        os.write(1, f"{self.order['id']} {text}\n".encode())

    def works(self) -> None:
        self.say("works")
        self.stopped.wait(self.order["pauseMs"] / 1000)

    def record(self) -> dict[str, Any]:
        return {"key": self.order["key"].encode() or None, "value": b"x" * self.order["bytes"]}

    def timestamp(self) -> int:
        return int(time.time() * 1000 + self.order["aheadMs"])

    def run(self) -> None:
        write, read = LIBRARIES[sys.argv[1]]
        try:
            (read if "group.id" in self.settings else write)(self)
            self.say("ended")
        except Exception as e:  # noqa: BLE001 - the test decides whether it is expected
            self.say(f"ended {e!r}")


# After a rolling restart, librdkafka 2.16 takes all brokers for down and bootstraps again. If it is validating an offset
# at that moment, its main thread deadlocks.
LIBRDKAFKA = {"log_level": 0, "metadata.recovery.strategy": "none"}


def write_librdkafka(i: Instance) -> None:
    producer = confluent_kafka.Producer(LIBRDKAFKA | i.settings)
    results: list[Any] = []
    if i.transacts:
        producer.init_transactions(30)
    while not i.stopped.is_set():
        if i.transacts:
            producer.begin_transaction()
        producer.produce(
            i.order["topic"], timestamp=i.timestamp(), on_delivery=lambda err, _: results.append(err), **i.record()
        )
        while not results:
            if i.stopped.is_set():
                return
            producer.poll(0.5)
        if error := results.pop():
            raise confluent_kafka.KafkaException(error)
        if i.transacts:
            producer.commit_transaction()
        i.works()


def read_librdkafka(i: Instance) -> None:
    consumer = confluent_kafka.Consumer(LIBRDKAFKA | i.settings | {"auto.offset.reset": "earliest"})
    try:
        consumer.subscribe([i.order["topic"]])
        while not i.stopped.is_set():
            messages = consumer.consume(500, 0.5)
            for error in filter(None, (m.error() for m in messages)):
                if error.code() != confluent_kafka.KafkaError._MAX_POLL_EXCEEDED:
                    raise confluent_kafka.KafkaException(error)
            if any(not m.error() for m in messages):
                i.works()
    finally:
        consumer.close()


def python_settings(i: Instance) -> dict[str, Any]:
    names = {
        "ssl.ca.location": "ssl_cafile",
        "sasl.username": "sasl_plain_username",
        "sasl.password": "sasl_plain_password",
    }
    return {names.get(k, k.replace(".", "_")): int(v) if k.endswith(".ms") else v for k, v in i.settings.items()}


def write_python(i: Instance) -> None:
    producer = kafka.KafkaProducer(**python_settings(i))
    try:
        if i.transacts:
            producer.init_transactions()
        while not i.stopped.is_set():
            if i.transacts:
                producer.begin_transaction()
            producer.send(i.order["topic"], timestamp_ms=i.timestamp(), **i.record()).get(60)
            if i.transacts:
                producer.commit_transaction()
            i.works()
    finally:
        producer.close(2)


def read_python(i: Instance) -> None:
    consumer = kafka.KafkaConsumer(i.order["topic"], auto_offset_reset="earliest", **python_settings(i))
    try:
        while not i.stopped.is_set():
            if consumer.poll(1000):
                i.works()
            # If a poll of the group's leader times out in a rebalance for new metadata, 3.0.13 never takes the
            # assignment that it then gets. An application needs a restart for that.
            coordinator = consumer._coordinator
            if coordinator.rejoining and not coordinator.need_rejoin():
                coordinator.request_rejoin()
    finally:
        consumer.close()


LIBRARIES = {"librdkafka": (write_librdkafka, read_librdkafka), "kafka-python": (write_python, read_python)}

instances: dict[int, Instance] = {}
for line in sys.stdin:
    order = json.loads(line)
    if order["stop"]:
        instances.pop(order["id"]).stopped.set()
    else:
        instances[order["id"]] = Instance(order)
        threading.Thread(target=instances[order["id"]].run, daemon=True).start()
os._exit(0)
