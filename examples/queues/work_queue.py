#!/usr/bin/env python3
"""A work queue: any number of workers share the jobs of one topic, whatever its number of partitions."""

import argparse

import client
from confluent_kafka import AcknowledgeType, Message

TOPIC, GROUP = "thumbnails", "resizers"


def resize(job: Message) -> AcknowledgeType:
    """If the worker crashes in here, another one gets the job."""
    print("resized", job.value().decode())
    return AcknowledgeType.ACCEPT


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("submit", help="add jobs").add_argument("files", nargs="+")
    client.add_count_option(commands.add_parser("work", help="run a worker"))
    options = parser.parse_args()
    if options.command == "submit":
        producer = client.new_producer()
        for name in options.files:
            client.send(producer, TOPIC, name)
    else:
        client.work(GROUP, TOPIC, options.count, resize)


if __name__ == "__main__":
    main()
