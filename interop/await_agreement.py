"""Waits until the brokers on the given local ports list the same topics and access rules.

A Kafka broker answers a change before the others know it. klamm's tools start fast enough to see that.
"""
import socket
import struct
import sys
import time

METADATA_OF_ALL_TOPICS = 3, struct.pack(">i", -1)
DESCRIBE_ALL_ACLS = 29, struct.pack(">bhbhhbb", 1, -1, 1, -1, -1, 1, 1)


def answer(port, key, body):
    """Returns the bytes of the answer to a request of version 1. They are sorted, because entries come in any order."""
    request = struct.pack(">hhih", key, 1, 0, -1) + body
    with socket.create_connection(("127.0.0.1", port), timeout=10) as conn, conn.makefile("rb") as stream:
        conn.sendall(struct.pack(">i", len(request)) + request)
        return bytes(sorted(stream.read(int.from_bytes(stream.read(4), "big"))))


deadline = time.monotonic() + 30
for key, body in METADATA_OF_ALL_TOPICS, DESCRIBE_ALL_ACLS:
    while len({answer(int(port), key, body) for port in sys.argv[1:]}) > 1:
        print(f"Kafka's brokers differ in their answers to API key {key}")
        if time.monotonic() > deadline:
            sys.exit("Kafka's brokers still differ after 30 s")
        time.sleep(0.02)
