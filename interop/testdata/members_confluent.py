"""Runs members of groups with librdkafka until its input ends.

The argument is the brokers. foreign_members_test.go describes the lines that it reads and prints.
"""

import os
import sys
import threading
from typing import Any

from confluent_kafka import Consumer, KafkaException, TopicPartition

running: set[str] = set()


def say(*words: object) -> None:
    """Prints a line with one write, because each member has a thread."""
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


def consume(name: str, consumer: Consumer) -> None:
    uncommitted: dict[int, TopicPartition] = {}
    reported = None
    while name in running:
        messages = consumer.consume(500, 0.1)
        assigned = sorted(p.partition for p in consumer.assignment())
        if assigned != reported:
            reported = assigned
            say("has", name, *assigned)
        for m in messages:
            error, topic, partition, offset = m.error(), m.topic(), m.partition(), m.offset()
            if error is not None and error.fatal():
                raise KafkaException(error)
            if error is None and topic is not None and partition is not None and offset is not None:
                say("read", name, partition, offset)
                uncommitted[partition] = TopicPartition(topic, partition, offset + 1)
        uncommitted = {p: offset for p, offset in uncommitted.items() if p in assigned}
        try:
            if uncommitted:
                consumer.commit(offsets=list(uncommitted.values()), asynchronous=False)
                uncommitted = {}
        except KafkaException as e:
            print(name, "commits again after", e, file=sys.stderr)


def run(name: str, group: str, topic: str, protocol: str) -> None:
    settings: dict[str, Any] = {
        "bootstrap.servers": sys.argv[1],
        "group.id": group,
        "client.id": name,
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
        "fetch.wait.max.ms": 100,
    }
    if protocol == "consumer":
        settings["group.protocol"] = protocol
    else:
        settings |= {"partition.assignment.strategy": protocol, "heartbeat.interval.ms": 200}
    if "static" in name:
        settings["group.instance.id"] = name
    try:
        consumer = Consumer(settings)
        consumer.subscribe([f"^{topic}.*" if "pattern" in name else topic])
        consume(name, consumer)
        consumer.close()
        say("left", name)
    except KafkaException as e:
        say("fatal", name, e)


for line in sys.stdin:
    command, member, *rest = line.split()
    if command == "leave":
        running.discard(member)
    else:
        running.add(member)
        threading.Thread(target=run, args=(member, *rest), daemon=True).start()
os._exit(0)
