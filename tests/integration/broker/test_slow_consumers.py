"""Consumers that take their Fetch responses slowly do not stop other consumers' reads from disk."""

import contextlib
import socket
import threading
import time

import pytest
import wire
from cluster import eventually

MIB = 1 << 20
TOPIC = "backlog"
BATCH = wire.record_batch([bytes(MIB // 4)], times=[int(time.time() * 1000)])
BATCHES = 160  # 40 MiB, more than the broker's memory


def fetch_fields(max_bytes, max_wait_ms):
    partition = {"index": 0, "fetch_offset": 0, "max_bytes": max_bytes}
    return {"max_wait_ms": max_wait_ms, "min_bytes": 1, "max_bytes": max_bytes,
            "topics": [{"name": TOPIC, "partitions": [partition]}]}


def produce(connection):
    topics = [{"name": TOPIC, "partitions": [{"index": 0, "records": BATCH}]}]
    response = connection.ask("Produce", 7, acks=-1, timeout_ms=30000, topics=topics)
    return response["topics"][0]["partitions"][0]["error_code"] == 0


@contextlib.contextmanager
def slow_consumers(address, count):
    """Each requests 50 MiB and reads 200 kB a second, which the broker counts as progress."""
    stop = threading.Event()

    def trickle():
        while not stop.wait(0.1):
            for connection in connections:
                with contextlib.suppress(OSError):
                    connection.socket.recv(20000)

    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(wire.Connection(address)) for _ in range(count)]
        for connection in connections:
            connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
            connection.tell("Fetch", 4, **fetch_fields(50 * MIB, 60000))
        connections[0].socket.recv(1)  # the first response has begun
        for connection in connections:
            connection.socket.setblocking(False)
        thread = threading.Thread(target=trickle)
        thread.start()
        stack.callback(thread.join)
        stack.callback(stop.set)
        yield


@pytest.mark.parametrize("count", [4, pytest.param(200, marks=pytest.mark.full)])
def test_consumer_reads_old_records_while_others_are_slow(start_cluster, count):
    cluster = start_cluster(settings=["memory=32MiB"])
    address = cluster["broker1"].address("kafka")
    cluster.flotilla("topic", "create", TOPIC, "--partitions", 1, "--replication", 1)
    with wire.Connection(address, seconds=60) as connection:
        for _ in range(BATCHES):
            eventually("a produced batch", lambda: produce(connection))
        with slow_consumers(address, count):
            for _ in range(5):
                response = connection.ask("Fetch", 4, **fetch_fields(MIB, 30000))
                assert response["topics"][0]["partitions"][0]["records"]
