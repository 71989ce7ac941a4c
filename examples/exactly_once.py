#!/usr/bin/env python3
"""Copies a topic to another one in upper case, exactly once: a consume-transform-produce loop.

Each transaction holds the output records and the offsets of the input that they were made from. Run
several copies with different --id values to share the work. A copy may be killed at any moment, and
a read_committed consumer of the output still sees each record once.

Needs confluent-kafka, which is python3-confluent-kafka in Debian.
"""

import argparse
import signal
import sys
import threading
from collections.abc import Callable

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Message, Producer, TopicPartition


def transform(value: bytes | None) -> bytes | None:
    return None if value is None else value.upper()


def with_retries(call: Callable[[], object]) -> None:
    """Repeats a transactional call while its outcome is unknown. Giving up would lose that outcome."""
    while True:
        try:
            call()
            return
        except KafkaException as exception:
            if not exception.args[0].retriable():
                raise


def rewind(consumer: Consumer) -> None:
    """Returns to the committed offsets, so that the input of an aborted transaction is read again."""
    for partition in consumer.committed(consumer.assignment()):
        if partition.offset < 0:
            partition.offset = OFFSET_BEGINNING
        consumer.seek(partition)


def process(consumer: Consumer, producer: Producer, batch: list[Message], output: str) -> None:
    offsets = {m.partition(): TopicPartition(m.topic(), m.partition(), m.offset() + 1) for m in batch}
    # The group's metadata lets the broker reject these offsets if a rebalance has taken the partitions away.
    group = consumer.consumer_group_metadata()
    try:
        producer.begin_transaction()
        for message in batch:
            producer.produce(output, key=message.key(), value=transform(message.value()))
        with_retries(lambda: producer.send_offsets_to_transaction(list(offsets.values()), group))
        with_retries(producer.commit_transaction)
    except KafkaException as exception:
        if not exception.args[0].txn_requires_abort():
            raise
        with_retries(producer.abort_transaction)
        rewind(consumer)


def poll_batch(consumer: Consumer, size: int, revoked: threading.Event) -> list[Message]:
    """Returns up to `size` records, none of which was read before a rebalance."""
    batch: list[Message] = []
    while len(batch) < size:
        message = consumer.poll(0 if batch else 0.2)
        if revoked.is_set():  # the partitions' next owners read these records again
            revoked.clear()
            batch.clear()
        if message is None:
            break
        if not message.error():
            batch.append(message)
    return batch


def run(options: argparse.Namespace, stopping: threading.Event) -> None:
    producer = Producer({
        "bootstrap.servers": options.bootstrap,
        "transactional.id": options.id,
        "transaction.timeout.ms": options.timeout_ms,  # how long a crashed copy can block the output's consumers
        "linger.ms": 0,
    })
    # This aborts the transaction of an earlier copy with the same id, and fences that copy.
    with_retries(producer.init_transactions)
    consumer = Consumer({
        "bootstrap.servers": options.bootstrap,
        "group.id": options.group,
        "isolation.level": "read_committed",
        "enable.auto.commit": False,  # offsets are committed by the transactions
        "auto.offset.reset": "earliest",
        "session.timeout.ms": 6000,
        "heartbeat.interval.ms": 1000,
    })
    revoked = threading.Event()
    consumer.subscribe([options.input], on_revoke=lambda *_: revoked.set())
    try:
        while not stopping.is_set():
            if batch := poll_batch(consumer, options.batch, revoked):
                process(consumer, producer, batch, options.output)
    finally:
        consumer.close()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("input", help="the topic to read")
    parser.add_argument("output", help="the topic to write")
    parser.add_argument("--bootstrap", default="127.0.0.1:19501", help="broker addresses (default: %(default)s)")
    parser.add_argument("--group", default="exactly-once", help="the consumer group (default: %(default)s)")
    parser.add_argument("--id", default="exactly-once-1", help="this copy's transactional id (default: %(default)s)")
    parser.add_argument("--batch", type=int, default=100, help="most records per transaction (default: %(default)s)")
    parser.add_argument("--timeout-ms", type=int, default=10000, help="of a transaction (default: %(default)s)")
    options = parser.parse_args()
    stopping = threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stopping.set())
    try:
        run(options, stopping)
    except KafkaException as exception:  # such as being fenced; it is safe to start again
        sys.exit(f"{options.id}: {exception.args[0].str()}")


if __name__ == "__main__":
    main()
