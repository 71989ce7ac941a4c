"""Writes records for a search, and searches as the console's page does."""

from collections.abc import Iterable, Iterator
from typing import Any

from confluent_kafka import Producer

from web.console_client import ConsoleClient

RANGES_PER_STEP = 250


def fill_topic(cluster: Any, topic: str, records: Iterable[dict[str, Any]], partitions: int = 1,
               settings: dict[str, Any] | None = None) -> None:
    """Creates the topic. Each record holds the arguments of Producer.produce."""
    cluster.flotilla("topic", "create", topic, "--partitions", partitions, "--config", "retention.ms=-1",
                     "--config", "max.message.bytes=32MiB", "--wait")
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True,
                         "message.max.bytes": 32 << 20, **(settings or {})})
    for record in records:
        producer.produce(topic, **record)
    assert producer.flush(300) == 0


def steps(console: ConsoleClient, **query: Any) -> Iterator[dict[str, Any]]:
    """The result of each request, until no range is left."""
    page = console.call("record/read", **query)
    ranges = page["ranges"]
    yield page
    while ranges:
        page = console.call("record/read", **query, ranges=ranges[:RANGES_PER_STEP])
        ranges = ranges[RANGES_PER_STEP:] + page["ranges"]
        yield page


def search(console: ConsoleClient, **query: Any) -> list[dict[str, Any]]:
    """All records that the query finds, in its order."""
    direction = -1 if query.get("newest") else 1
    return [record for page in steps(console, **query) for record in page["records"][::direction]]
