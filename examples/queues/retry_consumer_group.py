#!/usr/bin/env python3
"""Retries with back-off in an ordinary consumer group, for clients that have no share consumer.

A failed record goes to a staging topic with a delay, and comes back as a new record of the same topic.
"""

import argparse

import client

TOPIC, RETRY_TOPIC, DEAD_LETTER_TOPIC, GROUP = "webhooks", "webhooks.retry", "webhooks.dead", "callers"
ATTEMPTS_MAX = 3
FIRST_DELAY_MS = 200


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--down", metavar="URL", help="pretend that this URL does not respond")
    client.add_count_option(parser)
    options = parser.parse_args()
    producer = client.new_producer()
    for message in client.read(GROUP, TOPIC, options.count):
        url, attempt = message.value().decode(), int(client.header(message, "attempt", "1"))
        if url != options.down:
            print(f"{url}: called")
        elif attempt < ATTEMPTS_MAX:
            delay_ms = FIRST_DELAY_MS * 2 ** (attempt - 1)
            headers = {"attempt": str(attempt + 1), "flotilla-delay-ms": str(delay_ms)}
            client.send(producer, RETRY_TOPIC, url, key=message.key(), headers=headers)
            print(f"{url}: attempt {attempt} failed, next in {delay_ms} ms")
        else:
            client.send(producer, DEAD_LETTER_TOPIC, url, key=message.key())
            print(f"{url}: attempt {attempt} failed, giving up")


if __name__ == "__main__":
    main()
