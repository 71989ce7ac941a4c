"""The CPU time and the memory that a piece of work costs at a usual size and at ten times that.

CPU is the time of the controller and the brokers during a step. Memory is how much their resident sets have grown by
its end. A cost that is linear in the work has a ratio of 10."""

import contextlib
import itertools
import time
import uuid
from collections.abc import Iterator, Sequence
from typing import ClassVar

import processes
from cluster import eventually
from timed_wire import decode
from wire import Connection, record_batch

from suite import group_client, systems
from suite.generators import Figures
from suite.group_client import checked
from suite.topics import Message
from suite.workload import Metric, OneController

FACTOR = 10
TIMEOUT_S = 300
IN_FLIGHT = 25  # requests that are sent before the first response is read
TOPIC = "scale"
GROUP_PARTITIONS = 500
PRODUCER_PARTITIONS = 10
SESSION_TIMEOUT_MS = 300_000
COSTS = {"cpu_s": "CPU-seconds", "memory_mib": "more memory, MiB"}


def receive(connection: Connection, api: str, version: int) -> Message:
    return decode(api, version, connection.receive())


def ask_all(api: str, version: int, requests: Sequence[tuple[Connection, Message]], at_once: int) -> list[Message]:
    responses = []
    for first in range(0, len(requests), at_once):
        batch = requests[first : first + at_once]
        for connection, fields in batch:
            connection.tell(api, version, **fields)
        responses += [receive(connection, api, version) for connection, _ in batch]
    return responses


class Run(contextlib.ExitStack):
    """One dimension at one size: its cluster, its connections and the cost of its steps."""

    def __init__(self, system: systems.Flotilla) -> None:
        super().__init__()
        self.system, self.cluster = system, system.cluster
        self.costs: Figures = {}
        self.admin = self.connect(system.bootstrap.split(",")[0])

    def connect(self, address: str) -> Connection:
        return self.enter_context(Connection(address, seconds=TIMEOUT_S))

    def used(self) -> Figures:
        return {"cpu_s": self.system.cpu_s() + processes.exited_cpu_seconds(), "memory_mib": self.system.memory_mib()}

    @contextlib.contextmanager
    def step(self, name: str) -> Iterator[None]:
        before = self.used()
        yield
        self.costs |= {f"{name}_{cost}": value - before[cost] for cost, value in self.used().items()}

    def wait_for_metric(self, name: str, total: int) -> None:
        eventually(f"{name} is {total}", lambda: self.system.metric(name) == total, seconds=TIMEOUT_S, pause=0.2)

    def create_topic(self, name: str, partitions: int) -> None:
        topic = {"name": name, "num_partitions": partitions, "replication_factor": len(self.cluster.brokers())}
        checked(self.admin.ask("CreateTopics", 5, timeout_ms=TIMEOUT_S * 1000, topics=[topic])["topics"][0])

    def delete_topic(self, name: str) -> None:
        checked(self.admin.ask("DeleteTopics", 4, timeout_ms=TIMEOUT_S * 1000, topic_names=[name])["topics"][0])

    def wait_until_erased(self) -> None:
        def is_erased() -> bool:
            return not any(any((broker.data / "partitions").iterdir()) for broker in self.cluster.brokers())

        self.wait_for_metric("partitions_hosted", 0)
        eventually("all replicas are in the trash", is_erased, seconds=TIMEOUT_S)

    def stop_brokers(self) -> None:
        for broker in self.cluster.brokers():
            broker.terminate()
        for broker in self.cluster.brokers():
            broker.child.wait(TIMEOUT_S)
            broker.wait_gone(TIMEOUT_S)

    def start_brokers(self, partitions: int) -> None:
        for broker in self.cluster.brokers():
            broker.start()
        for broker in self.cluster.brokers():
            broker.wait_ready(TIMEOUT_S)
        self.wait_for_metric("partitions_serving", partitions)
        self.admin = self.connect(self.cluster.bootstrap.split(",")[0])

    def coordinators(self, groups: Sequence[str]) -> list[str]:
        """The address of each group's coordinator, once all of them serve."""

        def find() -> list[str] | None:
            rows = self.admin.ask("FindCoordinator", 4, coordinator_keys=groups)["coordinators"]
            return None if any(row["error_code"] for row in rows) else [f"{r['host']}:{r['port']}" for r in rows]

        def all_serve() -> bool:
            topics = self.admin.ask("Metadata", 9, topics=None)["topics"]
            partitions = sum(len(topic["partitions"]) for topic in topics)
            serving = self.system.metric("partitions_serving")
            return not any(topic["error_code"] for topic in topics) and serving == partitions

        addresses = eventually("every group has a coordinator", find, seconds=TIMEOUT_S)
        eventually("every partition serves", all_serve, seconds=TIMEOUT_S)
        return addresses

    def leaders(self, topic: str) -> list[str]:
        """The address of each partition's leader."""

        def find() -> list[str]:
            metadata = self.admin.ask("Metadata", 9, topics=[{"name": topic}])
            addresses = {broker["node_id"]: f"{broker['host']}:{broker['port']}" for broker in metadata["brokers"]}
            return [addresses[partition["leader_id"]] for partition in metadata["topics"][0]["partitions"]]

        return eventually(f"every partition of {topic} has a leader", find, seconds=TIMEOUT_S)


def metrics_of(step: str, title: str, *, adds_memory: bool = True) -> Iterator[Metric]:
    for cost in COSTS if adds_memory else ["cpu_s"]:
        yield Metric(f"{step}_{cost}", f"{title}: {COSTS[cost]}")
        yield Metric(f"{step}_{cost}_ratio", "The multiple of that at ten times the size", is_optional=True)


class Dimension(OneController):
    """Each size gets a new cluster."""

    settings = ("max.connections.per.ip=10000",)  # All clients connect from one address.
    needs_cluster = False
    accepts = ("size", "brokers")
    usual: ClassVar[int]

    def measure(self, run: Run, size: int) -> None:
        raise NotImplementedError

    def costs_at(self, size: int) -> Figures:
        self.system.start(self.settings)
        with Run(self.system) as run:
            self.measure(run, size)
            # A process that is reaped later would be charged to a later step.
            for node in run.cluster.nodes.values():
                node.kill()
                node.child.wait()
        self.system.clear()
        return run.costs

    def sample(self) -> Figures:
        size = self.options.size or self.sized(self.usual)
        usual, large = self.costs_at(size), self.costs_at(FACTOR * size)
        return usual | {f"{key}_ratio": large[key] / cost for key, cost in usual.items() if cost > 0}


class Partitions(Dimension):
    """900 partitions in one topic, and ten times as many."""

    name = "scale-partitions"
    usual = 900
    metrics = (
        *metrics_of("create", "Create in one topic"),
        *metrics_of("stop", "Stop the brokers", adds_memory=False),
        *metrics_of("start", "Start the brokers"),
        *metrics_of("delete", "Delete the topic", adds_memory=False),
    )

    def measure(self, run: Run, size: int) -> None:
        with run.step("create"):
            run.create_topic(TOPIC, size)
            run.wait_for_metric("partitions_serving", size)
        with run.step("stop"):
            run.stop_brokers()
        with run.step("start"):
            run.start_brokers(size)
        with run.step("delete"):
            run.delete_topic(TOPIC)
            run.wait_until_erased()


class Topics(Dimension):
    """200 topics, and ten times as many."""

    name = "scale-topics"
    usual = 200
    metrics = (
        *metrics_of("create", "Create one by one"),
        *metrics_of("delete", "Delete one by one", adds_memory=False),
    )

    def measure(self, run: Run, size: int) -> None:
        names = [f"{TOPIC}-{i}" for i in range(size)]
        with run.step("create"):
            for name in names:
                run.create_topic(name, 1)
        with run.step("delete"):
            for name in names:
                run.delete_topic(name)
            run.wait_until_erased()


def consumer_join(group: str) -> Message:
    return {
        "group_id": group,
        "member_id": uuid.uuid4().hex,
        "member_epoch": 0,
        "rebalance_timeout_ms": SESSION_TIMEOUT_MS,
        "subscribed_topic_names": [TOPIC],
        "topic_partitions": [],
    }


def join_classic_group(connections: Sequence[Connection], group: str) -> None:
    """The first member creates the group and rejoins last, so that one rebalance takes in all others."""
    join = group_client.join_request(group, SESSION_TIMEOUT_MS)
    ids = [response["member_id"] for response in ask_all("JoinGroup", 5, [(c, join) for c in connections], IN_FLIGHT)]
    joins = [(c, {**join, "member_id": member_id}) for c, member_id in zip(connections, ids, strict=True)]
    first, first_join = joins[0]
    checked(first.ask("JoinGroup", 5, **first_join))
    for connection, fields in joins[1:]:
        connection.tell("JoinGroup", 5, **fields)

    def all_have_joined() -> bool:
        return len(first.ask("DescribeGroups", 5, groups=[group])["groups"][0]["members"]) == len(joins)

    eventually("all members have joined", all_have_joined, seconds=TIMEOUT_S)
    first.tell("JoinGroup", 5, **first_join)
    syncs = []
    for connection in connections:
        joined = receive(connection, "JoinGroup", 5)
        assignments = group_client.assignments(checked(joined))
        member = {"group_id": group, "generation_id": joined["generation_id"], "member_id": joined["member_id"]}
        syncs.append((connection, {**member, "assignments": assignments}))
    for synced in ask_all("SyncGroup", 3, syncs, len(syncs)):
        checked(synced)


class Members(Dimension):
    """200 members of one group, and ten times as many."""

    name = "scale-members"
    usual = 200
    metrics = (
        *metrics_of("consumer", "Join a KIP-848 group"),
        *metrics_of("classic", "Join a classic group"),
    )

    def measure(self, run: Run, size: int) -> None:
        run.create_topic(TOPIC, self.sized(GROUP_PARTITIONS))
        consumer, classic = ([run.connect(at) for _ in range(size)] for at in run.coordinators(["consumer", "classic"]))
        ask_all("ApiVersions", 0, [(c, {}) for c in consumer + classic], IN_FLIGHT)
        with run.step("consumer"):
            joins = [(c, consumer_join("consumer")) for c in consumer]
            for response in ask_all("ConsumerGroupHeartbeat", 1, joins, IN_FLIGHT):
                checked(response)
        with run.step("classic"):
            join_classic_group(classic, "classic")


class Groups(Dimension):
    """1,000 groups, and ten times as many."""

    name = "scale-groups"
    usual = 1000
    metrics = (
        *metrics_of("commit", "Commit an offset each"),
        *metrics_of("join", "One member joins each"),
    )

    def measure(self, run: Run, size: int) -> None:
        run.create_topic(TOPIC, 1)
        groups = [f"group-{i}" for i in range(size)]
        addresses = run.coordinators(groups)
        # Requests on one connection run one after the other, so the groups use several.
        pools = {
            address: itertools.cycle([run.connect(address) for _ in range(IN_FLIGHT)]) for address in set(addresses)
        }
        coordinated = [(next(pools[address]), group) for address, group in zip(addresses, groups, strict=True)]
        offsets = [{"name": TOPIC, "partitions": [{"partition_index": 0, "committed_offset": 1}]}]
        with run.step("commit"):
            commits = [(c, {"group_id": group, "topics": offsets}) for c, group in coordinated]
            for response in ask_all("OffsetCommit", 8, commits, IN_FLIGHT):
                checked(response["topics"][0]["partitions"][0])
        with run.step("join"):
            joins = [(c, consumer_join(group)) for c, group in coordinated]
            for response in ask_all("ConsumerGroupHeartbeat", 1, joins, IN_FLIGHT):
                checked(response)


class Producers(Dimension):
    """2,000 idempotent producers, and ten times as many."""

    name = "scale-producers"
    usual = 2000
    metrics = (*metrics_of("write", "Get an id and write a batch"),)

    def measure(self, run: Run, size: int) -> None:
        run.create_topic(TOPIC, PRODUCER_PARTITIONS)
        leaders = [run.connect(address) for address in run.leaders(TOPIC)]
        init = {"transactional_id": None, "transaction_timeout_ms": 0}
        eventually("producer ids are available", lambda: not run.admin.ask("InitProducerId", 1, **init)["error_code"])
        with run.step("write"):
            writes = []
            for i, response in enumerate(ask_all("InitProducerId", 1, [(run.admin, init)] * size, IN_FLIGHT)):
                producer = {
                    "producer_id": checked(response)["producer_id"],
                    "producer_epoch": response["producer_epoch"],
                }
                batch = record_batch(times=[int(time.time() * 1000)], base_sequence=0, **producer)
                topics = [{"name": TOPIC, "partitions": [{"index": i % len(leaders), "records": batch}]}]
                writes.append(
                    (leaders[i % len(leaders)], {"acks": -1, "timeout_ms": TIMEOUT_S * 1000, "topics": topics})
                )
            for response in ask_all("Produce", 7, writes, IN_FLIGHT):
                checked(response["topics"][0]["partitions"][0])


class Connections(Dimension):
    """900 connections, and ten times as many."""

    name = "scale-connections"
    usual = 900
    metrics = (
        *metrics_of("connect", "Connect and fetch metadata"),
        *metrics_of("wait", "Wait for one record", adds_memory=False),
    )

    def measure(self, run: Run, size: int) -> None:
        run.create_topic(TOPIC, 1)
        address = run.leaders(TOPIC)[0]
        with run.step("connect"):
            connections = []
            for _ in range(size):
                connections.append(run.connect(address))
                connections[-1].ask("Metadata", 9, topics=[{"name": TOPIC}])
        with run.step("wait"):
            partition = {"index": 0, "fetch_offset": 0, "max_bytes": 1 << 20}
            topics = [{"name": TOPIC, "partitions": [partition]}]
            for connection in connections:
                connection.tell(
                    "Fetch", 11, max_wait_ms=TIMEOUT_S * 1000, min_bytes=1, max_bytes=1 << 20, topics=topics
                )
            write = [{"name": TOPIC, "partitions": [{"index": 0, "records": record_batch()}]}]
            run.connect(address).ask("Produce", 7, acks=-1, timeout_ms=TIMEOUT_S * 1000, topics=write)
            for connection in connections:
                checked(receive(connection, "Fetch", 11)["topics"][0]["partitions"][0])


ALL = (Partitions, Topics, Members, Groups, Producers, Connections)
