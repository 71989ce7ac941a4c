"""The systems that get the load: builds of Flotilla, Apache Kafka, and RabbitMQ.

Flotilla starts in a second, so each workload gets a new cluster. Kafka runs for the whole benchmark, because
its JVMs would have to warm up again, and deletes its topics instead."""

import contextlib
import os
import secrets
import shutil
import time
from abc import ABC, abstractmethod
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import processes
from cluster import HOST, ClusterError, TestCluster, eventually, release_ports
from servers.apache_kafka import ApacheKafka
from servers.http_api import with_http_api
from servers.rabbitmq import RabbitCluster

from suite import topics

FLOTILLA, RELEASE, KAFKA, KAFKA_SYNC = ALL = ("flotilla", "release", "kafka", "kafka-sync")
RABBITMQ = "rabbitmq"  # not in ALL, because it does not speak Kafka's protocol
RELEASE_VERSION = "0.7.0"
FLOTILLAS = (FLOTILLA, RELEASE)
UNSYNCED_KAFKA = (*FLOTILLAS, KAFKA)  # all but the Kafka that syncs
TITLES = {FLOTILLA: "Flotilla", KAFKA: "Kafka", KAFKA_SYNC: "Kafka, syncing", RABBITMQ: "RabbitMQ",
          RELEASE: f"Version {RELEASE_VERSION}"}

# The flags of "Java Version" in Kafka's operations guide, with the heap of kafka-server-start.sh, because three
# brokers share the machine. The last two keep page faults out of the measurements, and the JIT's threads alive.
KAFKA_JVM = [
    "-server", "-Xms1g", "-Xmx1g", "-XX:MetaspaceSize=96m", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
    "-XX:InitiatingHeapOccupancyPercent=35", "-XX:G1HeapRegionSize=16M", "-XX:MinMetaspaceFreeRatio=50",
    "-XX:MaxMetaspaceFreeRatio=80", "-XX:+ExplicitGCInvokesConcurrent",
    "-XX:+AlwaysPreTouch", "-XX:-UseDynamicNumberOfCompilerThreads",
]
RETENTION_CHECK_MS = 1000
GROUP_PARTITIONS = 3
TRANSACTION_PARTITIONS = 25  # for a million ids
KAFKA_SETTINGS = {
    "min.insync.replicas": 2,
    # The kernel sizes the socket buffers. Kafka's fixed defaults are too small for bulk data.
    "socket.send.buffer.bytes": -1,
    "socket.receive.buffer.bytes": -1,
    "replica.socket.receive.buffer.bytes": -1,
    # Deletions happen while they are measured, and not during a later workload.
    "log.retention.check.interval.ms": RETENTION_CHECK_MS,
    "log.segment.delete.delay.ms": 500,
    "log.initial.task.delay.ms": 0,
    "offsets.topic.num.partitions": GROUP_PARTITIONS,
    "share.coordinator.state.topic.num.partitions": GROUP_PARTITIONS,
    "transaction.state.log.num.partitions": TRANSACTION_PARTITIONS,
}
HTTP_API = "brokers:http_api.listen="  # A workload with this setting gets a port on each broker.
# The HTTP API checks signatures and ACLs only if a Kafka listener has authentication. No load uses that listener.
LOGIN_SETTINGS = ("brokers:listeners.login.authentication=SCRAM-SHA-256", "super_users=User:ANONYMOUS")
LOGIN_PORTS = 50
QUIET_STEP_S = 0.1
QUIET_CORES = 0.3
QUIET_WAIT_S = 1.5


def link_data(broker_folder: Path, disk: Path) -> None:
    """Puts the data directory of a broker that has not started yet on that disk."""
    broker_folder.mkdir(parents=True, exist_ok=True)
    disk.mkdir()
    (broker_folder / "data").symlink_to(disk)


class System(ABC):
    """Three brokers on this machine, and their controllers."""

    directory: Path | None = None  # holds all its data; None if the benchmark did not start it
    disks: Sequence[Path] = ()  # one directory for each broker, which holds its records instead

    def __init__(self, name: str) -> None:
        self.name = name

    @property
    @abstractmethod
    def bootstrap(self) -> str: ...

    @abstractmethod
    def pids(self) -> list[int]: ...

    @abstractmethod
    def start(self, settings: Sequence[str] = ()) -> None:
        """Makes it ready, without topics. The settings are for Flotilla's processes."""

    @abstractmethod
    def clear(self) -> None:
        """Removes all its data. It needs start() afterwards."""

    @abstractmethod
    def broker(self, node_id: int) -> Any:
        """An object with kill()."""

    @abstractmethod
    def restart(self, node_id: int) -> None:
        """Starts a broker that was killed, and waits until it has caught up."""

    def client_options(self) -> dict[str, Any]:
        """The options with which a load generator reaches it."""
        return {"bootstrap": self.bootstrap}

    def request_topic(self, name: str, partitions: int, configs: dict[str, int] | None = None) -> str:
        """Returns the topic's real name as soon as CreateTopics has responded."""
        topics.create(self.bootstrap, name, partitions, configs or {})
        return name

    def create_topic(self, name: str, partitions: int, configs: dict[str, int] | None = None) -> str:
        """Returns the topic's real name once all partitions serve."""
        topic = self.request_topic(name, partitions, configs)
        topics.offsets(self.bootstrap, topic)
        return topic

    def cpu_s(self) -> float:
        return processes.cpu_seconds(self.pids())

    def loop_cpu_s(self) -> float | None:
        """The CPU time of the brokers' event loops, if it has such threads."""
        return None

    def memory_mib(self) -> float:
        return sum(map(processes.memory_mib, self.pids()))

    def written_bytes(self) -> int:
        return processes.written_bytes(self.pids())

    def wait_until_quiet(self) -> None:
        """Keeps its background work and its dirty pages out of the next measurement."""
        pids = self.pids()
        for _ in range(int(QUIET_WAIT_S / QUIET_STEP_S) if pids else 0):
            before = processes.cpu_seconds(pids)
            time.sleep(QUIET_STEP_S)
            if processes.cpu_seconds(pids) - before < QUIET_CORES * QUIET_STEP_S:
                break
        os.sync()

    def evict_page_cache(self) -> None:
        os.sync()
        for path in (path for top in (self.directory, *self.disks) if top for path in top.rglob("*")):
            with contextlib.suppress(FileNotFoundError, IsADirectoryError), path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


class Flotilla(System):
    def __init__(self, name: str, directory: Path, binaries: Path, settings: Sequence[str] = (),
                 controllers: int = 3, brokers: int = 3) -> None:
        super().__init__(name)
        self.directory, self.binaries, self.settings = directory, binaries, settings
        self.controllers, self.brokers = controllers, brokers
        self.cluster: Any = None
        self.environment: dict[str, str] = {}  # of its processes

    @property
    def bootstrap(self) -> str:
        return self.cluster.bootstrap

    def pids(self) -> list[int]:
        return [pid for node in self.cluster.nodes.values() if (pid := node.pid())] if self.cluster else []

    def launch(self, settings: Sequence[str] = ()) -> None:
        """Starts the processes of a new cluster, and does not wait for them."""
        self.cluster = TestCluster(self.directory, self.controllers, self.brokers, [*self.settings, *settings],
                                   binaries=self.binaries)
        if HTTP_API in settings:
            logins = (f"{node.name}:listeners.login.bind={HOST}:{self.cluster.port + LOGIN_PORTS + node.number}"
                      for node in self.cluster.brokers())
            with_http_api(self.cluster).change(settings=[*self.cluster.settings, *LOGIN_SETTINGS, *logins])
        for broker, disk in zip(self.cluster.brokers(), self.disks, strict=False):
            link_data(broker.folder, disk)
        self.cluster.environment.update(self.environment)
        self.cluster.up(wait=False)

    def start(self, settings: Sequence[str] = ()) -> None:
        self.launch(settings)
        self.cluster.up()
        self.cluster.wait_settled()

    def clear(self) -> None:
        if self.cluster:
            for node in self.cluster.nodes.values():
                node.kill()
            release_ports(self.cluster.first_port)
            for folder in (self.cluster.folder, *self.disks):
                shutil.rmtree(folder)
            self.cluster = None

    def broker(self, node_id: int) -> Any:
        return self.cluster[f"broker{node_id}"]

    def restart(self, node_id: int) -> None:
        self.broker(node_id).start()
        self.broker(node_id).wait_ready(topics.TIMEOUT_S)
        self.cluster.wait_settled(topics.TIMEOUT_S)

    def loop_cpu_s(self) -> float:
        return processes.main_thread_cpu_seconds(pid for broker in self.cluster.brokers() if (pid := broker.pid()))

    def metric(self, name: str) -> float:
        """The sum over all brokers."""
        return sum(self.cluster.metrics(broker.name)[name] for broker in self.cluster.brokers())


class Kafka(System):
    """One set of topics on a Kafka cluster. Two of them share a cluster, and differ in flush.messages."""

    def __init__(self, name: str, cluster: ApacheKafka | str) -> None:
        """`cluster` can be the bootstrap addresses of a Kafka that already runs on this machine."""
        super().__init__(name)
        self.topics: list[str] = []
        self.is_cold = True
        self.compiler_threads: dict[int, list[Path]] = {}
        if isinstance(cluster, str):
            self.cluster, self.addresses, self.listeners = None, cluster, processes.listeners_of(cluster)
            if not self.listeners:
                raise ClusterError(f"no process of this machine listens at {cluster}")
        else:
            self.cluster, self.addresses, self.directory = cluster, cluster.bootstrap, cluster.folder

    @property
    def bootstrap(self) -> str:
        return self.addresses

    def pids(self) -> list[int]:
        if self.cluster is None:
            return self.listeners
        return [broker.process.pid for broker in self.cluster.brokers if broker.process.poll() is None]

    def compiler_cpu_s(self) -> float:
        pids = self.pids() if self.cluster else []
        for pid in set(pids) - set(self.compiler_threads):
            self.compiler_threads[pid] = processes.threads_named(pid, "C[12] Compiler")
        threads = [thread for pid in pids for thread in self.compiler_threads[pid]]
        return sum(map(processes.thread_cpu_seconds, threads))

    def cpu_s(self) -> float:
        """Leaves out the JIT compiler, which has little to do in a broker that has run for hours."""
        return super().cpu_s() - self.compiler_cpu_s()

    def request_topic(self, name: str, partitions: int, configs: dict[str, int] | None = None) -> str:
        self.topics.append(f"bench-{name}-{secrets.token_hex(4)}")
        flush = {"flush.messages": 1} if self.name == KAFKA_SYNC else {}
        return super().request_topic(self.topics[-1], partitions, {**(configs or {}), **flush})

    def start(self, settings: Sequence[str] = ()) -> None:
        if self.cluster and len(self.pids()) < len(self.cluster.brokers):
            for broker in self.cluster.brokers:
                broker.start()
            self.cluster.wait_settled()

    def clear(self) -> None:
        while self.topics:
            topic = self.topics.pop()
            topics.delete(self.bootstrap, topic)
            if self.cluster:
                eventually(f"Kafka has erased {topic}", lambda topic=topic: self._is_erased(topic), topics.TIMEOUT_S)

    def _is_erased(self, topic: str) -> bool:
        running = [broker for broker in self._own_cluster().brokers if broker.process.poll() is None]
        return not any(any((broker.folder / "data").glob(f"{topic}-*")) for broker in running)

    def _own_cluster(self) -> ApacheKafka:
        assert self.cluster, "the benchmark did not start this Kafka"
        return self.cluster

    def broker(self, node_id: int) -> Any:
        return self._own_cluster()[f"broker{node_id}"]

    def restart(self, node_id: int) -> None:
        self.start()
        for topic in self.topics:
            topics.wait_until_in_sync(self.bootstrap, topic)


class RabbitMQ(System):
    def __init__(self, directory: Path) -> None:
        super().__init__(RABBITMQ)
        self.directory = self.folder = directory
        self.cluster: Any = None

    @property
    def bootstrap(self) -> str:
        return ",".join(f"{HOST}:{port}" for port in self.cluster.ports)

    def pids(self) -> list[int]:
        return [process.pid for process in self.cluster.processes] if self.cluster else []

    def start(self, settings: Sequence[str] = ()) -> None:
        self.cluster = RabbitCluster(self.folder)
        self.cluster.start()

    def clear(self) -> None:
        if self.cluster:
            self.cluster.kill()
            shutil.rmtree(self.folder)
            self.cluster = None

    def broker(self, node_id: int) -> Any:
        return self.cluster.processes[node_id]

    def restart(self, node_id: int) -> None:
        raise ClusterError("a node of RabbitMQ cannot be restarted")
