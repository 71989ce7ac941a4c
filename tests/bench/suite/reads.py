"""Workloads that measure what a record costs the servers when consumers read it."""

from collections.abc import Sequence
from typing import ClassVar

from suite import generators, systems
from suite.generators import Figures
from suite.traffic import PARTITIONS
from suite.workload import Metric, Workload, prefixed


class Read(Workload):
    """A consumer reads a backlog of 1 KiB records, from the page cache and from the disk."""

    name = "read"
    runs_on: ClassVar[Sequence[str]] = systems.UNSYNCED_KAFKA
    scales = "records"
    metrics: tuple[Metric, ...] = (
        Metric("cpu_s_per_million", "From the page cache: CPU µs per record", charted=True),
        Metric("mb_per_s", "From the page cache: MB/s", higher_is_better=True, charted=True),
        Metric("cold_cpu_s_per_million", "From the disk: CPU µs per record", charted=True),
        Metric("cold_mb_per_s", "From the disk: MB/s", higher_is_better=True),
    )
    RECORDS = 500_000

    def prepare(self) -> None:
        self.load = {"topic": self.system.create_topic(self.name, PARTITIONS), "records": self.scaled(self.RECORDS)}
        generators.run("bench_load", self.system, do="fill", **self.load)

    def read(self) -> Figures:
        return generators.run("bench_load", self.system, do="read", **self.load)

    def sample(self) -> Figures:
        self.system.evict_page_cache()
        cold = self.read()
        self.system.fill_page_cache()
        return prefixed("cold", cold) | self.read()


class ReadCost(Read):
    """The workload read beside the last release alone, and a backlog of one-record batches."""

    name = "read-cost"
    runs_on = systems.FLOTILLAS
    scales = ""
    metrics = (*Read.metrics, Metric("single_cpu_s_per_million", "One-record batches: CPU µs per record"),
               Metric("single_mb_per_s", "One-record batches: MB/s", higher_is_better=True))
    SINGLE_RECORDS = 200_000

    def prepare(self) -> None:
        """The large records come last, and displace the small ones from the brokers' memory."""
        self.single = {"topic": self.system.create_topic("single", PARTITIONS), "bytes": 200,
                       "records": self.sized(self.SINGLE_RECORDS)}
        generators.run("bench_load", self.system, do="fill", unbatched=True, **self.single)
        super().prepare()

    def sample(self) -> Figures:
        figures = super().sample()
        return figures | prefixed("single", generators.run("bench_load", self.system, do="read", **self.single))


class Fanout(Workload):
    """Five consumer groups follow a producer of 10,000 records/s of 1 KiB."""

    name = "fanout"
    runs_on = systems.UNSYNCED_KAFKA
    scales = "groups, and divides the rate likewise"
    metrics = (
        Metric("cpu_s_per_million", "linger.ms=5: CPU µs per record", charted=True),
        Metric("end_to_end_p50_ms", "linger.ms=5: end-to-end latency p50, ms", charted=True),
        Metric("batched_cpu_s_per_million", "linger.ms=50: CPU µs per record", charted=True),
        Metric("batched_end_to_end_p50_ms", "linger.ms=50: end-to-end latency p50, ms"),
    )
    GROUPS = 5
    RATE = 10_000

    def prepare(self) -> None:
        # The groups together read as many records at each scale. More would starve the generator's producer of CPU.
        rate = self.sized(self.RATE) // self.options.scale
        self.load = {"topic": self.system.create_topic(self.name, PARTITIONS), "rate": rate}

    def follow(self, linger_ms: int) -> Figures:
        return generators.run("bench_paced", self.system, self.wait, groups=self.scaled(self.GROUPS),
                              linger_ms=linger_ms, **self.load)

    def sample(self) -> Figures:
        """The cost of writing cannot be subtracted, because a busier machine writes larger batches."""
        return self.follow(5) | prefixed("batched", self.follow(50))
