"""The workloads that run beside a trial's plain load, one for each feature.

A workload has a counter that grows while it works, which Trial checks after every round. `finish` stops it, compares
what was acknowledged with what can be read, removes its topics, and returns counts for the result file.
"""

import collections
import contextlib
import itertools
import random
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from cluster import eventually
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from harness import PARTITIONS, REPLICATION, Wrong
from world import CLOCK_JUMP_MAX_S

PATIENCE_S = 120


def read_keys(cluster: Any, topic: str) -> Iterator[str]:
    """The keys of all committed records."""
    settings = {"bootstrap.servers": cluster.bootstrap, "group.id": "unused", "enable.partition.eof": True,
                "enable.auto.commit": False, "auto.offset.reset": "error", "log_level": 0}
    deadline = time.monotonic() + PATIENCE_S
    with contextlib.closing(Consumer(settings)) as consumer:
        unread = set(consumer.list_topics(topic, PATIENCE_S).topics[topic].partitions)
        consumer.assign([TopicPartition(topic, partition, 0) for partition in unread])
        while unread:
            if time.monotonic() > deadline:
                raise Wrong(f"partitions {sorted(unread)} of {topic} were not read in {PATIENCE_S} s")
            for message in consumer.consume(10_000, 0.2):
                if not message.error():
                    yield message.key().decode()
                elif message.error().code() == KafkaError._PARTITION_EOF:
                    unread.discard(message.partition())
                else:
                    raise Wrong(f"reading {topic} failed: {message.error()}")


def refuse(what: str, offenders: Any) -> None:
    if found := sorted(offenders):
        raise Wrong(f"{len(found)} {what}, for example {found[:5]}")


class Workload:
    title: str

    def __init__(self, stage: Any, name: str) -> None:
        self.stage, self.name = stage, name
        self.stopping = threading.Event()
        self._thread = threading.Thread(target=self._run_and_keep_failure, daemon=True)
        self._failure: Exception | None = None

    def prepare(self) -> None:
        """Creates what `run` needs."""

    def run(self) -> None:
        """Works in a thread until `stopping` is set."""

    def count(self) -> int:
        raise NotImplementedError

    def check(self) -> dict[str, int]:
        raise NotImplementedError

    def start(self) -> None:
        self.prepare()
        self._thread.start()

    def progress(self) -> int:
        if self._failure:
            raise Wrong(f"the workload of {self.title} failed: {self._failure!r}")
        return self.count()

    def finish(self) -> dict[str, int]:
        self.abandon()
        self.progress()
        return self.check()

    def abandon(self) -> None:
        self.stopping.set()
        if self._thread.is_alive():
            self._thread.join(PATIENCE_S)

    def make_topic(self, name: str, *options: str) -> None:
        self.stage.insist("topic", "create", name, "--replication", REPLICATION, "--if-not-exists", *options)

    def _run_and_keep_failure(self) -> None:
        try:
            self.run()
        except Exception as failure:
            self._failure = failure


class Transactions(Workload):
    """Each transaction writes to every partition of a tiered topic, and every third one is aborted."""

    title = "transactions"
    TIERED = ("remote.storage.enable=true", "local.retention.ms=2000", "segment.ms=2000")

    def __init__(self, stage: Any, name: str) -> None:
        super().__init__(stage, f"{name}-transactions")
        self.committed: set[int] = set()
        self.commit_was_sent: set[int] = set()

    def prepare(self) -> None:
        self.make_topic(self.name, f"--partitions={PARTITIONS}", *(f"--config={setting}" for setting in self.TIERED))

    def connect(self) -> Producer:
        """A new producer decides the transaction that its predecessor left open."""
        producer = Producer({"bootstrap.servers": self.stage.bootstrap, "transactional.id": self.name,
                             "transaction.timeout.ms": 10_000, "socket.timeout.ms": 5000, "log_level": 0,
                             "socket.connection.setup.timeout.ms": 3000})
        producer.init_transactions(10)
        return producer

    def transact(self, producer: Producer, number: int) -> None:
        producer.begin_transaction()
        for partition in range(PARTITIONS):
            producer.produce(self.name, bytes(1000), f"{number} {partition}", partition)
        if number % 3 == 0:
            producer.flush(10)
            producer.abort_transaction(10)
        else:
            self.commit_was_sent.add(number)
            producer.commit_transaction(10)
            self.committed.add(number)

    def run(self) -> None:
        numbers = itertools.count()
        while not self.stopping.is_set():
            with contextlib.suppress(KafkaException):
                producer = self.connect()
                while not self.stopping.wait(0.05):
                    self.transact(producer, next(numbers))

    def count(self) -> int:
        return len(self.committed)

    def check(self) -> dict[str, int]:
        self.connect()
        downloads = self.stage.bucket_requests["GET range"]
        keys = collections.Counter(read_keys(self.stage, self.name))
        seen = collections.Counter(int(key.split()[0]) for key in keys)
        refuse("records of transactions appear twice", (key for key, times in keys.items() if times > 1))
        refuse("transactions appear in part", (number for number, n in seen.items() if n != PARTITIONS))
        refuse("committed transactions are missing", self.committed - seen.keys())
        refuse("transactions appear without a commit", seen.keys() - self.commit_was_sent)
        self.stage.drop_topic(self.name)
        return {"transactions committed": len(self.committed),
                "downloads from the bucket": self.stage.bucket_requests["GET range"] - downloads}


class Uploads(Workload):
    """Watches the objects of the tiered topic. Transactions reads them back."""

    title = "uploads"

    def count(self) -> int:
        return int(self.stage.bucket_requests["PUT records"])

    def check(self) -> dict[str, int]:
        return {}


class SteadyProducer(Workload):
    """Sends a hundred numbered records a second with an idempotent producer."""

    def __init__(self, stage: Any, name: str) -> None:
        super().__init__(stage, name)
        self.acknowledged: set[str] = set()

    def note_delivery(self, error: Any, message: Any) -> None:
        if not error:
            self.acknowledged.add(message.key().decode())

    def headers(self) -> dict[str, str]:
        return {}

    def send(self, bootstrap: str) -> None:
        producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "log_level": 0,
                             "socket.timeout.ms": 5000, "socket.connection.setup.timeout.ms": 3000,
                             "message.timeout.ms": 0, "on_delivery": self.note_delivery})
        for number in itertools.count():
            if self.stopping.wait(0.01):
                break
            producer.produce(self.name, str(number), str(number), headers=self.headers())
            producer.poll(0)
        if unsent := producer.flush(PATIENCE_S / 2):
            raise Wrong(f"{unsent} records were not acknowledged")


class DelayedMessages(SteadyProducer):
    """Each acknowledged message arrives once. Clocks jump here, so the time of its arrival is not checked."""

    title = "delayed messages"

    def __init__(self, stage: Any, name: str) -> None:
        super().__init__(stage, f"{name}-later")
        self.target = f"{name}-due"

    def prepare(self) -> None:
        self.make_topic(self.target, f"--partitions={PARTITIONS}")
        self.make_topic(self.name, f"--deliver-to={self.target}")

    def headers(self) -> dict[str, str]:
        return {"flotilla-deliver-at": str(int(time.time() * 1000) + random.randrange(5000))}

    def run(self) -> None:
        self.send(self.stage.bootstrap)

    def count(self) -> int:
        return int(self.stage.end_offsets(self.target))

    def check(self) -> dict[str, int]:
        # No message is due before its append time, which a clock that was ahead may have put into the future.
        for broker in self.stage.brokers():
            self.stage.ills[broker.name].ahead_ms = CLOCK_JUMP_MAX_S * 1000
        eventually("every acknowledged delayed message has arrived",
                   lambda: self.acknowledged <= set(read_keys(self.stage, self.target)), PATIENCE_S, 1)
        self.stage.get_well()
        arrivals = collections.Counter(read_keys(self.stage, self.target))
        refuse("delayed messages arrived twice", (key for key, times in arrivals.items() if times > 1))
        self.stage.drop_topic(self.name)
        return {"delayed messages delivered": len(arrivals)}


class ShareGroup(Workload):
    """Two members take the delayed messages as jobs. Each job is run, or becomes one dead letter."""

    title = "share groups"

    def __init__(self, stage: Any, name: str, folder: Path) -> None:
        super().__init__(stage, f"{name}-due")
        self.dead_letters, self.folder = f"dlq.{name}", folder
        self.journals = [folder / f"worker{number}" for number in (1, 2)]

    def prepare(self) -> None:
        self.make_topic(self.dead_letters)
        self.stage.flotilla("group", "config", self.name, "--dead-letters", self.dead_letters,
                            "--set=share.auto.offset.reset=earliest", "--set=share.record.lock.duration.ms=5000",
                            "--set=share.retry.backoff.ms=1000")
        for journal in self.journals:
            journal.touch()

    def start_worker(self, journal: Path) -> subprocess.Popen[bytes]:
        with journal.open("ab") as output, (self.folder / "workers.stderr").open("ab") as errors:
            return subprocess.Popen([self.stage.binary("flotilla"), "consume", self.name, "--share", self.name,
                                     "--follow", "--bootstrap", self.stage.bootstrap],
                                    stdin=subprocess.DEVNULL, stdout=output, stderr=errors)

    def run(self) -> None:
        """A worker exits when the cluster is away for longer than its timeout, and is then replaced."""
        workers = {journal: self.start_worker(journal) for journal in self.journals}
        while not self.stopping.wait(0.5):
            workers |= {journal: self.start_worker(journal) for journal, w in workers.items() if w.poll() is not None}
        for worker in workers.values():
            worker.kill()
            worker.wait()

    def count(self) -> int:
        return sum(journal.stat().st_size for journal in self.journals)

    def jobs_run(self) -> set[str]:
        return {job for journal in self.journals for job in journal.read_text().split()}

    def finish(self) -> dict[str, int]:
        """The workers need to run until the last job is done."""
        jobs = set(read_keys(self.stage, self.name))
        eventually("every job was run or became a dead letter",
                   lambda: jobs <= self.jobs_run() | set(read_keys(self.stage, self.dead_letters)), PATIENCE_S, 1)
        return super().finish()

    def check(self) -> dict[str, int]:
        dead = collections.Counter(read_keys(self.stage, self.dead_letters))
        refuse("jobs became dead letters twice", (key for key, times in dead.items() if times > 1))
        self.stage.drop_topic(self.name)
        return {"jobs run": len(self.jobs_run())}


class Mirror(SteadyProducer):
    """Copies a topic from a cluster that has no faults of its own, but whose links are cut."""

    title = "mirrors"

    def __init__(self, stage: Any, name: str) -> None:
        super().__init__(stage, f"{name}-mirrored")

    def prepare(self) -> None:
        self.stage.source.flotilla("topic", "create", self.name, "--partitions", PARTITIONS, "--wait")
        self.stage.flotilla("mirror", "create", self.name, self.stage.source.bootstrap, "--topic", self.name, "--wait")

    def run(self) -> None:
        self.send(self.stage.source.bootstrap)

    def count(self) -> int:
        return int(self.stage.end_offsets(self.name))

    def check(self) -> dict[str, int]:
        self.stage.flotilla("mirror", "verify", self.name)
        refuse("mirrored records are missing", self.acknowledged - set(read_keys(self.stage, self.name)))
        self.stage.flotilla("mirror", "promote", self.name, "--yes", "--wait", "--leave-source-writable")
        self.stage.flotilla("mirror", "delete", self.name)
        self.stage.drop_topic(self.name)
        self.stage.source.flotilla("topic", "delete", self.name)
        return {"records mirrored": len(self.acknowledged)}
