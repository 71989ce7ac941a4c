"""Features whose cost must not grow faster than their use. Each runs at a usual size and at ten times that."""

import contextlib
import random
import time
from collections.abc import Iterator
from typing import Any, ClassVar

import wire
from cluster import ClusterError, eventually
from wire import Connection

from suite import systems, topics
from suite.generators import Figures
from suite.workload import Metric, OneController, Workload

TIMEOUT_S = 300
TIMEOUT_MS = TIMEOUT_S * 1000


def metrics_of(usual: int, **steps: str) -> tuple[Metric, ...]:
    return tuple(Metric(f"{key}_{size}", f"CPU µs {title}, with {size:,}")
                 for key, title in steps.items() for size in (usual, 10 * usual))


def require_success(results: list[dict[str, Any]]) -> None:
    if failed := [result for result in results if result["error_code"]]:
        raise ClusterError(f"a request failed: {failed[0]}")


class Growth(Workload):
    """Each size gets an empty cluster. A figure is the CPU time of all processes, divided by the step's items."""

    runs_on = (systems.FLOTILLA, systems.RELEASE)
    starts_empty = True
    needs_own_cluster = True
    usual: ClassVar[int]
    smoke: ClassVar[int | None] = None
    figures: Figures

    def sample(self) -> Figures:
        self.figures, self.smaller = {}, self.sized(self.usual, self.smoke)
        self.run(self.smaller)
        self.system.clear()
        self.system.start(self.settings)
        self.run(10 * self.smaller)
        return self.figures

    def run(self, size: int) -> None:
        raise NotImplementedError

    @contextlib.contextmanager
    def step(self, key: str, size: int, items: int) -> Iterator[None]:
        before = self.system.cpu_s()
        yield
        self.figures[f"{key}_{self.usual * size // self.smaller}"] = (self.system.cpu_s() - before) * 1e6 / items

    def connect(self, topic: str | None = None) -> Connection:
        """To the leader of the topic's first partition, or to any broker."""
        address = self.system.bootstrap.split(",")[0]
        if topic is None:
            return Connection(address, TIMEOUT_S)
        leader = topics.leaders(self.system.bootstrap, topic)[0]
        with Connection(address, TIMEOUT_S) as connection:
            brokers = connection.ask("Metadata", 9, topics=[])["brokers"]
        return next(Connection(f"{b['host']}:{b['port']}", TIMEOUT_S) for b in brokers if b["node_id"] == leader)


def produce(connection: Connection, topic: str, batch: bytes) -> None:
    request = [{"name": topic, "partitions": [{"index": 0, "records": batch}]}]
    response = connection.ask("Produce", 7, acks=-1, timeout_ms=TIMEOUT_MS, topics=request)
    require_success(response["topics"][0]["partitions"])


def delayed_batch(delays_ms: list[int]) -> bytes:
    def sized(data: bytes) -> bytes:
        return wire.varint(len(data)) + data

    records = b"".join(
        sized(b"\0\0" + wire.varint(delta) + wire.varint(-1) + sized(bytes(200))
              + wire.varint(1) + sized(b"flotilla-delay-ms") + sized(b"%d" % delay_ms))
        for delta, delay_ms in enumerate(delays_ms))
    return wire.recent_batch([b""] * len(delays_ms), squeeze=lambda _: records)


class Delays(Growth):
    """Delayed messages of 200 bytes in full batches, all due after 20 s, or at random between 10 and 20 s."""

    name = "delays"
    usual = 100_000
    per_batch = smoke = 4000
    metrics = metrics_of(usual, random="per message with a random delay", equal="per message with an equal delay")

    def run(self, size: int) -> None:
        end_ms = self.sized(20_000)
        for kind, least_ms in (("random", end_ms // 2), ("equal", end_ms)):
            dice = random.Random(1)
            batches = [delayed_batch([dice.randint(least_ms, end_ms) for _ in range(self.per_batch)]) for _ in range(5)]
            self.deliver(kind, size, batches)

    def deliver(self, kind: str, size: int, batches: list[bytes]) -> None:
        bootstrap, target, staging = self.system.bootstrap, self.system.create_topic(kind, 1), f"{kind}.later"
        request = {"name": staging, "num_partitions": 1, "replication_factor": topics.REPLICAS,
                   "configs": [{"name": "flotilla.deliver.to", "value": target}]}
        with self.connect() as connection:
            require_success(connection.ask("CreateTopics", 4, timeout_ms=TIMEOUT_MS, topics=[request])["topics"])
        topics.offsets(bootstrap, staging)
        with self.connect(staging) as connection, self.step(kind, size, size):
            for i in range(size // self.per_batch):
                produce(connection, staging, batches[i % len(batches)])
            eventually("all messages arrive", lambda: topics.offsets(bootstrap, target) == size, TIMEOUT_S, pause=1)


class Waiters(Growth):
    """One record for each member of a share group, all of which wait on one partition."""

    name = "waiters"
    usual = 190
    metrics = metrics_of(usual, record="per record for waiting members")

    def join(self, topic: str) -> dict[str, Any]:
        """Returns the assignment of one member, which has made the coordinator initialize the partition."""
        assigned: list[dict[str, Any]] = []

        def is_assigned_by(address: str) -> bool:
            with Connection(address, TIMEOUT_S) as connection:
                connection.ask("FindCoordinator", 1, key="g")
                response = connection.ask("ShareGroupHeartbeat", 1, group_id="g", member_id="m0",
                                          subscribed_topic_names=[topic])
            assigned.extend(response["assignment"]["topic_partitions"] if response["assignment"] else [])
            return bool(assigned)

        eventually("the group has its partition",
                   lambda: any(map(is_assigned_by, self.system.bootstrap.split(","))), TIMEOUT_S, pause=0.2)
        return assigned[0]

    def run(self, size: int) -> None:
        topic, batch = self.system.create_topic("jobs", 1), wire.recent_batch()
        wanted = [{"topic_id": self.join(topic)["topic_id"], "partitions": [{"index": 0}]}]
        with contextlib.ExitStack() as stack:
            producer, *members = (stack.enter_context(self.connect(topic)) for _ in range(size + 1))
            for i, member in enumerate(members):
                member.tell("ShareFetch", 1, group_id="g", member_id=f"m{i}", max_wait_ms=TIMEOUT_MS, max_records=1,
                            topics=wanted)
            time.sleep(1)
            with self.step("record", size, size):
                for _ in members:
                    produce(producer, topic, batch)
                for member in members:
                    member.receive()


class Acls(Growth):
    """ACLs in requests of 1,000, and the last 100 one by one."""

    name = "acls"
    settings = ("authorization=enforce", "super_users=User:ANONYMOUS")
    usual, smoke = 5000, 200
    metrics = metrics_of(usual, bulk="per ACL, 1,000 in a request", single="for one more ACL")

    def run(self, size: int) -> None:
        acls = [{"resource_type": 2, "resource_name": f"team{i}.", "pattern_type": 4, "principal": f"User:u{i % 1000}",
                 "host": "*", "operation": 3, "permission": 3} for i in range(size)]
        with self.connect() as connection:
            for key, part, per_request in (("bulk", acls[100:], 1000), ("single", acls[:100], 1)):
                with self.step(key, size, len(part)):
                    for at in range(0, len(part), per_request):
                        response = connection.ask("CreateAcls", 2, creations=part[at:at + per_request])
                        require_success(response["results"])


# Creating 5,000 replicated topics one by one would take about ten minutes.
class Topics(OneController, Growth):
    """Topics of one partition are created one by one, a broker restarts, and they are deleted one by one."""

    name = "topics"
    usual = 500
    metrics = metrics_of(usual, create="per created topic", restart="per topic for a restart",
                         delete="per deleted topic")

    def run(self, size: int) -> None:
        names = [f"topic-{i}" for i in range(size)]
        with self.step("create", size, size):
            for name in names:
                topics.create(self.system.bootstrap, name, 1, {}, replicas=1)
        self.system.broker(1).kill()
        with self.step("restart", size, size):
            self.system.restart(1)
        with self.step("delete", size, size):
            for name in names:
                topics.delete(self.system.bootstrap, name)


ALL: tuple[type[Workload], ...] = (Delays, Waiters, Acls, Topics)
