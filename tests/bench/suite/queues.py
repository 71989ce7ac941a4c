"""Workloads with share groups and delayed messages. A latency counts only the time between a raw request and its
response, and rates come from Kafka's Java client."""

import base64
import contextlib
import statistics
import time
import uuid
from collections.abc import Callable
from typing import Any

import processes
from cluster import ClusterError, eventually
from timed_wire import timed_ask
from txn_wire import find_coordinator
from wire import Connection, WireError, recent_batch

from suite import generators, systems, topics
from suite.generators import Figures
from suite.workload import Metric, Workload

GROUP_CONFIG, ACCEPT, RECORD_LIMIT = 32, 1, 1
SETTINGS = (f"brokers:offsets.topic.num.partitions={systems.GROUP_PARTITIONS}",)


def configure(bootstrap: str, group: str, **more: str) -> None:
    settings = {"share.auto.offset.reset": "earliest", **more}
    resource = {"type": GROUP_CONFIG, "name": group, "configs": [{"name": k, "value": v} for k, v in settings.items()]}
    with Connection(bootstrap.split(",", maxsplit=1)[0]) as c:
        (response,) = c.ask("IncrementalAlterConfigs", 1, resources=[resource])["responses"]
    if response["error_code"]:
        raise ClusterError(f"configuring {group}: {response}")


def join(bootstrap: str, name: str) -> uuid.UUID:
    """Has the coordinator initialize the group of this name in the topic of this name, and returns the topic's id."""
    configure(bootstrap, name)
    member = {"group_id": name, "member_id": new_member_id(), "member_epoch": 0, "subscribed_topic_names": [name]}
    with Connection(find_coordinator(bootstrap, name, 0)) as c:

        def assigned() -> Any:
            return (c.ask("ShareGroupHeartbeat", 1, **member)["assignment"] or {}).get("topic_partitions")

        return eventually("the group has its partition", assigned, 60)[0]["topic_id"]


def new_member_id() -> str:
    return base64.urlsafe_b64encode(uuid.uuid4().bytes).decode().rstrip("=")


class Session:
    """A share session that acquires and accepts one record at a time."""

    def __init__(self, connection: Connection, group: str, topic_id: uuid.UUID) -> None:
        self.connection, self.topic_id, self.epoch = connection, topic_id, 0
        self.identity = {"group_id": group, "member_id": new_member_id()}

    def ask(self, api: str, acknowledgements: list[dict[str, Any]], **fields: Any) -> tuple[dict[str, Any], float]:
        rows = [{"topic_id": self.topic_id, "partitions": [{"index": 0, "acknowledgements": acknowledgements}]}]
        response, ms = timed_ask(
            self.connection, api, 2, session_epoch=self.epoch, topics=rows, **self.identity, **fields
        )
        self.epoch += 1
        partition = response["topics"][0]["partitions"][0] if response["topics"] else {}
        if response["error_code"] or partition.get("error_code"):
            raise WireError(f"{api}: {response}")
        return partition, ms

    def accept_one(self) -> float:
        """Returns how long the acknowledgement took, in ms."""
        fetch = {"max_wait_ms": 500, "min_bytes": 1, "max_records": 1, "batch_size": 1, "acquire_mode": RECORD_LIMIT}
        while not (acquired := self.ask("ShareFetch", [], **fetch)[0].get("acquired")):
            pass
        offsets = {name: acquired[0][name] for name in ("first_offset", "last_offset")}
        return self.ask("ShareAcknowledge", [{**offsets, "types": [ACCEPT]}])[1]


def produce(connection: Connection, topic: str, batch: bytes) -> float:
    rows = [{"name": topic, "partitions": [{"index": 0, "records": batch}]}]
    response, ms = timed_ask(connection, "Produce", 9, acks=-1, timeout_ms=30000, topics=rows)
    if response["topics"][0]["partitions"][0]["error_code"]:
        raise ClusterError(f"Produce: {response}")
    return ms


def ms_until_recovered(system: systems.System, topic: str, works_at: Callable[[Connection], bool]) -> float:
    """Kills the leader of the topic's first partition, and restarts it once another broker passes the check."""

    def check(address: str) -> bool:
        with contextlib.suppress(OSError, WireError), Connection(address) as c:
            return works_at(c)
        return False

    victim, addresses = topics.leaders(system.bootstrap, topic)[0], system.bootstrap.split(",")
    begun = time.perf_counter()
    system.broker(victim).kill()
    eventually("the partition works again", lambda: any(map(check, addresses)), topics.TIMEOUT_S, 0.002)
    ms = (time.perf_counter() - begun) * 1000
    system.restart(victim)
    return ms


class Share(Workload):
    """A member of a share group acquires and accepts one 1 KiB record at a time."""

    name = "share"
    runs_on = systems.UNSYNCED_KAFKA
    settings = SETTINGS
    scales = "records"
    metrics: tuple[Metric, ...] = (
        Metric("accept_ms", "Acknowledgement, median ms", charted=True),
        Metric("produce_ms", "Produce, median ms", charted=True),
    )
    RECORDS = 500

    def prepare(self) -> None:
        self.topic = self.system.create_topic(self.name, 1)
        self.topic_id = join(self.system.bootstrap, self.topic)

    def connect(self) -> Connection:
        return Connection(topics.leader_address(self.system.bootstrap, self.topic))

    def sample(self) -> Figures:
        batch, records = recent_batch([bytes(1024)]), range(self.scaled(self.RECORDS))
        with self.connect() as c:
            session = Session(c, self.topic, self.topic_id)
            return {"produce_ms": statistics.median(produce(c, self.topic, batch) for _ in records),
                    "accept_ms": statistics.median(session.accept_one() for _ in records)}


class ShareFailover(Share):
    """kill -9 of the leader of a partition that a share group reads."""

    name = "share-failover"
    runs_on = systems.FLOTILLAS
    metrics = (Metric("accept_ms", "Leader killed: median time until an acknowledgement, ms"),
               Metric("accept_worst_ms", "Leader killed: longest time until an acknowledgement, ms", summarize=max))

    def sample(self) -> Figures:
        with self.connect() as c:
            produce(c, self.topic, recent_batch([b"v"] * self.scaled(self.RECORDS)))
        ms = ms_until_recovered(self.system, self.topic,
                                lambda c: Session(c, self.topic, self.topic_id).accept_one() > 0)
        return {"accept_ms": ms, "accept_worst_ms": ms}


class ShareRates(Workload):
    """Eight members of a share group finish 200,000 records of 1 KiB in one partition."""

    name = "share-rates"
    needs_java = True
    runs_on = systems.UNSYNCED_KAFKA
    settings = SETTINGS
    starts_empty = True
    scales = "records"
    metrics = (Metric("records_per_s", "Records/s", higher_is_better=True),
               Metric("ordered_per_s", "Records/s, ordered over 10,000 keys", higher_is_better=True))
    RECORDS = 200_000

    def rate(self, name: str, settings: dict[str, str]) -> float:
        """The first group warms the client's JVM, and the second one counts."""
        topic = self.system.create_topic(name, 1)
        groups = [f"{topic}-{number}" for number in range(2)]
        for group in groups:
            configure(self.system.bootstrap, group, **settings)
        return generators.run_java("QueueLoad", self.system, topic, self.scaled(self.RECORDS), "share", *groups)

    def sample(self) -> Figures:
        figures = {"records_per_s": self.rate("shared", {})}
        if isinstance(self.system, systems.Flotilla):
            figures["ordered_per_s"] = self.rate("ordered", {"share.ordering": "key"})
        return figures


class Staged(Workload):
    """A workload on staging topics, which Kafka does not have. Version 0.2.0 needs minutes for random delays."""

    runs_on = (systems.FLOTILLA,)
    starts_empty = True
    system: systems.Flotilla

    def create_staging_topic(self, target: str, partitions: int = 1) -> str:
        self.system.create_topic(target, partitions)
        self.system.cluster.flotilla("topic", "create", f"{target}.later", "--deliver-to", target, "--wait")
        return f"{target}.later"


class Lateness(Staged):
    """5,000 messages/s of 1 KiB with random delays of 1 to 2 s."""

    name = "lateness"
    starts_empty = False
    metrics = (Metric("end_to_end_p50_ms", "From the due time to the consumer p50, ms"),
               Metric("end_to_end_p99_ms", "From the due time to the consumer p99, ms"))

    def prepare(self) -> None:
        self.topic = self.create_staging_topic(self.name)

    def sample(self) -> Figures:
        return generators.run("bench_paced", self.system, self.wait, topic=self.topic, deliver_to=self.name,
                              partitions=1, rate=5000, follow=True)


class Deliveries(Staged):
    """A backlog of 100,000 delayed messages of 1 KiB becomes due in random order."""

    name = "deliveries"
    needs_java = True
    scales = "messages"
    metrics = (Metric("records_per_s", "Deliveries/s of a backlog", higher_is_better=True),)
    MESSAGES = 100_000

    def sample(self) -> Figures:
        topic = self.create_staging_topic(self.name)
        return {"records_per_s": generators.run_java("QueueLoad", self.system, topic, self.scaled(self.MESSAGES),
                                                     "backlog", self.name)}


class Pending(Staged):
    """A million small messages with random delays are pending, and their leader is killed."""

    name = "pending"
    needs_java = True
    scales = "messages"
    metrics = (Metric("growth_mib", "More memory per broker, MiB"),
               Metric("due_ms", "Leader killed: time until a message that is due in 200 ms, ms"))
    MESSAGES, PARTITIONS = 1_000_000, 12
    RELEASE_S = 5  # until the buffers of the load are released

    def memory_mib(self) -> list[float]:
        return [processes.memory_mib(broker.pid()) for broker in self.system.cluster.brokers()]

    def fill_the_cache_of_recent_entries(self) -> None:
        topic, batch = self.system.create_topic("filler", 1), recent_batch([bytes(500_000)])
        with Connection(topics.leader_address(self.system.bootstrap, topic)) as c:
            for _ in range(self.sized(200)):
                produce(c, topic, batch)

    def sample(self) -> Figures:
        def has_delivered(c: Connection) -> bool:
            rows = [{"name": self.name, "partitions": [{"index": 0, "timestamp": topics.LATEST}]}]
            return c.ask("ListOffsets", 5, replica_id=-1, topics=rows)["topics"][0]["partitions"][0]["offset"] > 0

        topic = self.create_staging_topic(self.name, self.PARTITIONS)
        self.fill_the_cache_of_recent_entries()
        before = self.memory_mib()
        generators.run_java("QueueLoad", self.system, topic, self.scaled(self.MESSAGES), "pending")
        time.sleep(self.sized(self.RELEASE_S))
        growth_mib = max(after - mib for after, mib in zip(self.memory_mib(), before, strict=True))
        self.system.cluster.flotilla("produce", topic, "--partition", 0, "--delay", "200ms", stdin="due\n")
        return {"growth_mib": growth_mib, "due_ms": ms_until_recovered(self.system, topic, has_delivered)}
