"""Producers that write numbered records to all partitions while a test disturbs the cluster."""

import contextlib
import subprocess
import threading
import time
import uuid
from collections.abc import Iterator
from typing import Any

from cluster import eventually
from confluent_kafka import Producer
from installation import Installation

TOPIC, PARTITIONS = "orders", 6


class CountingProducer(threading.Thread):
    def __init__(self, name: str) -> None:
        super().__init__(name=name)
        self.prefix = uuid.uuid4().hex
        self.stopping = threading.Event()
        self.sent = 0
        self.waits: list[float] = []  # of the acknowledged records, in seconds
        self.errors: list[str] = []


class Outside(CountingProducer):
    """One idempotent librdkafka producer, through the node ports."""

    def __init__(self, properties: dict[str, Any]) -> None:
        super().__init__("outside")
        self.properties = properties

    def run(self) -> None:
        producer = Producer({**self.properties, "enable.idempotence": True})
        while not self.stopping.wait(0.05):
            producer.produce(TOPIC, f"{self.prefix} {self.sent}", partition=self.sent % PARTITIONS,
                             on_delivery=self._on_delivery)
            self.sent += 1
            producer.poll(0)
        producer.flush(300)

    def _on_delivery(self, error: Any, message: Any) -> None:
        if error is None:
            self.waits.append(message.latency())
        else:
            self.errors.append(str(error))


class Inside(CountingProducer):
    """A new `flotilla produce` in the client pod for each record, so each one resolves the names again."""

    SCRIPT = f"""echo started
        while read -r partition record; do
            echo "$record" | flotilla produce {TOPIC} --partition "$partition" --timeout 5m > /dev/null
            echo $?
        done"""

    def __init__(self, installation: Installation) -> None:
        super().__init__("inside")
        self.environment = installation.environment

    def run(self) -> None:
        with subprocess.Popen(["kubectl", "exec", "-i", "client", "--", "sh", "-c", self.SCRIPT], text=True,
                              env=self.environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as shell:
            assert shell.stdout is not None
            shell.stdout.readline()
            while not self.stopping.wait(0.5):
                began = time.monotonic()
                self.sent += 1
                print(self.sent % PARTITIONS, self.prefix, self.sent - 1, file=shell.stdin, flush=True)
                if (status := shell.stdout.readline().strip()) == "0":
                    self.waits.append(time.monotonic() - began)
                else:
                    self.errors.append(f"exit status {status}")


@contextlib.contextmanager
def producing(installation: Installation, *producers: CountingProducer,
              wait_seconds_max: float = float("inf")) -> Iterator[None]:
    """Checks at the end that every write succeeded in time, and that its record is there once."""
    for producer in producers:
        producer.start()
    try:
        eventually("records are acknowledged", lambda: all(each.waits for each in producers), seconds=120)
        yield
    finally:
        for producer in producers:
            producer.stopping.set()
            producer.join()
    records = [line.split() for line in installation.flotilla("consume", TOPIC).splitlines()]
    for producer in producers:
        print(f"{producer.name}: {len(producer.waits)} acknowledged, longest wait {max(producer.waits):.2f} s")
        assert (producer.errors, len(producer.waits)) == ([], producer.sent), producer.errors
        assert sorted(int(n) for prefix, n in records if prefix == producer.prefix) == list(range(producer.sent))
    assert max(wait for producer in producers for wait in producer.waits) < wait_seconds_max
