#!/usr/bin/env python3
"""Sends mail from a share group. The broker retries what is released, and keeps what fails as dead letters."""

import argparse

import client
from confluent_kafka import AcknowledgeType, Message

TOPIC, GROUP = "mail", "mailers"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--down", metavar="DOMAIN", help="pretend that this domain's mail server does not respond")
    client.add_count_option(parser)
    options = parser.parse_args()

    def deliver(message: Message) -> AcknowledgeType:
        address = message.value().decode()
        if "@" not in address:
            print(f"{address}: invalid, so a retry cannot help")
            return AcknowledgeType.REJECT
        if address.partition("@")[2] == options.down:
            print(f"{address}: attempt {message.delivery_count()} failed")
            return AcknowledgeType.RELEASE
        print(f"{address}: sent")
        return AcknowledgeType.ACCEPT

    client.work(GROUP, TOPIC, options.count, deliver)


if __name__ == "__main__":
    main()
