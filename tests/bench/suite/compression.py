"""Workloads whose producers compress, so that the leader has to decompress every batch to validate it."""

from suite import disks, generators, java_defaults, traffic
from suite.generators import Figures
from suite.workload import Workload


class Lz4(Workload):
    """librdkafka compresses 1 KiB records with lz4, at full speed over 12 partitions."""

    name = "lz4"  # also the codec
    starts_empty = True
    metrics = disks.WRITE_METRICS

    def sample(self) -> Figures:
        topic = self.system.create_topic(self.name, traffic.PARTITIONS)
        self.system.wait_until_quiet()
        return generators.run("bench_load", self.system, self.wait, topic=topic, do="write", warm_up=1, codec=self.name)


class Zstd(Lz4):
    """The workload lz4 with zstd."""

    name = "zstd"


class JavaLz4(java_defaults.JavaKeyed):
    """The workload java-keyed with lz4."""

    name = "java-lz4"
    producer_settings = ("compression.type=lz4",)


class JavaZstd(java_defaults.JavaKeyed):
    """The workload java-keyed with zstd."""

    name = "java-zstd"
    producer_settings = ("compression.type=zstd",)


ALL = (Lz4, Zstd, JavaLz4, JavaZstd)
