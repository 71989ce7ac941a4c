"""An idempotent producer that writes numbered records for as long as a test changes the cluster."""

import threading
from types import TracebackType
from typing import Any, Self

from cluster import TestCluster, eventually
from confluent_kafka import Producer

PADDING = "x" * 200


class SteadyLoad:
    """Leaving the context checks that no produce failed, and that every record is there once and in order."""

    def __init__(self, cluster: TestCluster, topic: str, partitions: int) -> None:
        self.cluster, self.topic, self.partitions = cluster, topic, partitions
        self.sent = self.acknowledged = 0
        self.errors: list[str] = []
        self.stopping = threading.Event()
        self.producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True, "linger.ms": 50})
        self.thread = threading.Thread(target=self._feed)

    def __enter__(self) -> Self:
        self.thread.start()
        try:
            eventually("records are acknowledged", lambda: self.acknowledged >= 2 * self.partitions, seconds=120)
        except BaseException:
            self._stop()
            raise
        return self

    def __exit__(self, kind: type[BaseException] | None, _: BaseException | None, __: TracebackType | None) -> None:
        self._stop()
        if kind is None:
            self._check()

    def _stop(self) -> None:
        self.stopping.set()
        self.thread.join()

    def _on_delivery(self, error: Any, _: Any) -> None:
        if error is None:
            self.acknowledged += 1
        else:
            self.errors.append(str(error))

    def _feed(self) -> None:
        while not self.stopping.wait(0.01):
            value = f"{self.sent} {PADDING}"
            self.producer.produce(
                self.topic, value, partition=self.sent % self.partitions, on_delivery=self._on_delivery
            )
            self.sent += 1
            self.producer.poll(0)

    def _check(self) -> None:
        assert self.producer.flush(120) == 0
        assert (self.errors, self.acknowledged) == ([], self.sent)
        numbers = [int(line.split()[0]) for line in self.cluster.flotilla("consume", self.topic).splitlines()]
        by_partition = sorted(numbers, key=lambda n: n % self.partitions)
        assert by_partition == sorted(range(self.sent), key=lambda n: n % self.partitions)
