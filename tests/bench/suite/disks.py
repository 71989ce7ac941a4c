"""Bulk writes beside what the disk itself can do, also on a disk that is made slower."""

import tempfile
from argparse import Namespace
from collections.abc import Sequence
from pathlib import Path
from typing import ClassVar

from cluster import ClusterError, build_bin

from suite import generators, machine, systems, topics, traffic
from suite.generators import Figures
from suite.workload import Metric, Workload

WRITE_METRICS = (Metric("mb_per_s", "Written, MB/s", higher_is_better=True, charted=True),
                 Metric("cpu_s_per_million", "CPU µs per record", charted=True))


class OnSlowDisk(Workload):
    """Runs Flotilla under tests/lib/preload/slowdisk.c, with the settings in `disk`."""

    programs: ClassVar[Sequence[str]] = ("slowdisk",)
    disk: ClassVar[dict[str, str]]

    def __init__(self, system: systems.System, options: Namespace) -> None:
        super().__init__(system, options)
        library = build_bin(generators.PRESET).parent / "lib/slowdisk.so"
        if not library.exists():
            raise ClusterError(f"{library} is missing; build the target slowdisk")
        if isinstance(system, systems.Flotilla):
            system.environment.update(self.disk, LD_PRELOAD=str(library))
            self.resources.callback(system.environment.clear)


class Bulk(Workload):
    """Large batches at full speed over 12 partitions, beside eight synced writers."""

    name = "bulk"
    runs_on = systems.UNSYNCED_KAFKA
    starts_empty = True
    delay_s = 0.0
    metrics = (*WRITE_METRICS,
               Metric("disk_mb_per_s", "Eight synced writers, divided by three replicas, MB/s", higher_is_better=True))

    def sample(self) -> Figures:
        topic = self.system.create_topic(self.name, traffic.PARTITIONS)
        figures = generators.run("bench_load", self.system, self.wait, do="write", warm_up=1, topic=topic)
        if self.system.name == systems.FLOTILLA:
            self.system.wait_until_quiet()
            with tempfile.TemporaryDirectory(prefix="flotilla-bench-disk-") as directory:
                rate = machine.parallel_mb_per_s(Path(directory), self.options.seconds, self.delay_s)
            figures["disk_mb_per_s"] = rate / topics.REPLICAS
        return figures


class BulkDelayed(Bulk, OnSlowDisk):
    """The workload bulk, with 4 ms added to each direct write and each sync."""

    name = "bulk-delayed"
    delay_s = 0.004
    disk = {"SLOWDISK_LATENCY_US": f"{delay_s * 1e6:.0f}"}
