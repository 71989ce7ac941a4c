"""Workloads with many partitions: creating them, writing to them, keeping them, and restarting their broker."""

import time
from collections.abc import Callable

import processes

from suite import generators, systems, topics, traffic
from suite.generators import Figures
from suite.workload import Metric, Workload, prefixed

SETTLE_S = 12  # until the indexes of new logs are synced
IDLE_SAMPLE_FACTOR = 5  # times --seconds, because idle processes do most of their work in rare bursts
IDLE_CPU = Metric("cpu_percent", "Idle: CPU, % of a core", charted=True)
IDLE_MEMORY = Metric("memory_mib", "Idle: resident memory, MiB", charted=True)
IDLE_ELECTIONS = Metric("elections", "Idle: elections", summarize=max)


class Wide(Workload):
    """Creating 1,000 partitions, and 2,000 records/s of 200 B over them."""

    name = "wide"
    runs_on = systems.UNSYNCED_KAFKA
    starts_empty = True
    load = {**traffic.Small.load, "partitions": 1000}
    metrics = (*traffic.Small.metrics, Metric("created_s", "Creation until CreateTopics responds, s"),
               Metric("serving_s", "Creation until every partition serves, s", charted=True))

    def sample(self) -> Figures:
        load = self.load | {"partitions": self.sized(self.load["partitions"])}
        began = time.monotonic()
        topic = self.system.request_topic(self.name, load["partitions"])
        figures = {"created_s": time.monotonic() - began}
        topics.offsets(self.system.bootstrap, topic)
        figures["serving_s"] = time.monotonic() - began
        return figures | generators.run("bench_paced", self.system, self.wait, topic=topic, **load)


class Idle(Workload):
    """A topic of `partitions` partitions, to which no client writes."""

    partitions: int
    needs_warm_jvm = False
    needs_quiet = False

    def prepare(self) -> None:
        self.topic = self.system.create_topic(self.name, self.options.size or self.sized(self.partitions))
        self.settled_at = time.monotonic() + self.sized(SETTLE_S)

    def elections(self) -> float | None:
        return self.system.metric("raft_elections_total") if isinstance(self.system, systems.Flotilla) else None

    def watch(self, pass_time: Callable[[], None]) -> Figures:
        time.sleep(max(0, self.settled_at - time.monotonic()))
        elections_before = self.elections()
        cpu_before_s, began = self.system.cpu_s(), time.monotonic()
        while time.monotonic() - began < IDLE_SAMPLE_FACTOR * self.options.seconds:
            pass_time()
        figures = {"cpu_percent": 100 * (self.system.cpu_s() - cpu_before_s) / (time.monotonic() - began),
                   "memory_mib": self.system.memory_mib()}
        if elections_before is not None:
            figures["elections"] = (self.elections() or 0) - elections_before
        return figures


class Rest(Idle):
    """1,100 idle partitions, without and with consumers that wait on all of them."""

    name = "rest"
    partitions = 1100
    runs_on = (systems.FLOTILLA, systems.RELEASE, systems.KAFKA)
    metrics = (IDLE_CPU, Metric("waiting_cpu_percent", "Consumers waiting: CPU, % of a core", charted=True),
               IDLE_MEMORY, IDLE_ELECTIONS)

    def sample(self) -> Figures:
        figures = self.watch(self.wait)
        with topics.waiting_consumers(self.system.bootstrap, self.topic) as fetch:
            return figures | prefixed("waiting", self.watch(fetch))


class Lifecycle(Rest):
    """The time and the CPU to create 1,100 idle partitions, and to stop and restart their broker."""

    name = "idle"
    runs_on = systems.FLOTILLAS
    starts_empty = True
    accepts = ("size",)
    STEPS = {"create": "Creation", "term": "Exit after SIGTERM", "start": "Start after SIGTERM",
             "kill": "Exit after kill -9", "recover": "Start after kill -9"}
    metrics = (*Rest.metrics, *(Metric(f"{step}_{key}", f"{title}, {unit}") for step, title in STEPS.items()
                                for key, unit in (("s", "s"), ("cpu_s", "CPU-seconds"))))

    def cost_of(self, step: str, *actions: Callable[[], object]) -> Figures:
        cpu_before_s, began = self.system.cpu_s() + processes.exited_cpu_seconds(), time.monotonic()
        for action in actions:
            action()
        return {f"{step}_s": time.monotonic() - began,
                f"{step}_cpu_s": self.system.cpu_s() + processes.exited_cpu_seconds() - cpu_before_s}

    def sample(self) -> Figures:
        figures, broker = self.cost_of("create", self.prepare) | super().sample(), self.system.broker(1)
        for stop, send_signal, start in (("term", broker.terminate, "start"), ("kill", broker.kill, "recover")):
            figures |= self.cost_of(stop, send_signal, lambda: broker.child.wait(topics.TIMEOUT_S))
            figures |= self.cost_of(start, broker.start, lambda: broker.wait_ready(topics.TIMEOUT_S))
            topics.offsets(self.system.bootstrap, self.topic)
        return figures


class Large(Idle):
    """10,000 idle partitions, and stopping and restarting a broker that hosts them."""

    name = "large"
    partitions = 10_000
    runs_on = (systems.FLOTILLA,)
    metrics = (Metric(IDLE_CPU.key, IDLE_CPU.title), Metric(IDLE_MEMORY.key, IDLE_MEMORY.title), IDLE_ELECTIONS,
               Metric("stop_s", "SIGTERM until the broker has exited, s"),
               Metric("restart_s", "Start after kill -9 until the broker is ready, s"))
    samples_taken = 0

    def prepare(self) -> None:
        """Some partitions start with another leader than the preferred one, and each return is an election.

        `cluster status --wait` does not wait for a return that busy brokers have refused twice."""
        super().prepare()
        topics.wait_until_preferred_replicas_lead(self.system.bootstrap, self.topic)
        self.settled_at = time.monotonic() + self.sized(SETTLE_S)

    def rounds(self) -> int:
        """All idle samples come first, because the cluster would have to settle again after a restart."""
        return 2 * self.options.rounds

    def sample(self) -> Figures:
        self.samples_taken += 1
        if self.samples_taken <= self.options.rounds:
            return self.watch(self.wait)
        return self.stop_and_restart(self.samples_taken % topics.REPLICAS + 1)

    def stop_and_restart(self, node_id: int) -> Figures:
        broker = self.system.broker(node_id)
        began = time.monotonic()
        broker.stop(topics.TIMEOUT_S)
        figures = {"stop_s": time.monotonic() - began}
        self.system.restart(node_id)
        broker.kill()
        began = time.monotonic()
        broker.start()
        broker.wait_ready(topics.TIMEOUT_S)
        figures["restart_s"] = time.monotonic() - began
        self.system.restart(node_id)
        return figures
