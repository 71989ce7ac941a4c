"""A kombu application whose fan-out exchange feeds two queues, and which records each delivery in a file with the
queue's name. With the arguments FIRST COUNT SECONDS, it publishes instead."""

import os
import sys
import time
from pathlib import Path
from typing import Any

from kombu import Connection, Exchange, Queue
from kombu.mixins import ConsumerMixin

EXCHANGE = Exchange("events", type="fanout")
OPTIONS = {"region": "us-east-1", "is_secure": True, "supports_fanout": True, "wait_time_seconds": 1,
           "polling_interval": 0, "visibility_timeout": int(os.environ["VISIBILITY_S"])}


class Worker(ConsumerMixin):  # type: ignore[misc]
    def __init__(self, connection: Connection) -> None:
        self.connection = connection

    def get_consumers(self, consumer: Any, _channel: Any) -> list[Any]:
        def record(name: str, number: int, message: Any) -> None:
            with Path(name).open("a", encoding="ascii") as file:
                file.write(f"{number}\n")
            message.ack()

        return [consumer([Queue(name, EXCHANGE)], callbacks=[lambda *delivery, name=name: record(name, *delivery)])
                for name in ("finished", "copied")]


with Connection(os.environ["BROKER_URL"], transport_options=OPTIONS) as opened:
    if sys.argv[1:]:
        first, count, seconds = map(int, sys.argv[1:])
        producer = opened.Producer(exchange=EXCHANGE)
        for task in range(first, first + count):
            producer.publish(task, retry=True)
            time.sleep(seconds / count)
    else:
        Worker(opened).run()
