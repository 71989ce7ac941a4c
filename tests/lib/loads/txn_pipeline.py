"""Runs examples/exactly_once.py, one record per transaction, while brokers and workers are killed and paused.

Another producer keeps writing records to both topics in transactions that it aborts or abandons. A
read_committed consumer follows the output throughout, and must see each input exactly once, in order
within each key, and nothing else.
"""

import collections
import contextlib
import random
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from cluster import ROOT, ClusterError, TestCluster
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition

INPUT, OUTPUT, GROUP = "pipeline-in", "pipeline-out", "exactly-once"
KEYS = 64
STALL_S = 180
FAULTS_MAX = 24
SETTINGS = ["brokers:offsets.topic.num.partitions=3", "brokers:transaction.state.log.num.partitions=3"]


class Worker:
    def __init__(self, bootstrap: str, name: str, directory: Path) -> None:
        self.command = [sys.executable, "-B", str(ROOT / "examples/exactly_once.py"), INPUT, OUTPUT]
        self.command += ["--bootstrap", bootstrap, "--group", GROUP, "--id", name, "--batch", "1"]
        self.log = directory / f"{name}.log"
        self.process = self._spawn()

    def _spawn(self) -> subprocess.Popen[bytes]:
        with self.log.open("ab") as log:
            return subprocess.Popen(self.command, stderr=log)

    def start(self) -> None:
        """Does nothing while it runs."""
        if self.process.poll() is not None:
            self.process = self._spawn()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def pause(self) -> None:
        self.process.send_signal(signal.SIGSTOP)

    def resume(self) -> None:
        self.process.send_signal(signal.SIGCONT)

    def fatal_errors(self) -> list[str]:
        """Being fenced after a timeout is the only fatal error that a fault may cause."""
        lines = self.log.read_text(errors="replace").splitlines()
        return [line for line in lines if "fatal" in line.lower() and "fenced" not in line.lower()]


@dataclass
class Fault:
    name: str
    begin: Callable[[], None]
    end: Callable[[], None]
    seconds: float


def faults(cluster: TestCluster, workers: list[Worker], rng: random.Random) -> Iterator[Fault]:
    """A long pause outlasts the worker's session and transaction, so that it wakes up as a zombie."""
    while True:
        broker, worker = rng.choice(cluster.brokers()), rng.choice(workers)
        yield Fault("broker kills", broker.kill, broker.start, 1)
        yield Fault("worker kills", worker.kill, worker.start, 0.2)
        broker, worker = rng.choice(cluster.brokers()), rng.choice(workers)
        yield Fault("broker pauses", broker.pause, broker.resume, rng.uniform(0.5, 3))
        yield Fault("worker pauses", worker.pause, worker.resume, rng.choice((1, 7, 11)))


def write_poison(bootstrap: str, stopping: threading.Event, counts: collections.Counter[str]) -> None:
    """Each producer aborts some transactions and abandons its last one to its successor."""
    while not stopping.is_set():
        settings = {"transactional.id": "poison", "transaction.timeout.ms": 3000, "log_level": 0}
        producer = Producer({"bootstrap.servers": bootstrap, **settings})
        with contextlib.suppress(KafkaException):
            producer.init_transactions(10)
            for remaining in reversed(range(5)):
                producer.begin_transaction()
                for topic in (INPUT, OUTPUT):
                    producer.produce(topic, b"poison")
                counts["aborted transactions"] += producer.flush(10) == 0
                if remaining:
                    producer.abort_transaction(10)
                    stopping.wait(0.2)


def write_input(bootstrap: str, first: int, end: int) -> None:
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "log_level": 0})
    for number in range(first, end):
        producer.produce(INPUT, f"record {number}", key=str(number % KEYS))
        if number % 10000 == 9999:
            producer.flush()
    producer.flush()


class Checker:
    def __init__(self, bootstrap: str, partitions: int) -> None:
        settings = {"group.id": "checker", "enable.auto.commit": False, "isolation.level": "read_committed"}
        self.consumer = Consumer({"bootstrap.servers": bootstrap, "log_level": 0, **settings})
        self.consumer.assign([TopicPartition(OUTPUT, p, OFFSET_BEGINNING) for p in range(partitions)])
        self.next_of_key = list(range(KEYS))
        self.seen = 0
        self.progress_at = time.monotonic()

    def read(self, seconds: float) -> None:
        until = time.monotonic() + seconds
        while time.monotonic() < until:
            for message in self.consumer.consume(1000, 0.1):
                if not message.error():
                    self._check(message.key(), message.value())
        if time.monotonic() - self.progress_at > STALL_S:
            raise ClusterError(f"no output for {STALL_S} s, after {self.seen} records")

    def _check(self, key: bytes | None, value: bytes) -> None:
        if key is None or value != b"RECORD %d" % self.next_of_key[int(key)]:
            raise ClusterError(f"aborted, repeated or out of order: {value!r} after {self.seen} records")
        self.next_of_key[int(key)] += KEYS
        self.seen += 1
        self.progress_at = time.monotonic()


def run(cluster: TestCluster, directory: Path, transactions: int, workers_n: int, seed: int) -> dict[str, int]:
    """Returns what happened, by name. Raises ClusterError if the output is wrong."""
    partitions, counts, stopping = 2 * workers_n, collections.Counter[str](), threading.Event()
    for topic in (INPUT, OUTPUT):
        cluster.flotilla("topic", "create", topic, "--partitions", partitions, "--wait", "--timeout", "100s")
    with contextlib.ExitStack() as stack:
        workers = [Worker(cluster.bootstrap, f"worker-{n}", directory) for n in range(workers_n)]
        for worker in workers:
            stack.callback(worker.kill)
        poison = threading.Thread(target=write_poison, args=(cluster.bootstrap, stopping, counts))
        poison.start()
        stack.callback(poison.join)
        stack.callback(stopping.set)
        checker = Checker(cluster.bootstrap, partitions)
        stack.callback(checker.consumer.close)

        # The input comes in parts, so that even a small run is at work during each kind of fault.
        part, written = max(1, min(5000, transactions // 4)), 0
        for fault in faults(cluster, workers, random.Random(seed)):
            if checker.seen == transactions:
                break
            if written - checker.seen < part and written < transactions:
                write_input(cluster.bootstrap, written, min(written + part, transactions))
                written = min(written + part, transactions)
            # A fault can stall the group for seconds, so the faults are spaced by progress and not by time.
            goal = min(written, checker.seen + 1 + transactions // FAULTS_MAX)
            while checker.seen < goal:
                for worker in workers:
                    worker.start()
                checker.read(0.1)
            fault.begin()
            try:
                checker.read(fault.seconds)
            finally:
                fault.end()
            counts[fault.name] += 1
            cluster.wait_settled(STALL_S)
            checker.read(0.5)

        while cluster.ask("transaction", "list", "--open", "--timeout", "100s"):
            stopping.set()
            checker.read(0.5)
        checker.read(1)  # a duplicate would be visible by now
    if errors := [line for worker in workers for line in worker.fatal_errors()]:
        raise ClusterError("\n".join(["a fault caused a fatal error:", *errors]))
    stored = cluster.flotilla("consume", OUTPUT, "--timeout", "100s").splitlines()
    if sorted(stored) != sorted(f"RECORD {number}" for number in range(transactions)):
        raise ClusterError(f"the output has {len(stored)} committed records, not each of {transactions} once")
    return {"committed transactions": checker.seen, **counts}
