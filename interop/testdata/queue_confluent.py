"""Works off a topic with librdkafka's share consumer. The value of a record says what to do with it.

Usage: queue_confluent.py host:port topic deliveries
Prints "librdkafka value count" for each delivery.
"""
import sys

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer


def verdict(value: str, count: int) -> AcknowledgeType:
    if value.startswith("poison") or (value.startswith("retry") and count == 1):
        return AcknowledgeType.RELEASE
    return AcknowledgeType.REJECT if value.startswith("bad") else AcknowledgeType.ACCEPT


def main(address: str, topic: str, deliveries: int) -> None:
    consumer = ShareConsumer({"bootstrap.servers": address, "group.id": "librdkafka", "share.acknowledgement.mode": "explicit"})
    consumer.subscribe([topic])
    while deliveries > 0:
        for message in consumer.poll(0.2):
            if message.error():
                raise KafkaException(message.error())
            value, count = (message.value() or b"").decode(), message.delivery_count() or 0
            print("librdkafka", value, count)
            deliveries -= 1
            consumer.acknowledge(message, verdict(value, count))
        for error in consumer.commit_sync().values():
            if error:
                raise error
    consumer.close()


main(sys.argv[1], sys.argv[2], int(sys.argv[3]))
