"""Workloads that give each broker a disk of its own, whose limits --disk-limits states."""

import statistics
import subprocess
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import ClassVar

from suite import generators, java_defaults, machine, systems, traffic
from suite.generators import Figures
from suite.workload import PRODUCE_LATENCY, Metric, Workload

# Flotilla takes up to four seconds to notice that its journal does not suit the disk.
WARM_UP_S = 6
# Unsynced Kafka accepts several times the disk's bandwidth, so a shorter load gives the disk as much work.
UNSYNCED_SHORTENING = 4
METRICS = (Metric("payload_percent", "Share of the bandwidth that becomes payload, %", higher_is_better=True),
           Metric("mb_per_s", "Written, MB/s", higher_is_better=True))
COSTS = (Metric("requests_per_mb", "Requests to a disk per MB of payload"),
         Metric("amplification", "Bytes written to a disk per byte of payload"),
         Metric("slow_verdicts", "Times that a broker was called slow"))


def sync_file_system(folder: Path) -> None:
    subprocess.run(["sync", "--file-system", folder], check=True)


class OnLimitedDisks(Workload):
    runs_on: ClassVar[Sequence[str]] = systems.ALL
    metrics: ClassVar[Sequence[Metric]] = METRICS
    needs_disks = True
    needs_own_cluster = True
    starts_empty = True

    def write(self, warm_up_s: int, seconds: float) -> Figures:
        raise NotImplementedError

    def written_mb(self) -> float:
        """The mean of the disks."""
        return statistics.mean(map(machine.disk_written_bytes, self.system.disks)) / 1e6

    def unsynced_mb_per_s(self) -> float:
        """In a long run the kernel's writeback never pauses, so only the time in which the disks work counts."""
        seconds, before_mb = self.options.seconds / UNSYNCED_SHORTENING, self.written_mb()
        accepted_mb = self.write(0, seconds)["mb_per_s"] * seconds
        disk_s, ended = (self.written_mb() - before_mb) / self.options.disk_limits.mb_per_s, time.monotonic()
        with ThreadPoolExecutor() as pool:
            list(pool.map(sync_file_system, self.system.disks))
        return accepted_mb / max(seconds, disk_s + time.monotonic() - ended)

    def sample(self) -> Figures:
        if self.system.name == systems.KAFKA:
            figures = {"mb_per_s": self.unsynced_mb_per_s()}
        else:
            figures = self.write(self.sized(WARM_UP_S), self.options.seconds)
        return figures | {"payload_percent": 100 * figures["mb_per_s"] / self.options.disk_limits.mb_per_s}


class LimitedJava(OnLimitedDisks, java_defaults.JavaLoad):
    """Java's default producer on limited disks: no keys, 12 partitions."""

    name = "limited-java"

    def write(self, warm_up_s: int, seconds: float) -> Figures:
        self.topic = self.system.create_topic(self.name, self.sized(self.partitions, smoke=3))
        return self.load(warm_up_s, seconds)


class LimitedKeyed(LimitedJava):
    """The workload limited-java with keys, over 100 partitions."""

    name = "limited-keyed"
    mode = "keyed"
    partitions = 100


class LimitedBurst(LimitedKeyed):
    """The workload limited-keyed, after the same producer has used 28 % of the bandwidth for 20 s."""

    name = "limited-burst"
    runs_on = systems.FLOTILLAS
    metrics = (*METRICS, *COSTS)
    steady_s, steady_share = 20, 0.28

    def counters(self) -> Figures:
        requests = statistics.mean(machine.disk_requests(disk) or 0 for disk in self.system.disks)
        return super().counters() | {"requests_per_mb": requests * 1e6 / self.record_bytes,
                                     "amplification": self.written_mb() * 1e6 / self.record_bytes}

    def slow_verdicts(self) -> int:
        brokers = (self.system.broker(1 + i) for i in range(len(self.system.disks)))
        return sum(broker.log.read_text().count("broker is much slower than its peers") for broker in brokers)

    def write(self, warm_up_s: int, seconds: float) -> Figures:
        self.topic = self.system.create_topic(self.name, self.sized(self.partitions, smoke=3))
        before = self.slow_verdicts()
        self.rate = int(self.steady_share * self.options.disk_limits.mb_per_s * 1e6 / self.record_bytes)
        self.load(0, self.sized(self.steady_s))
        self.rate = 0
        return self.load(warm_up_s, seconds) | {"slow_verdicts": self.slow_verdicts() - before}


class LimitedWide(LimitedBurst):
    """The workload limited-burst over 1,000 partitions, whose steady load uses 8 % of the bandwidth for 10 s."""

    name = "limited-wide"
    partitions = 1000
    steady_s, steady_share = 10, 0.08


class LimitedNarrow(LimitedJava):
    """The workload limited-java over 3 partitions."""

    name = "limited-narrow"
    partitions = 3


class LimitedBulk(OnLimitedDisks):
    """librdkafka's large batches on limited disks, over 12 partitions."""

    name = "limited-bulk"

    def write(self, warm_up_s: int, seconds: float) -> Figures:
        topic = self.system.create_topic(self.name, traffic.PARTITIONS)
        return generators.run("bench_load", self.system, lambda: time.sleep(seconds), do="write", warm_up=warm_up_s,
                              topic=topic)


class CatchUp(OnLimitedDisks, java_defaults.JavaLoad):
    """A consumer reads a backlog from limited disks, while Java's producer writes at half of their bandwidth."""

    name = "limited-catch-up"
    runs_on = systems.FLOTILLAS
    metrics = (Metric("kept_percent", "The producer keeps this share of its rate, %", higher_is_better=True),
               Metric("read_mb_per_s", "The consumer reads, MB/s", higher_is_better=True),
               Metric("rest_percent", "Its share of the bandwidth that the writes leave, %", higher_is_better=True),
               *PRODUCE_LATENCY)

    def sample(self) -> Figures:
        """The consumer reads from all three disks, so the backlog is twice what one disk can deliver in a sample."""
        system, bytes_per_s = self.system, self.options.disk_limits.mb_per_s * 1e6
        records = self.sized(int(2 * self.options.seconds * bytes_per_s / self.record_bytes))
        backlog = {"topic": system.create_topic("backlog", traffic.PARTITIONS), "records": records}
        generators.run("bench_load", system, do="fill", **backlog)
        system.evict_page_cache()
        self.topic = system.create_topic(self.name, traffic.PARTITIONS)
        self.rate = int(bytes_per_s / 2 / self.record_bytes)
        self.load(self.sized(2 * WARM_UP_S), 0.5)
        figures: Figures = {}

        def write() -> None:
            before, began = self.written_mb(), time.monotonic()
            figures.update(self.load(0, self.options.seconds / 2))
            written_mb_per_s = (self.written_mb() - before) / (time.monotonic() - began)
            figures["left_mb_per_s"] = len(system.disks) * (bytes_per_s / 1e6 - written_mb_per_s)

        read_mb_per_s = generators.run("bench_load", system, write, do="read", **backlog)["mb_per_s"]
        return figures | {"kept_percent": 100 * figures["records_per_s"] / self.rate, "read_mb_per_s": read_mb_per_s,
                          "rest_percent": 100 * read_mb_per_s / figures["left_mb_per_s"]}


ALL = (LimitedJava, LimitedKeyed, LimitedBurst, LimitedWide, LimitedNarrow, LimitedBulk, CatchUp)
