#!/usr/bin/env python3
"""Stores orders in SQLite and announces them as half messages: both happen, or neither does.

The table `decisions` has at most one row per message. The order's transaction inserts "commit", and a
check request inserts "cancel". Its primary key lets only the first of them succeed.
"""

import argparse
import contextlib
import sqlite3
import sys
from collections.abc import Iterator

import client
from confluent_kafka import KafkaError, KafkaException, Producer

STAGING_TOPIC, CHECK_TOPIC, GROUP = "sales.outbox", "sales.checks", "shop"
SCHEMA = """
    CREATE TABLE IF NOT EXISTS orders (item TEXT NOT NULL);
    CREATE TABLE IF NOT EXISTS decisions (message_id TEXT PRIMARY KEY, decision TEXT NOT NULL);
"""


@contextlib.contextmanager
def kafka_transaction(producer: Producer) -> Iterator[None]:
    producer.begin_transaction()
    yield
    producer.commit_transaction()


def store_orders(database: sqlite3.Connection, items: list[str], ids: list[str]) -> str:
    try:
        with database:
            database.executemany("INSERT INTO orders VALUES (?)", [(item,) for item in items])
            database.executemany("INSERT INTO decisions VALUES (?, 'commit')", [(each,) for each in ids])
    except sqlite3.IntegrityError:  # a check request came first
        return "cancel"
    return "commit"


def place(database: sqlite3.Connection, items: list[str], crash: str | None) -> None:
    """The Kafka transactions make several messages one batch. A single message needs none."""
    producer = client.new_producer({"transactional.id": GROUP})
    producer.init_transactions()
    with kafka_transaction(producer):
        sent = [client.send(producer, STAGING_TOPIC, item, headers={"flotilla-half": GROUP}) for item in items]
    ids = [client.staged_id(message) for message in sent]
    if crash == "before-storing":
        return
    decision = store_orders(database, items, ids)
    if crash == "after-storing":
        return
    with kafka_transaction(producer):
        for message_id in ids:
            client.decide(producer, STAGING_TOPIC, decision, message_id)
    if decision == "cancel":
        sys.exit("the order took too long and was canceled")


def answer_checks(database: sqlite3.Connection, count: float) -> None:
    producer = client.new_producer()
    for request in client.read(GROUP, CHECK_TOPIC, count):
        message_id, item = client.header(request, "flotilla-id"), request.value().decode()
        if outcome := client.header(request, "flotilla-outcome"):
            print(f"{item or message_id}: {outcome}, so it is never delivered")
            continue
        with database:
            database.execute("INSERT OR IGNORE INTO decisions VALUES (?, 'cancel')", (message_id,))
        (decision,) = database.execute("SELECT decision FROM decisions WHERE message_id = ?", (message_id,)).fetchone()
        try:
            client.decide(producer, STAGING_TOPIC, decision, message_id)
        except KafkaException as failure:
            if failure.args[0].code() != KafkaError.INVALID_RECORD:
                raise
            print(f"{item}: canceled, so it is never delivered")  # for example by an operator
        else:
            print(f"{item}: {decision}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--database", default="shop.db")
    commands = parser.add_subparsers(dest="command", required=True)
    placing = commands.add_parser("place", help="order one or more items")
    placing.add_argument("items", nargs="+")
    placing.add_argument("--crash", choices=("before-storing", "after-storing"), help="exit without a decision")
    client.add_count_option(commands.add_parser("answer-checks", help="decide the messages that a crash left open"))
    options = parser.parse_args()
    with contextlib.closing(sqlite3.connect(options.database)) as database:
        database.executescript(SCHEMA)
        if options.command == "place":
            place(database, options.items, options.crash)
        else:
            answer_checks(database, options.count)


if __name__ == "__main__":
    main()
