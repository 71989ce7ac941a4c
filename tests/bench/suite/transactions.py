"""Workloads with transactions. A latency counts only the time between a raw request and its response."""

import contextlib
import ctypes
import functools
import itertools
import secrets
import statistics
import time
from collections.abc import Callable
from typing import Any

from cluster import ClusterError, eventually
from timed_wire import decode, frame
from txn_wire import RETRIABLE, TRANSACTIONAL, find_coordinator, first_error
from wire import Connection, WireError, recent_batch

from suite import generators, systems, topics
from suite.generators import Figures
from suite.workload import Metric, Workload

CONCURRENT_TRANSACTIONS = 51
BACKOFF_S = 0.02  # the shortest that a client sleeps after that error
SETTINGS = (f"brokers:transaction.state.log.num.partitions={systems.TRANSACTION_PARTITIONS}",)


def state_partition_of(transactional_id: str) -> int:
    """The partition of __transaction_state, which Kafka derives from Java's String.hashCode()."""
    code = functools.reduce(lambda value, character: 31 * value + ord(character), transactional_id, 0)
    return abs(ctypes.c_int32(code).value) % systems.TRANSACTION_PARTITIONS


class Producer(contextlib.AbstractContextManager["Producer"]):
    """Writes one record at a time to one partition. `ms` sums the time that it has waited."""

    def __init__(self, bootstrap: str, topic: str, timeout_ms: int = 60000) -> None:
        self.id, self.topic = f"bench-{secrets.token_hex(4)}", topic
        self.address = find_coordinator(bootstrap, self.id)
        self.coordinator, self.leader = Connection(self.address), Connection(topics.leader_address(bootstrap, topic))
        self.ms, self.backoffs, self.sequence, self.offset = 0.0, 0, 0, 0
        self.identity: dict[str, Any] = {}
        self.adopt(self.ask(self.coordinator, "InitProducerId", 4, transaction_timeout_ms=timeout_ms))

    def __exit__(self, *_: object) -> None:
        self.coordinator.socket.close()
        self.leader.socket.close()

    def adopt(self, answer: dict[str, Any]) -> None:
        self.identity = {name: answer[name] for name in ("producer_id", "producer_epoch")}
        self.sequence = 0

    def exchange(self, connection: Connection, request: bytes) -> bytes:
        begun = time.perf_counter()
        connection.send(request)
        data = connection.receive()
        self.ms += (time.perf_counter() - begun) * 1000
        return data

    def ask(self, connection: Connection, api: str, version: int, **fields: Any) -> dict[str, Any]:
        request = frame(api, version, **{"transactional_id": self.id, **fields})
        for _ in range(3000):
            answer = decode(api, version, self.exchange(connection, request))
            if first_error(answer) not in RETRIABLE:
                break
            self.backoffs += first_error(answer) == CONCURRENT_TRANSACTIONS
            self.ms += BACKOFF_S * 1000
            time.sleep(BACKOFF_S)
        if first_error(answer):
            raise ClusterError(f"{api}: {answer}")
        return answer

    def produce(self, batch: bytes, version: int, **fields: Any) -> None:
        rows = [{"name": self.topic, "partitions": [{"index": 0, "records": batch}]}]
        answer = self.ask(self.leader, "Produce", version, acks=-1, timeout_ms=30000, topics=rows, **fields)
        self.offset = answer["topics"][0]["partitions"][0]["base_offset"]

    def add_partition(self) -> None:
        rows = [{"name": self.topic, "partitions": [0]}]
        self.ask(self.coordinator, "AddPartitionsToTxn", 3, topics=rows, **self.identity)

    def write(self, classic: bool = False) -> None:
        if classic:
            self.add_partition()
        batch = recent_batch(attributes=TRANSACTIONAL, base_sequence=self.sequence, **self.identity)
        self.produce(batch, 9 if classic else 12)
        self.sequence += 1

    def commit(self, classic: bool = False) -> None:
        answer = self.ask(self.coordinator, "EndTxn", 3 if classic else 5, committed=True, **self.identity)
        if not classic:
            self.adopt(answer)

    def await_visibility(self) -> None:
        """Sends a read_committed Fetch for the last record. The caller receives the response."""
        rows = [{"name": self.topic, "partitions": [{"index": 0, "fetch_offset": self.offset, "max_bytes": 1024}]}]
        self.leader.tell("Fetch", 12, max_wait_ms=25000, min_bytes=1, isolation_level=1, topics=rows)

    def timed(self, step: Callable[[], object]) -> float:
        before = self.ms
        step()
        return self.ms - before


class Transactions(Workload):
    """Transactions of one record, one at a time."""

    name = "txn"
    runs_on = systems.UNSYNCED_KAFKA
    settings = SETTINGS
    scales = "transactions"
    metrics = (
        Metric("consecutive_ms", "Write and commit, KIP-890, median ms", charted=True),
        Metric("classic_ms", "Write and commit, classic, median ms", charted=True),
        Metric("produce_ms", "Produce without a transaction, median ms"),
        Metric("end_ms", "EndTxn, median ms"),
        Metric("visible_ms", "EndTxn until a fetch returns, median ms"),
        Metric("backoffs", "CONCURRENT_TRANSACTIONS errors"),
    )
    REPETITIONS = 100

    def prepare(self) -> None:
        self.topic = self.system.create_topic(self.name, 1)

    def median(self, measure: Callable[[], float]) -> float:
        return statistics.median(measure() for _ in range(self.scaled(self.REPETITIONS)))

    def sample(self) -> Figures:
        def end() -> float:
            p.write()
            return p.timed(p.commit)

        def until_visible() -> float:
            p.write()
            p.await_visibility()
            request = frame("EndTxn", 5, transactional_id=p.id, committed=True, **p.identity)
            begun = time.perf_counter()
            p.coordinator.send(request)
            p.leader.receive()
            ms = (time.perf_counter() - begun) * 1000
            p.adopt(decode("EndTxn", 5, p.coordinator.receive()))
            return ms

        def consecutive(classic: bool) -> float:
            return p.timed(lambda: p.write(classic)) + p.timed(lambda: p.commit(classic))

        with Producer(self.system.bootstrap, self.topic) as p:
            return {
                "produce_ms": self.median(lambda: p.timed(lambda: p.produce(recent_batch(), 9, transactional_id=None))),
                "end_ms": self.median(end),
                "visible_ms": self.median(until_visible),
                "consecutive_ms": self.median(lambda: consecutive(classic=False)),
                "classic_ms": self.median(lambda: consecutive(classic=True)),
                "backoffs": p.backoffs,
            }


class TransactionRates(Workload):
    """Kafka's Java client writes 1 KiB records to one partition, with and without transactions."""

    name = "txn-rates"
    needs_java = True
    runs_on = systems.UNSYNCED_KAFKA
    settings = SETTINGS
    starts_empty = True
    scales = "duration"
    metrics = (
        Metric("single_per_s", "One-record transactions/s, Java 4.4", higher_is_better=True, charted=True),
        Metric("classic_per_s", "One-record transactions/s, Java 3.9", higher_is_better=True),
        Metric("idempotent_per_s", "Records/s, idempotent", higher_is_better=True),
        Metric("batched_per_s", "Records/s, a commit every 100 ms", higher_is_better=True, charted=True),
    )

    def sample(self) -> Figures:
        topic, seconds = self.system.create_topic(self.name, 1), self.options.seconds * self.options.scale

        def rate(client: str, commit_ms: int) -> float:
            self.system.wait_until_quiet()
            return generators.run_java("TransactionLoad", self.system, topic, seconds, commit_ms, client=client)

        return {"single_per_s": rate("4.4", 0), "classic_per_s": rate("3.9", 0),
                "idempotent_per_s": rate("4.4", -1), "batched_per_s": rate("4.4", 100)}


class TransactionFailover(Workload):
    """A transaction times out, and a coordinator is killed while 100,000 transactional ids are stored."""

    name = "txn-failover"
    runs_on = systems.UNSYNCED_KAFKA
    settings = SETTINGS
    needs_own_cluster = True
    needs_warm_jvm = False  # Kafka's figures are its timers.
    scales = "transactional ids"
    metrics = (
        Metric("timeout_ms", "Timeout until the last stable offset moves, ms"),
        Metric("commit_ms", "Coordinator killed: median time until a commit, ms"),
        Metric("commit_worst_ms", "Coordinator killed: longest time until a commit, ms", summarize=max),
    )
    IDS, CONNECTIONS, TIMEOUT_MS = 100_000, 100, 500
    victim: int | None = None

    def prepare(self) -> None:
        self.topic = self.system.create_topic(self.name, 1)
        for partition in range(systems.TRANSACTION_PARTITIONS):
            self.store_ids(partition, self.scaled(self.IDS) // systems.TRANSACTION_PARTITIONS)

    def store_ids(self, partition: int, count: int) -> None:
        """Ids whose Java hash is the same have one coordinator: "Aa" and "BB" are interchangeable."""
        bits = (count + self.CONNECTIONS).bit_length()
        candidates = (f"{number}{'Aa' * bits}" for number in itertools.count())
        first = next(name for name in candidates if state_partition_of(name) == partition)
        template = frame("InitProducerId", 1, transactional_id=first, transaction_timeout_ms=60000)
        head, tail = template.split(b"Aa" * bits)
        address = find_coordinator(self.system.bootstrap, first)
        with contextlib.ExitStack() as stack:
            connections = [stack.enter_context(Connection(address)) for _ in range(self.CONNECTIONS)]
            eventually("the coordinator has loaded its partition", lambda: not connections[0].ask(
                "InitProducerId", 1, transactional_id=first, transaction_timeout_ms=60000)["error_code"])
            for start in range(0, count, self.CONNECTIONS):
                for number, c in enumerate(connections, start):
                    c.send(head + f"{number:0{bits}b}".replace("0", "Aa").replace("1", "BB").encode() + tail)
                responses = [c.receive() for c in connections]
            if error := decode("InitProducerId", 1, responses[-1])["error_code"]:
                raise ClusterError(f"partition {partition} of the transaction state rejects new ids with error {error}")

    def sample(self) -> Figures:
        if self.victim:
            self.system.restart(self.victim)
        timeout_ms, commit_ms = self.abandon(), self.kill_the_coordinator()
        return {"timeout_ms": timeout_ms, "commit_ms": commit_ms, "commit_worst_ms": commit_ms}

    def abandon(self) -> float:
        with Producer(self.system.bootstrap, self.topic, self.TIMEOUT_MS) as p:
            begun = time.perf_counter()
            p.write()
            p.await_visibility()
            p.leader.receive()
        return (time.perf_counter() - begun) * 1000 - self.TIMEOUT_MS

    def kill_the_coordinator(self) -> float:
        """Returns the time until an open transaction is committed at the next coordinator."""
        def commits_at(address: str) -> bool:
            with contextlib.suppress(OSError, WireError), Connection(address) as c:
                return c.ask("EndTxn", 5, transactional_id=p.id, committed=True, **p.identity)["error_code"] == 0
            return False

        with Producer(self.system.bootstrap, self.topic) as p:
            p.add_partition()
        addresses = self.system.bootstrap.split(",")
        self.victim = addresses.index(p.address) + 1
        begun = time.perf_counter()
        self.system.broker(self.victim).kill()
        eventually("the commit succeeds", lambda: any(map(commits_at, addresses)), topics.TIMEOUT_S, 0.002)
        return (time.perf_counter() - begun) * 1000
