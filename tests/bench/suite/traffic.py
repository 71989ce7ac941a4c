"""Workloads that write and read records."""

import time
from collections.abc import Callable
from typing import Any, ClassVar

from cluster import ClusterError

from suite import generators, systems, topics
from suite.generators import Figures
from suite.workload import CPU, PRODUCE_LATENCY, RATE, Metric, Workload, prefixed

PARTITIONS = 12
END_TO_END_LATENCY = (
    Metric("end_to_end_p50_ms", "End-to-end latency p50, ms", charted=True),
    Metric("end_to_end_p99_ms", "End-to-end latency p99, ms", charted=True),
)


class Latency(Workload):
    """One 1 KiB record at a time."""

    name = "latency"
    metrics = (*PRODUCE_LATENCY, Metric("p999_ms", "Produce latency p99.9, ms"))

    def prepare(self) -> None:
        self.topic = self.system.create_topic(self.name, PARTITIONS)

    def sample(self) -> Figures:
        return generators.run("bench_load", self.system, self.wait, topic=self.topic, do="ask")


class Write(Workload):
    """1 KiB records at full speed over 12 partitions, and reading them back."""

    name = "write"
    starts_empty = True
    record_bytes = 1024
    metrics = (
        Metric("mb_per_s", "Write, MB/s", higher_is_better=True, charted=True),
        Metric("cpu_s_per_million", "Write, CPU-seconds per million records", charted=True),
        Metric("client_cpu_s_per_million", "Write, the client's CPU-seconds per million records"),
        Metric("amplification", "Bytes written to disk per byte of payload"),
        Metric("read_mb_per_s", "Read, MB/s", higher_is_better=True, charted=True),
        Metric("read_cpu_s_per_million", "Read, CPU-seconds per million records", charted=True),
    )

    def sample(self) -> Figures:
        system = self.system
        load = {"topic": system.create_topic(self.name, PARTITIONS), "bytes": self.record_bytes}
        system.wait_until_quiet()
        written_before = system.written_bytes()
        figures = generators.run("bench_load", system, self.wait, do="write", warm_up=1, **load)
        system.wait_until_quiet()
        records = topics.offsets(system.bootstrap, load["topic"])
        figures["amplification"] = (system.written_bytes() - written_before) / (records * self.record_bytes)
        figures |= prefixed("read", generators.run("bench_load", system, do="read", records=records, **load))
        return figures


class Tiny(Write):
    """100 B records at full speed over 12 partitions, and reading them back."""

    name = "tiny"
    record_bytes = 100


class Paced(Workload):
    """A workload at a fixed rate. `load` has the options of bench_paced."""

    load: ClassVar[dict[str, Any]]

    def prepare(self) -> None:
        self.topic = self.system.create_topic(self.name, self.load["partitions"])

    def load_during(self, meanwhile: Callable[[], None]) -> Figures:
        rate = min(self.load["rate"], self.sized(self.load["rate"], smoke=5000))
        return generators.run("bench_paced", self.system, meanwhile, topic=self.topic, **self.load | {"rate": rate})

    def sample(self) -> Figures:
        return self.load_during(self.wait)


class Small(Paced):
    """2,000 records/s of 200 B over 100 partitions."""

    name = "small"
    load = {"partitions": 100, "rate": 2000, "bytes": 200}
    metrics = (CPU, *PRODUCE_LATENCY, RATE)


class Keyed(Paced):
    """50 producers with keyed records."""

    name = "keyed"
    load = {"partitions": 48, "rate": 2500, "producers": 50, "keyed": True, "follow": True}
    metrics = (*END_TO_END_LATENCY, CPU, RATE)


class Backlog(Paced):
    """A consumer drains a backlog from disk while a producer continues."""

    name = "backlog"
    load = {"partitions": PARTITIONS, "rate": 20_000, "follow": True}
    metrics = (Metric("drain_mb_per_s", "Backlog drained, MB/s", higher_is_better=True, charted=True),
               *END_TO_END_LATENCY, RATE)
    RECORDS_PER_SECOND = 150_000  # of --seconds

    def prepare(self) -> None:
        super().prepare()
        records = self.sized(int(self.RECORDS_PER_SECOND * self.options.seconds), smoke=20_000)
        self.backlog = {"topic": self.topic, "records": records}
        generators.run("bench_load", self.system, do="fill", **self.backlog)

    def sample(self) -> Figures:
        drained: Figures = {}

        def drain() -> None:
            drained.update(generators.run("bench_load", self.system, do="read", **self.backlog))

        self.system.evict_page_cache()
        figures = self.load_during(drain)
        return figures | prefixed("drain", drained)


class Retention(Paced):
    """Steady state, with retention deleting segments."""

    name = "retention"
    load = {"partitions": PARTITIONS, "rate": 30_000, "follow": True}
    metrics = (*END_TO_END_LATENCY, CPU, RATE)
    needs_own_cluster = True
    settings = (f"brokers:log.retention.check.interval.ms={systems.RETENTION_CHECK_MS}",)
    SEGMENT_KIB, RETENTION_KIB = 4096, 8192

    def prepare(self) -> None:
        segment_kib, retention_kib = (self.sized(kib, smoke=1024) for kib in (self.SEGMENT_KIB, self.RETENTION_KIB))
        configs = {"segment.bytes": segment_kib << 10, "retention.bytes": retention_kib << 10}
        self.topic = self.system.create_topic(self.name, PARTITIONS, configs)
        records = PARTITIONS * (retention_kib + segment_kib)
        generators.run("bench_load", self.system, do="fill", topic=self.topic, records=records)

    def wait(self) -> None:
        """Covers several of each partition's segments."""
        time.sleep(3 * max(self.options.seconds, systems.RETENTION_CHECK_MS / 1000))

    def sample(self) -> Figures:
        start_before = topics.offsets(self.system.bootstrap, self.topic, topics.EARLIEST)
        figures = super().sample()
        figures["deleted"] = topics.offsets(self.system.bootstrap, self.topic, topics.EARLIEST) - start_before
        if not figures["deleted"]:
            raise ClusterError("retention deleted nothing during the sample; raise --seconds")
        return figures
