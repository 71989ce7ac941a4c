"""Parallel appends, medium journal entries and cold reads on real threads. ThreadSanitizer runs this too."""

import itertools
import os
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from cluster import TestCluster, eventually
from wire import Connection, recent_batch

pytestmark = pytest.mark.full

TIMEOUT_S = 120
PARTITIONS = 10  # more than the jobs for large appends
BATCHES = 30
STAMP_BYTES = 16  # The broker writes the offset and the leader epoch into these.


def produce(address: str, log: list[bytes]) -> None:
    with Connection(address, TIMEOUT_S) as connection:
        for batch in log:
            topic = {"name": "bulk", "partitions": [{"index": index, "records": batch} for index in range(PARTITIONS)]}
            response = connection.ask("Produce", 7, acks=-1, timeout_ms=TIMEOUT_S * 1000, topics=[topic])
            assert not any(row["error_code"] for row in response["topics"][0]["partitions"])


def expect_log(address: str, partition: int, log: list[bytes]) -> None:
    offset, limits = 0, itertools.cycle([400_000, 400_000, 800_000, 250_000])
    with Connection(address, TIMEOUT_S) as connection:
        while offset < len(log):
            wanted = {"index": partition, "fetch_offset": offset, "max_bytes": next(limits)}
            response = connection.ask("Fetch", 11, min_bytes=1, max_wait_ms=TIMEOUT_S * 1000,
                                      topics=[{"name": "bulk", "partitions": [wanted]}])
            row = response["topics"][0]["partitions"][0]
            assert row["error_code"] == 0
            records = row["records"]
            while records and offset < len(log):
                assert records[STAMP_BYTES:len(log[offset])] == log[offset][STAMP_BYTES:]
                records, offset = records[len(log[offset]):], offset + 1


def evict(data: Path) -> None:
    for path in data.rglob("*.log"):
        with path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def test_an_uncached_backlog_is_read_intact_while_its_segments_grow(start_cluster: Callable[..., TestCluster]) -> None:
    # With this little memory, the backlog is too large for the broker's own cache.
    cluster = start_cluster(settings=["election_timeout=10s", "brokers:memory=48MiB"])
    broker = cluster["broker1"]
    address = broker.address("kafka")
    cluster.flotilla("topic", "create", "bulk", "--partitions", PARTITIONS, "--wait", "--timeout", "100s")
    log = [recent_batch([os.urandom(size)]) for size in (16_000, 120_000, 200_000)] * (BATCHES // 3)
    produce(address, log)
    evict(broker.data)
    with ThreadPoolExecutor(PARTITIONS + 2) as pool:
        clients = [pool.submit(expect_log, address, partition, log * 2) for partition in (0, *range(PARTITIONS))]
        clients.append(pool.submit(produce, address, log))
        for client in clients:
            client.result()
    assert broker.state() == "running"


def test_readers_in_turn_and_at_once_read_the_disk_once(start_cluster: Callable[..., TestCluster]) -> None:
    cluster = start_cluster(settings=["election_timeout=10s", "scrub_every=0"])
    broker = cluster["broker1"]
    address = broker.address("kafka")
    cluster.flotilla("topic", "create", "bulk", "--partitions", PARTITIONS, "--wait", "--timeout", "100s")
    log = [recent_batch([os.urandom(100_000)])] * BATCHES
    produce(address, log)
    broker.stop()
    broker.start()
    broker.wait_ready(TIMEOUT_S)
    with Connection(address, TIMEOUT_S) as connection:
        wanted = [{"name": "bulk", "partitions": [{"index": index, "timestamp": -1} for index in range(PARTITIONS)]}]
        eventually("all partitions serve", lambda: not any(
            row["error_code"] for row in connection.ask("ListOffsets", 2, topics=wanted)["topics"][0]["partitions"]),
            TIMEOUT_S)

    def disk_read_bytes() -> int:
        return int(Path(f"/proc/{broker.pid()}/io").read_text().split("read_bytes:")[1].split()[0])

    for readers, at_once in ((4, 1), (100, 100)):
        evict(broker.data)
        before = disk_read_bytes()
        with ThreadPoolExecutor(at_once) as pool:
            for reader in [pool.submit(expect_log, address, 0, log) for _ in range(readers)]:
                reader.result()
        if not (read_bytes := disk_read_bytes() - before):
            pytest.skip("the data directory is not on a disk")
        assert read_bytes < 1.5 * sum(map(len, log))
