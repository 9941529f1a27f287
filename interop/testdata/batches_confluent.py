"""The producer of clients_order_test.go."""
import sys
import threading

from confluent_kafka import Producer

broker, topic, timeout = sys.argv[1:]
producer = Producer({"bootstrap.servers": broker, "enable.idempotence": True, "batch.num.messages": 1, "linger.ms": 0,
                     "delivery.timeout.ms": timeout, "topic.metadata.refresh.interval.ms": 1000})


def report(err, message):
    value = message.value().decode()
    print(f"failed {value} {err}" if err else f"wrote {value}")


def poll():
    while True:
        producer.poll(0.05)


threading.Thread(target=poll, daemon=True).start()
for line in sys.stdin:
    producer.produce(topic, line.strip(), on_delivery=report)
