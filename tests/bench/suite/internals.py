"""Workloads that explain Flotilla's figures: how many records share a sync, and the system calls of a Produce."""

import time

from cluster import eventually
from hosts import system_calls

from suite import generators, systems, topics
from suite.generators import Figures
from suite.workload import Metric, Workload, prefixed

PARTITION_COUNTS = (1, 12, 100)


class Sync(Workload):
    """Syncs at full speed, with 1, 12 and 100 partitions."""

    name = "sync"
    runs_on = (systems.FLOTILLA, systems.RELEASE)
    starts_empty = True
    metrics = tuple(metric for count in PARTITION_COUNTS for metric in (
        Metric(f"{count}_syncs_per_s", f"Syncs/s, topic of {count}"),
        Metric(f"{count}_records_per_sync", f"Records per sync, topic of {count}", higher_is_better=True),
    ))

    def sample(self) -> Figures:
        figures: Figures = {}
        for count in PARTITION_COUNTS:
            figures |= prefixed(str(count), self.write(count))
        return figures

    def write(self, partitions: int) -> Figures:
        system, figures = self.system, {}
        assert isinstance(system, systems.Flotilla)

        def count_syncs() -> None:
            before, began = system.metric("log_syncs_total"), time.monotonic()
            self.wait()
            eventually("a sync has finished", lambda: system.metric("log_syncs_total") > before, topics.TIMEOUT_S)
            figures["syncs_per_s"] = (system.metric("log_syncs_total") - before) / (time.monotonic() - began)

        topic = system.create_topic(f"{self.name}-{partitions}", partitions)
        written = generators.run("bench_load", system, count_syncs, do="write", topic=topic, partitions=partitions,
                                 warm_up=1)
        figures["records_per_sync"] = topics.REPLICAS * written["records_per_s"] / figures["syncs_per_s"]
        return figures


class Calls(Workload):
    """System calls of the leader, with one record at a time."""

    name = "calls"
    runs_on = (systems.FLOTILLA, systems.RELEASE)
    metrics = (Metric("calls", "System calls per Produce on the leader"),)
    RECORDS = 2000

    def prepare(self) -> None:
        self.topic = self.system.create_topic(self.name, 1)

    def sample(self) -> Figures:
        leader = self.system.broker(topics.leaders(self.system.bootstrap, self.topic)[0])
        with system_calls.counted([leader.pid()]) as calls:
            figures = generators.run("bench_load", self.system, do="ask", topic=self.topic, partitions=1,
                                     records=self.sized(self.RECORDS))
        return {"calls": calls.total() / figures["all_records"]}
