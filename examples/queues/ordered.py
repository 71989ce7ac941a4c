#!/usr/bin/env python3
"""Books payments in the order of each account. While one account waits for a retry, the others go on."""

import argparse
from collections import Counter

import client
from confluent_kafka import AcknowledgeType, Message

TOPIC, GROUP = "payments", "bookkeepers"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--fail-once", metavar="AMOUNT", type=int, help="fail the first attempt to book this amount")
    client.add_count_option(parser)
    options = parser.parse_args()
    balances: Counter[str] = Counter()

    def book(payment: Message) -> AcknowledgeType:
        account, amount = payment.key().decode(), int(payment.value())
        if amount == options.fail_once and payment.delivery_count() == 1:
            print(f"{account} {amount:+} failed")
            return AcknowledgeType.RELEASE
        balances[account] += amount
        print(f"{account} {amount:+} = {balances[account]}")
        return AcknowledgeType.ACCEPT

    client.work(GROUP, TOPIC, options.count, book)


if __name__ == "__main__":
    main()
