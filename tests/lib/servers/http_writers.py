"""Clients that write over REST and SQS while a broker is killed. They never repeat a request."""

import contextlib
import http.client
import itertools
import threading
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from urllib.parse import urlencode

from cluster import TestCluster, eventually

from servers.http_api import HttpApi, Response

WRITERS = 12


def replicas_of(cluster: TestCluster, topic: str) -> tuple[Any, list[Any]]:
    """The leader and the followers."""
    cluster.wait_settled(120)
    partition = cluster.topic(topic)["partitions"][0]
    nodes = {replica["broker"]: cluster[f"broker{replica['broker']}"] for replica in partition["replicas"]}
    return nodes.pop(partition["leader"]), list(nodes.values())


def kill_before_commit(leader: Any, followers: list[Any]) -> None:
    """The followers find the last writes in their sockets, so the next leader commits them."""
    for follower in followers:
        follower.pause()
    time.sleep(0.2)  # Without it, fewer runs would have a write in flight.
    leader.kill()
    for follower in followers:
        follower.resume()


def write_through(api: HttpApi, queue: str, fault: Callable[[], None]) -> dict[str, int]:
    """Returns the status of each value, or 0 if it had no response. Writes succeed before and after the fault."""
    statuses: dict[str, int] = {}
    is_over = threading.Event()
    sqs = api.with_header("X-Amz-Target", "AmazonSQS.SendMessage")

    def send(writer: int, value: str) -> Response:
        message = {"QueueUrl": queue, "MessageBody": f'"{value}"'}
        if writer % 3 == 0:
            return api.write(queue, {"value": value})
        if writer % 3 == 1:
            return sqs.request("POST", "/", message)
        return api.request("GET", "/?" + urlencode({"Action": "SendMessage", **message}))

    def write(writer: int) -> None:
        for number in itertools.takewhile(lambda _: not is_over.is_set(), itertools.count()):
            value, status = f"{writer}-{number}", 0
            with contextlib.suppress(OSError, http.client.HTTPException):
                status = send(writer, value).status
            statuses[value] = status

    def await_successes() -> None:
        wanted = list(statuses.values()).count(200) + 4 * WRITERS
        eventually("writes succeed", lambda: list(statuses.values()).count(200) >= wanted, 120)

    with ThreadPoolExecutor(WRITERS) as pool:
        writers = [pool.submit(write, writer) for writer in range(WRITERS)]
        try:
            await_successes()
            fault()
            await_successes()
        finally:
            is_over.set()
        for writer in writers:
            writer.result()
    return statuses


def assert_stored_once(api: HttpApi, queue: str, statuses: dict[str, int]) -> None:
    def read_all() -> list[str] | None:
        values: list[str] = []
        while (response := api.read(queue, offset=len(values))).status == 200 and response.body:
            values += [record["value"] for record in response.body]
        return values if response.status == 200 else None

    copies = Counter(eventually("the log is read", read_all, 120))
    assert {value: statuses[value] for value, count in copies.items() if count > 1} == {}
    assert [value for value, status in statuses.items() if status == 200 and value not in copies] == []
