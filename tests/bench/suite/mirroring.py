"""Workloads in which the system is the target of a mirror. Each starts a source with one broker."""

import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, ClassVar

from cluster import TestCluster, eventually
from servers.apache_kafka import ApacheKafka

from suite import generators, mirror_maker, partitions, systems, topics, traffic
from suite.generators import Figures
from suite.workload import CPU, RATE, Metric, Workload, prefixed

POLL_S = 0.02
TIMEOUT_S = 900


class Mirroring(Workload):
    runs_on: ClassVar[Sequence[str]] = (systems.FLOTILLA,)
    system: systems.Flotilla
    source: Any

    def new_directory(self) -> Path:
        return Path(self.resources.enter_context(tempfile.TemporaryDirectory(prefix="flotilla-bench-source-")))

    def start_flotilla_source(self) -> None:
        source = TestCluster(self.new_directory() / "source", 1, 1, binaries=self.system.binaries)
        self.source = self.resources.enter_context(source)

    def mirror(self, *words: str) -> None:
        self.system.cluster.flotilla("mirror", *words, "--timeout", f"{TIMEOUT_S}s", seconds=TIMEOUT_S)

    def create_mirror(self, topic: str) -> None:
        """The mirror has the name of its topic."""
        self.mirror("create", topic, self.source.bootstrap, "--topic", topic, "--wait")


class Copy(Mirroring):
    """A mirror copies a backlog from Kafka, beside MirrorMaker 2 and a producer."""

    name = "copy"
    needs_java = True
    scales = "backlog"
    metrics = (
        Metric("mirror_mb_per_s", "Mirror, MB/s", higher_is_better=True),
        Metric("mirror_maker_mb_per_s", "MirrorMaker 2, MB/s", higher_is_better=True),
        Metric("produce_mb_per_s", "A producer of the same records, MB/s", higher_is_better=True),
        Metric("mirror_cpu_s_per_gb", "Mirror: the cluster's CPU-seconds per GB"),
        Metric("mirror_maker_cpu_s_per_gb", "MirrorMaker 2: its own and the cluster's CPU-seconds per GB"),
        Metric("mirror_maker_own_cpu_s_per_gb", "MirrorMaker 2: its own alone"),
        Metric("produce_cpu_s_per_gb", "A producer: the cluster's CPU-seconds per GB"),
    )
    RECORD_BYTES = 1024
    WARM_UP_ROUNDS = 6
    WARM_UP_RECORDS = 300_000
    CONFIGS = {"segment.bytes": 16 << 20}  # Trimming then frees the disk.

    def prepare(self) -> None:
        directory = self.new_directory()
        self.source = self.resources.enter_context(
            ApacheKafka(directory / "kafka", 1, systems.KAFKA_SETTINGS | {"min.insync.replicas": 1},
                        self.options.kafka_libs, systems.KAFKA_JVM))
        self.resources.callback(self.source["broker1"].kill)  # A clean stop takes many seconds.
        self.end = 0  # the sum of the source's end offsets
        topics.create(self.source.bootstrap, self.name, traffic.PARTITIONS, self.CONFIGS, replicas=1)
        self.system.create_topic("produced", traffic.PARTITIONS, self.CONFIGS)
        self.worker = mirror_maker.MirrorMaker(directory, self.source.bootstrap, self.system.bootstrap, self.name)
        self.resources.callback(self.worker.close)
        self.worker_topic = mirror_maker.PREFIX + self.name
        self.create_mirror(self.name)
        for _ in range(self.sized(self.WARM_UP_ROUNDS)):
            self.add_backlog(self.sized(self.WARM_UP_RECORDS))
            self.wait_for_copy(self.worker_topic)
            self.wait_for_copy(self.name)
            self.trim()

    def add_backlog(self, records: int) -> None:
        generators.run("bench_load", self.system, do="fill", bootstrap=self.source.bootstrap, topic=self.name,
                       bytes=self.RECORD_BYTES, records=records)
        self.end = topics.offsets(self.source.bootstrap, self.name)

    def wait_for_copy(self, topic: str) -> None:
        eventually(f"{topic} is copied", lambda: topics.offsets(self.system.bootstrap, topic) >= self.end, TIMEOUT_S,
                   POLL_S)

    def trim(self) -> None:
        topics.trim(self.source.bootstrap, self.name)
        topics.trim(self.system.bootstrap, self.worker_topic)
        eventually("the mirror has followed the log start",
                   lambda: topics.offsets(self.system.bootstrap, self.name, topics.EARLIEST) == self.end, TIMEOUT_S)

    def time_copy(self, topic: str, start: Callable[[], None], own_cpu_s: Callable[[], float] = float) -> Figures:
        """The clock starts when the copier has been told to continue, so the time includes its connecting."""
        self.system.wait_until_quiet()
        gigabytes = (self.end - topics.offsets(self.system.bootstrap, topic)) * self.RECORD_BYTES / 1e9
        cluster_before_s, own_before_s = self.system.cpu_s(), own_cpu_s()
        start()
        began = time.monotonic()
        self.wait_for_copy(topic)
        seconds, own_s = time.monotonic() - began, own_cpu_s() - own_before_s
        self.system.wait_until_quiet()
        return {"mb_per_s": 1000 * gigabytes / seconds, "own_cpu_s_per_gb": own_s / gigabytes,
                "cpu_s_per_gb": (own_s + self.system.cpu_s() - cluster_before_s) / gigabytes}

    def time_producer(self, records: int) -> Figures:
        self.system.wait_until_quiet()
        cpu_before_s = self.system.cpu_s()
        figures = generators.run("bench_load", self.system, do="fill", topic="produced", bytes=self.RECORD_BYTES,
                                 records=records)
        self.system.wait_until_quiet()
        cpu_s = self.system.cpu_s() - cpu_before_s
        topics.trim(self.system.bootstrap, "produced")
        return {"mb_per_s": figures["mb_per_s"], "cpu_s_per_gb": cpu_s / (records * self.RECORD_BYTES / 1e9)}

    def sample(self) -> Figures:
        records = self.scaled(int(traffic.Backlog.RECORDS_PER_SECOND * self.options.seconds))
        self.worker.suspend()
        self.mirror("pause", self.name)
        figures = prefixed("produce", self.time_producer(records))
        self.add_backlog(records)
        figures |= prefixed("mirror", self.time_copy(self.name, lambda: self.mirror("resume", self.name)))
        figures |= prefixed("mirror_maker", self.time_copy(self.worker_topic, self.worker.resume, self.worker.cpu_s))
        self.trim()
        return figures


class Lag(Mirroring):
    """A mirror follows 2,000 records/s of 200 B over 12 partitions."""

    name = "lag"
    scales = "rate"
    load = {**traffic.Small.load, "partitions": traffic.PARTITIONS, "linger_ms": 0, "follow": True}
    metrics = (
        Metric("end_to_end_p50_ms", "From the source's producer to the mirror's consumer p50, ms"),
        Metric("end_to_end_p99_ms", "From the source's producer to the mirror's consumer p99, ms"),
        Metric("p99_ms", "Produce latency at the source p99, ms"),
        CPU, RATE,
    )

    def prepare(self) -> None:
        self.start_flotilla_source()
        topics.create(self.source.bootstrap, self.name, self.load["partitions"], {}, replicas=1)
        self.create_mirror(self.name)

    def sample(self) -> Figures:
        return generators.run("bench_paced", self.system, self.wait, bootstrap=self.source.bootstrap,
                              follow_at=self.system.bootstrap, topic=self.name,
                              **self.load | {"rate": self.scaled(self.load["rate"])})


class Standby(Mirroring, partitions.Idle):
    """1,000 idle mirrored partitions, their promotion and their failover."""

    name = "standby"
    starts_empty = True
    scales = "partitions"
    metrics = (
        Metric("mirrored_cpu_percent", "Idle and mirrored: CPU, % of a core"),
        Metric("extra_cpu_percent", "The same, less that of ordinary partitions"),
        Metric("awake", "Idle and mirrored: replicas that are awake", summarize=max),
        Metric("promote_s", "Promotion after a last record, until all partitions are writable, s"),
        Metric("failover_s", "Failover, until all partitions are writable, s"),
    )
    PARTITIONS = 1000

    def mirror_new_topic(self, topic: str) -> None:
        topics.create(self.source.bootstrap, topic, self.scaled(self.PARTITIONS), {}, replicas=1)
        topics.produce_to_all(self.source.bootstrap, topic)
        self.create_mirror(topic)

    def idle_cpu_percent(self) -> float:
        self.settled_at = time.monotonic() + self.sized(partitions.SETTLE_S)
        return self.watch(self.wait)["cpu_percent"]

    def seconds_until_writable(self, topic: str, *command: str) -> float:
        began = time.monotonic()
        self.mirror(*command)
        topics.produce_to_all(self.system.bootstrap, topic)
        return time.monotonic() - began

    def sample(self) -> Figures:
        with self.resources:
            self.start_flotilla_source()
            self.mirror_new_topic("promoted")
            figures = {"mirrored_cpu_percent": self.idle_cpu_percent(),
                       "awake": self.system.metric("raft_replicas") - self.system.metric("raft_replicas_asleep")}
            topics.produce_until_acknowledged(self.source.bootstrap, "promoted", 0)
            figures["promote_s"] = self.seconds_until_writable("promoted", "promote", "promoted", "--wait",
                                                               "--leave-source-writable")
            self.mirror("delete", "promoted")
            figures["extra_cpu_percent"] = figures["mirrored_cpu_percent"] - self.idle_cpu_percent()
            self.mirror_new_topic("failed")
            self.source["broker1"].kill()
            time.sleep(self.sized(partitions.SETTLE_S))
            figures["failover_s"] = self.seconds_until_writable("failed", "failover", "failed")
        return figures
