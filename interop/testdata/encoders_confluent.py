"""Writes records with librdkafka's encoders. encoders_test.go describes its arguments and its input."""

import base64
import sys

from confluent_kafka import KafkaError, KafkaException, Message, Producer

LEVEL_MAX = 12


def delivered(error: KafkaError | None, _: Message) -> None:
    if error is not None:
        raise KafkaException(error)


def write(broker: str, topic: str, lines: list[str]) -> None:
    codec, level, batch_bytes = topic.split("-")
    producer = Producer(
        {
            "bootstrap.servers": broker,
            "compression.type": codec,
            "compression.level": min(int(level), LEVEL_MAX) or -1,
            "batch.size": int(batch_bytes),
            "batch.num.messages": len(lines),
            "message.max.bytes": 16 << 20,
            "linger.ms": 1000,
            "retries": 0,
        }
    )
    producer.list_topics(topic)  # else the first record waits for a periodic scan
    for line in lines:
        time, key, *rest = line.split()
        value = base64.b64decode(rest[0]) if rest else None
        producer.produce(topic, value, key, timestamp=int(time), headers={"key": key}, on_delivery=delivered)
    producer.flush()


def main() -> None:
    lines = sys.stdin.readlines()
    for topic in sys.argv[2:]:
        write(sys.argv[1], topic, lines)


main()
