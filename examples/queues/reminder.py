#!/usr/bin/env python3
"""Schedules reminders as delayed messages, cancels them, and prints those that are due."""

import argparse
from datetime import datetime

import client

STAGING_TOPIC, TOPIC, GROUP = "reminders.later", "reminders", "notifiers"
LEVELS_S = {"soon": 1, "later": 600, "tomorrow": 86400}


def due_header(options: argparse.Namespace) -> dict[str, str]:
    if options.at is not None:
        return {"flotilla-deliver-at": str(int(options.at.timestamp() * 1000))}
    seconds = LEVELS_S[options.level] if options.level else options.seconds
    return {"flotilla-delay-ms": str(int(seconds * 1000))}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    schedule = commands.add_parser("schedule", help="schedule a reminder and print its id")
    schedule.add_argument("text")
    when = schedule.add_mutually_exclusive_group(required=True)
    when.add_argument("--seconds", type=float, help="a delay")
    when.add_argument("--level", choices=LEVELS_S, help="a delay with a name")
    when.add_argument("--at", type=datetime.fromisoformat, help="a time, such as 2030-01-31T09:00+01:00")
    commands.add_parser("cancel", help="cancel a reminder").add_argument("id")
    client.add_count_option(commands.add_parser("listen", help="print reminders when they are due"))
    options = parser.parse_args()
    if options.command == "schedule":
        acknowledged = client.send(client.new_producer(), STAGING_TOPIC, options.text, headers=due_header(options))
        print(client.staged_id(acknowledged))
    elif options.command == "cancel":
        client.decide(client.new_producer(), STAGING_TOPIC, "cancel", options.id)
    else:
        for message in client.read(GROUP, TOPIC, options.count):
            print(client.header(message, "flotilla-id"), message.value().decode())


if __name__ == "__main__":
    main()
