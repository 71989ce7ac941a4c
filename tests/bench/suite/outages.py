"""Workloads that measure how long a cluster acknowledges nothing: after a kill, and at its start."""

import tempfile
import time
from pathlib import Path

import harness
from cluster import eventually
from servers.dev_cluster import dev_process, read_addresses

from suite import generators, systems, topics
from suite.generators import Figures
from suite.workload import Metric, Workload

ACTIVE_RATE = 2000
IDLE_PARTITIONS = 12
SHORTEST_GAP_MS = 5  # Batches are this far apart without any fault, so every failover is reported.
PROGRESS_AGE_MS = 200  # how old a progress report of faults_load can be


class Gap(Workload):
    """kill -9 of a broker that leads busy and idle partitions."""

    name = "gap"
    runs_on = (systems.FLOTILLA, systems.RELEASE, systems.KAFKA)
    needs_own_cluster = True
    needs_warm_jvm = False
    needs_quiet = False
    metrics = (
        Metric("busy_ms", "Busy partitions: median gap, ms", charted=True),
        Metric("busy_worst_ms", "Busy partitions: longest gap, ms", charted=True, summarize=max),
        Metric("busy_raw_worst_ms", "Busy partitions: longest gap of a raw Produce, ms", summarize=max),
        Metric("idle_ms", "Idle partition: median gap, ms"),
        Metric("idle_worst_ms", "Idle partition: longest gap, ms", summarize=max),
    )
    victim: int | None = None

    def rounds(self) -> int:
        """One kill takes Kafka about 20 seconds, with its restart."""
        kills = {systems.FLOTILLA: self.options.kills, systems.RELEASE: self.options.kills // 5}
        return min(self.options.kills, max(self.options.rounds, kills.get(self.system.name, 0)))

    def prepare(self) -> None:
        self.busy = self.system.create_topic("busy", harness.PARTITIONS)
        self.idle = self.system.create_topic("idle", IDLE_PARTITIONS)

    def sample(self) -> Figures:
        if self.victim:
            self.restart(self.victim)
        with tempfile.TemporaryDirectory() as directory:
            load = harness.Load(self.system.bootstrap, self.busy, Path(directory, "history"), rate=ACTIVE_RATE,
                                gap_ms=SHORTEST_GAP_MS)
            try:
                load.wait_more(ACTIVE_RATE // 5)
                self.wait_until_asleep()
                return self.kill_a_leader(load)
            finally:
                load.abandon()

    def restart(self, node_id: int) -> None:
        """Flotilla waits up to minutes before it returns leadership to a broker that keeps failing."""
        if isinstance(self.system, systems.Flotilla):
            self.system.broker(node_id).start()
            self.system.broker(node_id).wait_ready(topics.TIMEOUT_S)
            topics.elect_preferred_leaders(self.system.bootstrap)
        self.system.restart(node_id)

    def wait_until_asleep(self) -> None:
        system = self.system
        if isinstance(system, systems.Flotilla) and system.name == systems.FLOTILLA:
            eventually("the idle groups sleep",
                       lambda: system.metric("raft_replicas_asleep") >= IDLE_PARTITIONS * topics.REPLICAS)

    def kill_a_leader(self, load: harness.Load) -> Figures:
        bootstrap = self.system.bootstrap
        busy_leaders = topics.leaders(bootstrap, self.busy)
        idle_partition_of = {leader: partition for partition, leader in topics.leaders(bootstrap, self.idle).items()}
        self.victim = max(busy_leaders.values(), key=lambda leader: leader in idle_partition_of)
        load.take_gap()
        killed_at = time.monotonic()

        def elapsed_ms() -> float:
            return 1000 * (time.monotonic() - killed_at)

        self.system.broker(self.victim).kill()
        figures = {}
        if self.victim in idle_partition_of:
            topics.produce_until_acknowledged(bootstrap, self.idle, idle_partition_of[self.victim])
            figures["idle_ms"] = figures["idle_worst_ms"] = elapsed_ms()
        for partition in (partition for partition, leader in busy_leaders.items() if leader == self.victim):
            topics.produce_until_acknowledged(bootstrap, self.busy, partition)
        figures["busy_raw_worst_ms"] = elapsed_ms()
        eventually("all busy partitions acknowledge again",
                   lambda: load.gap_longest and load.silent_ms + PROGRESS_AGE_MS < elapsed_ms(),
                   topics.TIMEOUT_S, pause=0.01)
        figures["busy_ms"] = figures["busy_worst_ms"] = load.take_gap()
        return figures


class Start(Workload):
    """From the start of all six processes until the first record is acknowledged."""

    name = "start"
    runs_on = (systems.FLOTILLA, systems.RELEASE)
    metrics = (Metric("new_s", "A new cluster, with the creation of a topic, s"),
               Metric("again_s", "After kill -9 of all processes, s"))

    def sample(self) -> Figures:
        system = self.system
        assert isinstance(system, systems.Flotilla)
        system.clear()
        began = time.monotonic()
        system.launch()
        generators.run("bench_load", system, do="create", topic=self.name, partitions=1)
        topics.produce_until_acknowledged(system.bootstrap, self.name, 0)
        figures = {"new_s": time.monotonic() - began}
        for node in system.cluster.nodes.values():
            node.kill()
        began = time.monotonic()
        system.cluster.up(wait=False)
        topics.produce_until_acknowledged(system.bootstrap, self.name, 0)
        return figures | {"again_s": time.monotonic() - began}


class Startup(Workload):
    """`flotilla dev` starts in a new directory, stops, and starts again."""

    name = "startup"
    runs_on = systems.FLOTILLAS
    needs_cluster = False
    metrics = (Metric("new_ms", "Ready with an empty directory, ms (target 200)"),
               Metric("again_ms", "Ready after a restart, ms"), Metric("stop_ms", "Stopped after Ctrl-C, ms"))
    system: systems.Flotilla

    def start_and_stop_ms(self, directory: str) -> tuple[float, float]:
        began = time.perf_counter()
        with dev_process([self.system.binaries / "flotilla"], "--port", 0, "--dir", directory) as dev:
            read_addresses(dev)
            ready = time.perf_counter()
        return (ready - began) * 1000, (time.perf_counter() - ready) * 1000

    def sample(self) -> Figures:
        with tempfile.TemporaryDirectory(prefix="flotilla-bench-") as directory:
            new_ms, stop_ms = self.start_and_stop_ms(directory)
            return {"new_ms": new_ms, "stop_ms": stop_ms, "again_ms": self.start_and_stop_ms(directory)[0]}
