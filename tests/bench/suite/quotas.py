"""How closely a quota holds a client that offers ten times as much, and what that costs another client."""

import contextlib
import multiprocessing
import time
from collections.abc import Callable, Iterator
from typing import Any

from cluster import eventually
from confluent_kafka import Consumer, Producer, TopicPartition

from suite import generators
from suite.generators import Figures
from suite.workload import Metric, OneController, prefixed

MIB = 1 << 20
RECORD = b"x" * 10240
BURST_SECONDS = 10
SAMPLE_FACTOR = 10  # times --seconds, because a throttled client moves its data in bursts


def produce(bootstrap: str, quota: int, moved_bytes: Any) -> None:
    def on_delivery(error: object, _: object) -> None:
        moved_bytes.value += 0 if error else len(RECORD)

    producer = Producer({"bootstrap.servers": bootstrap, "client.id": "heavy", "batch.size": 100000,
                         "queue.buffering.max.kbytes": 65536})
    begun, offered = time.monotonic(), 0
    while True:
        while offered < (time.monotonic() - begun) * 10 * quota:
            offered += len(RECORD)
            with contextlib.suppress(BufferError):
                producer.produce("heavy", RECORD, on_delivery=on_delivery)
        producer.poll(0.005)


def consume(bootstrap: str, _quota: int, moved_bytes: Any) -> None:
    consumer = Consumer({"bootstrap.servers": bootstrap, "client.id": "heavy", "group.id": "unused",
                         "enable.auto.commit": False, "max.partition.fetch.bytes": 200000})
    consumer.assign([TopicPartition("heavy", 0, 0)])
    while True:
        if (message := consumer.poll(1)) is not None:
            moved_bytes.value += len(message)


@contextlib.contextmanager
def heavy_client(work: Callable[[str, int, Any], None], bootstrap: str, quota: int) -> Iterator[Any]:
    moved_bytes = multiprocessing.Value("q", 0, lock=False)
    process = multiprocessing.get_context("fork").Process(target=work, args=(bootstrap, quota, moved_bytes))
    process.start()
    try:
        eventually("the burst is used up", lambda: moved_bytes.value > (BURST_SECONDS + 3) * quota, 60)
        yield moved_bytes
    finally:
        process.kill()
        process.join()


class Quotas(OneController):
    """A producer and a consumer exceed a quota of 1 MiB/s, beside a neighbor without a quota."""

    name = "quotas"
    starts_empty = True
    accepts = ("size",)
    metrics = (Metric("p99_ms", "The neighbor's p99 alone, ms"), *(
        Metric(f"{client}_{key}", f"Throttled {client}: {title}") for client in ("producer", "consumer")
        for key, title in (("mib_per_s", "MiB/s"), ("percent", "% of the quota"), ("p99_ms", "the neighbor's p99, ms"))
    ))

    def wait(self) -> None:
        time.sleep(SAMPLE_FACTOR * self.options.seconds)

    def neighbor_p99_ms(self) -> float:
        return generators.run("bench_load", self.system, self.wait, do="ask", topic="neighbor", partitions=1,
                              records=1_000_000)["p99_ms"]

    def throttle(self, work: Callable[[str, int, Any], None], quota: int) -> Figures:
        with heavy_client(work, self.system.bootstrap, quota) as moved_bytes:
            began, before = time.monotonic(), moved_bytes.value
            p99_ms = self.neighbor_p99_ms()
            rate = (moved_bytes.value - before) / (time.monotonic() - began)
        return {"mib_per_s": rate / MIB, "percent": 100 * rate / quota, "p99_ms": p99_ms}

    def sample(self) -> Figures:
        cluster, quota = self.system.cluster, (self.options.size or 1) * MIB
        for topic in ("heavy", "neighbor"):
            cluster.flotilla("topic", "create", topic, "--wait")
        cluster.flotilla("quota", "set", "--client-id", "heavy", f"producer_byte_rate={quota}",
                         f"consumer_byte_rate={quota}")
        figures = {"p99_ms": self.neighbor_p99_ms()} | prefixed("producer", self.throttle(produce, quota))
        backlog_bytes = int(SAMPLE_FACTOR * self.options.seconds + BURST_SECONDS) * quota
        cluster.flotilla("produce", "heavy", stdin=(RECORD.decode() + "\n") * (backlog_bytes // len(RECORD)))
        return figures | prefixed("consumer", self.throttle(consume, quota))
