"""The few Kafka client calls that the queue examples share. Nothing here is specific to Flotilla."""

import argparse
import os
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from confluent_kafka import AcknowledgeType, Consumer, KafkaException, Message, Producer, ShareConsumer

CLUSTER = {"bootstrap.servers": os.environ.get("FLOTILLA_BOOTSTRAP", "127.0.0.1:19501")}
FOREVER = float("inf")


def new_producer(settings: Mapping[str, Any] | None = None) -> Producer:
    """With idempotence, a request that the client repeats after a lost response is stored once."""
    return Producer({**CLUSTER, "enable.idempotence": True, "linger.ms": 0, **(settings or {})})


def send(producer: Producer, topic: str, value: str | bytes | None, **fields: Any) -> Message:
    """Writes one record and waits for its acknowledgement, which has its partition and offset."""
    reports: list[Message] = []
    producer.produce(topic, value, on_delivery=lambda _error, message: reports.append(message), **fields)
    producer.flush()
    if error := reports[0].error():
        raise KafkaException(error)
    return reports[0]


def staged_id(acknowledged: Message) -> str:
    return f"{acknowledged.partition()}-{acknowledged.offset()}"


def decide(producer: Producer, staging_topic: str, decision: str, message_id: str) -> None:
    """Commits or cancels a staged message. The command must go to the message's own partition."""
    partition = int(message_id.partition("-")[0])
    send(producer, staging_topic, None, partition=partition, headers={f"flotilla-{decision}": message_id})


def header(message: Message, name: str, default: str = "") -> str:
    value: bytes | None = dict(message.headers() or []).get(name)
    return default if value is None else value.decode()


def add_count_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--count", type=int, default=FOREVER, help="exit after this many deliveries (default: never)")


def work(group: str, topic: str, count: float, handle: Callable[[Message], AcknowledgeType]) -> None:
    """Joins a share group, and acknowledges each record as `handle` decides."""
    consumer = ShareConsumer({**CLUSTER, "group.id": group, "share.acknowledgement.mode": "explicit"})
    consumer.subscribe([topic])
    try:
        while count > 0:
            for message in consumer.poll(0.5):
                if message.error():
                    raise KafkaException(message.error())
                consumer.acknowledge(message, handle(message))
                count -= 1
            for partition, error in consumer.commit_sync().items():
                if error:  # such as an expired lock
                    print(f"records of {partition} will be delivered again: {error}")
    finally:
        consumer.close()


def read(group: str, topic: str, count: float) -> Iterator[Message]:
    """Joins a consumer group, and commits each record's offset when the caller asks for the next."""
    consumer = Consumer({**CLUSTER, "group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False})
    consumer.subscribe([topic])
    try:
        while count > 0:
            message = consumer.poll(0.5)
            if message is not None and not message.error():
                yield message
                consumer.commit(message, asynchronous=False)
                count -= 1
    finally:
        consumer.close()
