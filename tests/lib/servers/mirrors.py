"""Helpers for tests in which one Flotilla cluster mirrors another."""

import threading
from typing import Any

from cluster import eventually
from confluent_kafka import Consumer, Producer

SMALL = ["broker:offsets.topic.num.partitions=1", "broker:transaction.state.log.num.partitions=1"]
AUDITING = [*SMALL, "authorization=audit"]  # for a target without logins whose source has ACLs
PATIENCE = ("--timeout", "100s")


def topic_status(cluster: Any, mirror: str, topic: str) -> dict[str, Any]:
    return {row["topic"]: row for row in cluster.ask("mirror", "status", mirror)["topics"]}[topic]


def wait_topic(cluster: Any, mirror: str, topic: str, **expected: Any) -> None:
    eventually(f"{topic} has {expected}", lambda: expected.items() <= topic_status(cluster, mirror, topic).items(), 120)


def start_migration(target: Any, mirror: str, source: Any, *options: Any) -> None:
    """Creates a mirror that is no standby, so that consumers take their groups over."""
    target.flotilla("migrate", source.bootstrap, "--name", mirror, "--no-promote", *options, *PATIENCE)


def records(cluster: Any, topic: str) -> list[str]:
    return sorted(cluster.flotilla("consume", topic, "--format", r"%p %o %k %s\n").splitlines())


def wait_copied(source: Any, target: Any, topic: str) -> None:
    eventually(f"{topic} is copied", lambda: records(target, topic) == records(source, topic), 120, pause=0.3)


def fill(cluster: Any, topic: str, count: int = 10, *options: Any) -> None:
    cluster.flotilla("topic", "create", topic, "--wait", *options)
    cluster.flotilla("produce", topic, "--key", "=", stdin="".join(f"k{n % 7}=v{n}\n" for n in range(count)))


def write_transactions(settings: dict[str, Any], topic: str) -> None:
    """Commits, aborts and commits ten compressed records."""
    producer = Producer({**settings, "transactional.id": f"{topic}-writer", "compression.type": "lz4"})
    producer.init_transactions(120)
    for outcome in ("first", "aborted", "second"):
        producer.begin_transaction()
        for number in range(10):
            producer.produce(topic, f"{outcome} {number}" * 20, key=str(number))
        assert producer.flush(120) == 0
        (producer.abort_transaction if outcome == "aborted" else producer.commit_transaction)(120)


class GroupMember:
    """A consumer that appends each value to `seen`, and commits it before it reads on."""

    def __init__(self, bootstrap: str, group: str, topic: str, seen: list[str]) -> None:
        self._consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": group, "enable.auto.commit": False,
                                   "auto.offset.reset": "earliest", "heartbeat.interval.ms": 300})
        self._consumer.subscribe([topic])
        self.count = 0
        self._seen = seen
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self) -> None:
        while not self._stopping.is_set():
            messages = [message for message in self._consumer.consume(100, 0.1) if message.error() is None]
            self._seen.extend(message.value().decode() for message in messages)
            self.count += len(messages)
            if messages:
                self._consumer.commit(asynchronous=False)
        self._consumer.close()

    def __enter__(self) -> GroupMember:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stop(self) -> None:
        self._stopping.set()
        self._thread.join()
