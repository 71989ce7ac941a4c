#!/usr/bin/env python3
"""Applies each order to a SQLite database exactly once, by storing the next offset in the same transaction."""

import argparse
import contextlib
import sqlite3

import client
from confluent_kafka import OFFSET_BEGINNING, Consumer, Message, TopicPartition

TOPIC, GROUP = "sales", "warehouse"
SCHEMA = """
    CREATE TABLE IF NOT EXISTS shipments (item TEXT NOT NULL);
    CREATE TABLE IF NOT EXISTS offsets (partition INTEGER PRIMARY KEY, next INTEGER NOT NULL);
"""
ADVANCE = """
    INSERT INTO offsets VALUES (?1, ?2)
    ON CONFLICT (partition) DO UPDATE SET next = ?2 WHERE next < ?2
"""


def ship(database: sqlite3.Connection, order: Message) -> None:
    """If the offset does not advance, the partition's other owner has shipped the order during a rebalance."""
    with database:
        if database.execute(ADVANCE, (order.partition(), order.offset() + 1)).rowcount == 0:
            return
        database.execute("INSERT INTO shipments VALUES (?)", (order.value().decode(),))
    print("shipped", order.value().decode())


def consume(database: sqlite3.Connection, count: float) -> None:
    def seek_to_stored_offsets(consumer: Consumer, partitions: list[TopicPartition]) -> None:
        stored = dict(database.execute("SELECT partition, next FROM offsets"))
        for each in partitions:
            each.offset = stored.get(each.partition, OFFSET_BEGINNING)
        consumer.assign(partitions)

    with contextlib.closing(Consumer({**client.CLUSTER, "group.id": GROUP, "enable.auto.commit": False})) as consumer:
        consumer.subscribe([TOPIC], on_assign=seek_to_stored_offsets)
        while count > 0:
            order = consumer.poll(0.5)
            if order is not None and not order.error():
                ship(database, order)
                count -= 1


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--database", default="warehouse.db")
    client.add_count_option(parser)
    options = parser.parse_args()
    with contextlib.closing(sqlite3.connect(options.database)) as database:
        database.executescript(SCHEMA)
        consume(database, options.count)


if __name__ == "__main__":
    main()
