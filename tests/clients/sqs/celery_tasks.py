"""A Celery application that records every run of a task. As a program, it submits tasks: FIRST COUNT SECONDS."""

import os
import sys
import time
from pathlib import Path

import botocore.httpsession
from celery import Celery

# The polls trust only botocore's bundle, which this replaces without changing the installed one.
botocore.httpsession.where = lambda: os.environ["AWS_CA_BUNDLE"]

HELD = 2  # The first tasks run until the file "release" exists.
GROUPS = int(os.environ.get("FIFO_GROUPS", "0"))  # 0: a standard queue

app = Celery("celery_tasks", broker=os.environ["BROKER_URL"])
app.conf.task_acks_late = True
app.conf.broker_transport_options = {"region": "us-east-1", "is_secure": True,
                                     "visibility_timeout": int(os.environ["VISIBILITY_S"])}
if GROUPS:
    app.conf.task_default_queue = "celery.fifo"
    app.conf.worker_prefetch_multiplier = 1


def record(name: str, number: int) -> None:
    with Path(name).open("a", encoding="ascii") as file:
        file.write(f"{number}\n")


@app.task(name="work")
def work(number: int) -> None:
    record("started", number)
    time.sleep(0.05)
    while number < HELD and not Path("release").exists():
        time.sleep(0.2)
    record("finished", number)


if __name__ == "__main__":
    first, count, seconds = map(int, sys.argv[1:])
    for task in range(first, first + count):
        ids = {"MessageGroupId": str(task % GROUPS), "MessageDeduplicationId": str(task)} if GROUPS else {}
        work.apply_async((task,), **ids)
        time.sleep(seconds / count)
