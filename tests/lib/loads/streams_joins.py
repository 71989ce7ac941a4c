"""Runs tests/clients/java/StreamsJoins.java, for whose topics no two coordinators derive the same partition counts."""

import contextlib
import time
from pathlib import Path

from cluster import eventually
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

from loads.streams_job import TIMEOUT_S, Process

TOPICS = {"clicks": 3, "pages": 2, "orders": 1, "customers": 2, "totals": 1}
NUMBERS = range(8)


def write_round(bootstrap: str, number: int) -> None:
    """Only the first round writes the tables, so the later ones need the application's state."""
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "partitioner": "murmur2"})
    earlier_ms = int(1000 * (time.time() - 60))  # so that the tables are read before the clicks
    for n in NUMBERS if number == 1 else ():
        producer.produce("pages", f"title{n}", f"page{n}", timestamp=earlier_ms)
        producer.produce("customers", f"name{n}", f"customer{n}", timestamp=earlier_ms)
    for n in NUMBERS:
        producer.produce("clicks", f"page{n}", f"click{number}-{n}")
        producer.produce("orders", f"customer{n}", f"order{number}-{n}")
    assert producer.flush(TIMEOUT_S) == 0


def run_round(directory: Path, bootstrap: str, number: int, settings: dict[str, object] | None = None) -> None:
    """Adds one to every total, and stops the application once each of them is `number`."""
    wanted = {f"{kind}{n}": number for kind in ("title", "name") for n in NUMBERS}
    totals: dict[str, int] = {}
    write_round(bootstrap, number)
    with contextlib.ExitStack() as stack:
        reader = {"bootstrap.servers": bootstrap, "group.id": "unused", "enable.auto.commit": False}
        consumer = stack.enter_context(contextlib.closing(Consumer(reader)))
        consumer.assign([TopicPartition("totals", 0, OFFSET_BEGINNING)])
        exactly_once = {"processing.guarantee": "exactly_once_v2", "transaction.timeout.ms": 60_000}
        process = Process(directory, bootstrap, "joins", exactly_once | (settings or {}), "StreamsJoins")
        stack.callback(process.kill)

        def has_totals() -> bool:
            assert process.java.poll() is None, f"see {process.log}"
            totals.update((m.key().decode(), int(m.value())) for m in consumer.consume(1000, 0.5) if not m.error())
            return totals == wanted

        eventually(f"every total is {number}", has_totals, TIMEOUT_S)
        process.stop()
        assert not consumer.consume(1, 0.5)
