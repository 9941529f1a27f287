"""The producer of clients_order_test.go."""
import sys
import threading

from confluent_kafka import KafkaError, Message, Producer

broker, topic, timeout = sys.argv[1:]
producer = Producer({"bootstrap.servers": broker, "enable.idempotence": True, "batch.num.messages": 1, "linger.ms": 0,
                     "delivery.timeout.ms": timeout, "topic.metadata.refresh.interval.ms": 1000})


def report(err: KafkaError | None, message: Message) -> None:
    value = (message.value() or b"").decode()
    print(f"failed {value} {err}" if err else f"wrote {value}")


def poll() -> None:
    while True:
        producer.poll(0.05)


threading.Thread(target=poll, daemon=True).start()
for line in sys.stdin:
    producer.produce(topic, line.strip(), on_delivery=report)
