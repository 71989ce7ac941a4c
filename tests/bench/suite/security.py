"""Workloads with mutual TLS on every link."""

import contextlib
import json
import re
import subprocess

import processes
from cluster import HOST, ClusterError, eventually

from suite import generators, reads, systems, traffic
from suite.generators import Figures
from suite.workload import Metric, Workload, prefixed

NO_IO_THREADS = ("brokers:io_threads=0",)
LOOP_CPU = Metric("loop_cpu_s_per_million", "Event loops: CPU µs per record")
USER, PASSWORD = "storm", "a password for the benchmark"


class TlsWrite(Workload):
    """1 KiB records at full speed over 12 partitions, with TLS."""

    name = "tls-write"
    uses_tls = True
    runs_on = systems.UNSYNCED_KAFKA
    settings = NO_IO_THREADS
    starts_empty = True
    scales = "records"
    metrics: tuple[Metric, ...] = (
        Metric("cpu_s_per_million", "CPU µs per record", charted=True),
        Metric("mb_per_s", "MB/s", higher_is_better=True, charted=True),
        LOOP_CPU,
    )
    RECORDS, WARM_UP_RECORDS = 200_000, 80_000  # The warm-up fills the cache of recent entries.

    def sample(self) -> Figures:
        self.topic = self.system.create_topic(self.name, traffic.PARTITIONS)
        generators.run("bench_load", self.system, do="fill", topic=self.topic, records=self.sized(self.WARM_UP_RECORDS))
        return generators.run("bench_load", self.system, do="fill", topic=self.topic, records=self.scaled(self.RECORDS))


class TlsRead(reads.Read):
    """The workload read, with TLS."""

    name = "tls-read"
    uses_tls = True
    settings = NO_IO_THREADS
    metrics = (*reads.Read.metrics, LOOP_CPU)


class TlsLatency(traffic.Latency):
    """The workload latency, with TLS."""

    name = "tls-latency"
    uses_tls = True
    runs_on = systems.UNSYNCED_KAFKA
    settings = NO_IO_THREADS


class TlsThreads(TlsWrite):
    """Writing and reading with TLS and two I/O threads per broker."""

    name = "tls-threads"
    runs_on = systems.FLOTILLAS
    settings = ("brokers:io_threads=2",)
    metrics = (
        Metric("cpu_s_per_million", "CPU µs per record written"),
        Metric(LOOP_CPU.key, "Event loops: CPU µs per record written"),
        Metric("read_cpu_s_per_million", "CPU µs per record read"),
        Metric(f"read_{LOOP_CPU.key}", "Event loops: CPU µs per record read"),
    )

    def sample(self) -> Figures:
        written = super().sample()
        read = generators.run("bench_load", self.system, do="read", topic=self.topic, records=self.scaled(self.RECORDS))
        return written | prefixed("read", read)


class Logins(Workload):
    """500 clients log in at once with TLS and SCRAM, and certificates are rotated under load."""

    name = "logins"
    uses_tls = True
    runs_on = systems.FLOTILLAS
    settings = ("max.connections.per.ip=20000", "tls.groups=X25519")
    starts_empty = True
    scales = "clients and ACLs"
    metrics = (
        Metric("storm_s", "Until all clients have logged in, s"),
        Metric("storm_elections", "Elections meanwhile", summarize=max),
        Metric("storm_p99_factor", "A producer's p99 meanwhile, as a multiple of its usual one"),
        Metric("idle_kib", "Memory of an idle connection, KiB"),
        Metric("rotation_failures", "Producers that failed during a rotation", summarize=max),
        Metric("decision_us", "The slowest kind of ACL decision, µs"),
    )
    CLIENTS, ACLS = 500, 5000
    system: systems.Flotilla

    def sample(self) -> Figures:
        figures = {"idle_kib": self.idle_kib()}
        self.topic = self.system.create_topic(self.name, traffic.PARTITIONS)
        figures |= prefixed("storm", self.storm()) | {"rotation_failures": self.rotation_failures()}
        if self.system.name == systems.FLOTILLA:
            figures["decision_us"] = self.decision_us()
        return figures

    def idle_kib(self) -> float:
        """Needs a new broker, which has no freed memory to reuse."""
        cluster, clients = self.system.cluster, self.scaled(self.CLIENTS)
        with contextlib.ExitStack() as connections:
            def connect() -> float:
                connections.enter_context(cluster.wire("broker1", certs=cluster.admin)).ask("ApiVersions", 0)
                return processes.memory_mib(cluster["broker1"].pid())

            memory_mib = [connect() for _ in range(clients + 1)]
        return (memory_mib[-1] - memory_mib[0]) * 1024 / clients

    def log_in(self, clients: int) -> Figures:
        port = self.system.broker(1).port("kafka")
        done = subprocess.run([generators.path_of("bench_storm"), str(port), str(clients), USER, PASSWORD],
                              capture_output=True, text=True, check=False)
        if done.returncode or json.loads(done.stdout)["logged_in"] < clients:
            raise ClusterError(f"not all of {clients} clients logged in: {done.stdout} {done.stderr}")
        return json.loads(done.stdout)

    def storm(self) -> Figures:
        system, figures = self.system, {}
        system.cluster.flotilla("user", "create", USER, stdin=f"{PASSWORD}\n")
        eventually("the user has reached the broker", lambda: self.log_in(1))
        usual = generators.run("bench_load", system, self.wait, do="ask", topic=self.topic)
        elections_before = system.metric("raft_elections_total")
        during = generators.run("bench_load", system, lambda: figures.update(self.log_in(self.scaled(self.CLIENTS))),
                                do="ask", topic=self.topic)
        return {"s": figures["seconds"], "p99_factor": during["p99_ms"] / usual["p99_ms"],
                "elections": system.metric("raft_elections_total") - elections_before}

    def rotation_failures(self) -> int:
        """Renews and reloads every broker's certificate under full load. bench_load exits if a record fails."""
        cluster = self.system.cluster

        def rotate() -> None:
            for number, node in enumerate(cluster.brokers(), 1):
                cluster.flotilla("cert", "issue", cluster.certs, "--broker", f"{number}={HOST}", "--renew")
                cluster.reload(node.name)

        try:
            generators.run("bench_load", self.system, rotate, do="write", topic=self.topic, warm_up=1)
        except generators.GeneratorError:
            return 1
        return 0

    def decision_us(self) -> float:
        command = [generators.path_of("bench_acl_decision"), str(self.scaled(self.ACLS))]
        return max(map(float, re.findall(r"decision_ns=(\d+)", subprocess.check_output(command, text=True)))) / 1000
