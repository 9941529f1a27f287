"""A member of kafka-python. applications_test.go describes its arguments and its output."""

import sys
import time
from typing import Any

from kafka import KafkaConsumer  # type: ignore[import-untyped]
from kafka.coordinator.assignors import cooperative_sticky  # type: ignore[import-untyped]
from kafka.errors import KafkaError  # type: ignore[import-untyped]

boot, role, group, *topics = sys.argv[1:]
settings: dict[str, dict[str, Any]] = {
    "eager": {},
    "cooperative": {"partition_assignment_strategy": [cooperative_sticky.CooperativeStickyAssignor]},
}
consumer = KafkaConsumer(*topics, bootstrap_servers=boot, group_id=group, **settings[role])
while True:
    try:
        for record in consumer:
            number, _, work = record.value.decode().partition(" ")
            print("read", record.topic, number)
            if work:
                time.sleep(0.01)
    except KafkaError as e:
        print("error", repr(e))
        time.sleep(1)
