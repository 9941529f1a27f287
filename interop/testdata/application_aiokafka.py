"""A member of aiokafka. applications_test.go describes its arguments and its output."""

import asyncio
import sys

from aiokafka import AIOKafkaConsumer  # type: ignore[import-untyped]
from aiokafka.errors import KafkaError  # type: ignore[import-untyped]


async def read() -> None:
    boot, _, group, *topics = sys.argv[1:]
    consumer = AIOKafkaConsumer(*topics, bootstrap_servers=boot, group_id=group)
    await consumer.start()
    while True:
        try:
            async for record in consumer:
                number, _, work = record.value.decode().partition(" ")
                print("read", record.topic, number)
                if work:
                    await asyncio.sleep(0.01)
        except KafkaError as e:
            print("error", repr(e))
            await asyncio.sleep(1)


asyncio.run(read())
