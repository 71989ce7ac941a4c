"""A FIFO queue beside a standard queue, and after its leader changes."""

import contextlib
import itertools
import statistics
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from cluster import ClusterError, eventually

from suite import java_defaults, systems, topics, traffic
from suite.generators import Figures
from suite.jobs import QueueLoad
from suite.workload import Metric, prefixed


class Fifo(QueueLoad):
    """16 senders and 16 workers send, receive and delete batches of ten messages of 1 KiB, in 100 groups."""

    name = "fifo"
    runs_on = systems.FLOTILLAS
    metrics = (
        Metric("fifo_records_per_s", "FIFO queue: messages/s", higher_is_better=True),
        Metric("standard_records_per_s", "Standard queue: messages/s", higher_is_better=True),
        Metric("ratio", "The FIFO queue's rate, as a multiple of the standard queue's", higher_is_better=True),
        Metric("fifo_cpu_s_per_million", "FIFO queue: the servers' CPU per message, µs"),
        Metric("standard_cpu_s_per_million", "Standard queue: the servers' CPU per message, µs"),
    )
    GROUPS, BATCH = 100, 10

    def sample(self) -> Figures:
        fifo = self.load(self.sqs_queue(is_fifo=True), batch=self.BATCH, groups=self.GROUPS)
        standard = self.load(self.sqs_queue(), batch=self.BATCH)
        ratio = fifo["records_per_s"] / standard["records_per_s"]
        return prefixed("fifo", fifo) | prefixed("standard", standard) | {"ratio": ratio}


class FifoFailover(QueueLoad):
    """kill -9 of the leader of a FIFO queue that has stored five minutes of messages of 1 KiB."""

    name = "fifo-failover"
    needs_own_cluster = True
    WINDOW_S = 300
    BATCH_BY_RATE = ((300, 1), (3000, 10))
    metrics = tuple(Metric(f"{key}_{rate}_ms", f"After {rate:,} messages/s: {title} time until a send, ms",
                           summarize=how)
                    for rate, _ in BATCH_BY_RATE
                    for key, title, how in (("usual", "median", statistics.median), ("worst", "longest", max)))

    def send(self, broker: int, queue_url: str) -> str | None:
        """Returns the MessageId of a message that always has the same deduplication id."""
        request = {"QueueUrl": queue_url, "MessageBody": "m", "MessageGroupId": "g", "MessageDeduplicationId": "first"}
        response = self.apis[broker].with_header("X-Amz-Target", "AmazonSQS.SendMessage").request("POST", "/", request)
        return str(response.body["MessageId"]) if response.status == 200 else None

    def pause_ms(self, rate: int, batch: int) -> float:
        """The queue is filled at full speed. The new leader must recognize the first message."""
        queue, bootstrap = self.sqs_queue(is_fifo=True), self.system.bootstrap
        url, messages = queue["queue"], self.sized(rate * self.WINDOW_S)
        topic = url.rpartition("/")[2]
        first_id = eventually("the first message is stored", lambda: self.send(0, url))
        self.load(queue, lambda: eventually("the queue is filled", lambda: topics.offsets(bootstrap, topic) > messages,
                                            self.WINDOW_S), batch=batch, groups=Fifo.GROUPS)
        victim = topics.leaders(bootstrap, topic)[0]
        survivor = victim % len(self.apis)  # The brokers' numbers begin at 1.
        begun = time.perf_counter()
        self.system.broker(victim).kill()
        repeated_id = eventually("a send succeeds", lambda: self.send(survivor, url), topics.TIMEOUT_S, 0.002)
        ms = (time.perf_counter() - begun) * 1000
        if repeated_id != first_id:
            raise ClusterError("the new leader has stored a repeated message")
        self.system.restart(victim)
        topics.delete(bootstrap, topic)
        return ms

    def sample(self) -> Figures:
        pauses = {rate: self.pause_ms(rate, batch) for rate, batch in self.BATCH_BY_RATE}
        return {f"{key}_{rate}_ms": ms for rate, ms in pauses.items() for key in ("usual", "worst")}


@contextlib.contextmanager
def repeating(action: Callable[[], object]) -> Iterator[None]:
    """Repeats the action in a thread, and raises its exception at the end."""
    has_ended = threading.Event()

    def repeat() -> None:
        while not has_ended.is_set():
            action()

    with ThreadPoolExecutor() as pool:
        future = pool.submit(repeat)
        try:
            yield
        finally:
            has_ended.set()
        future.result()


class LimitedFifo(QueueLoad):
    """The leader of a queue with 300 MB stops, is killed and returns, beside Java's producer on limited disks."""

    name = "limited-fifo"
    needs_disks = needs_java = needs_own_cluster = starts_empty = True
    MESSAGES, BODY_BYTES, RECORD_BYTES = 3000, 100_000, 1024
    SETTLE_S = 2  # for which the jobs go on after an event
    metrics = tuple(Metric(f"{kind}_{event}_ms", f"{kind_title} queue, {title}: longest job, ms", summarize=max)
                    for kind, kind_title in (("fifo", "FIFO"), ("standard", "Standard"))
                    for event, title in (("stop", "clean stop"), ("stop_return", "its return"), ("kill", "kill -9"),
                                         ("kill_return", "its return")))

    def prepare(self) -> None:
        super().prepare()
        self.ids = itertools.count()
        self.topic = self.system.create_topic(self.name, traffic.PARTITIONS)

    def call(self, broker: int, operation: str, **request: Any) -> Any:
        api = self.apis[broker - 1].with_header("X-Amz-Target", f"AmazonSQS.{operation}")

        def attempt() -> Any:
            response = api.request("POST", "/", {"QueueUrl": self.url, **request})
            return response if response.status == 200 else None

        return eventually(f"{operation} succeeds", attempt, topics.TIMEOUT_S, 0.01).body

    def send(self, broker: int, group: str, body: str) -> None:
        names = {"MessageGroupId": group, "MessageDeduplicationId": str(next(self.ids))}
        self.call(broker, "SendMessage", MessageBody=body, **(names if self.url.endswith(".fifo") else {}))

    def receive(self, broker: int) -> list[dict[str, str]]:
        response = self.call(broker, "ReceiveMessage", VisibilityTimeout=3600, WaitTimeSeconds=1)
        return list(response.get("Messages", []))

    def job_ms(self, broker: int) -> float:
        """Sends a message of a new group, and receives and deletes one. In a FIFO queue it passes the deep group."""
        begun = time.perf_counter()
        self.send(broker, f"group-{next(self.ids)}", "job")
        messages = eventually("a message arrives", lambda: self.receive(broker), topics.TIMEOUT_S, 0.01)
        self.call(broker, "DeleteMessage", ReceiptHandle=messages[0]["ReceiptHandle"])
        ms = (time.perf_counter() - begun) * 1000
        time.sleep(0.1)
        return ms

    def produce(self) -> None:
        """Writes for a few seconds at half of a disk's bandwidth."""
        client = java_defaults.shared_client()
        rate = int(self.options.disk_limits.mb_per_s * 1e6 / 2 / self.RECORD_BYTES)
        client.start(self.system.bootstrap, self.topic, "plain", self.RECORD_BYTES, rate, 0, 5)
        client.read_line()
        client.read_line()

    def longest_jobs(self, *, is_fifo: bool) -> Figures:
        self.url = self.sqs_queue(is_fifo=is_fifo)["queue"]
        topic = self.url.rpartition("/")[2]
        topics.wait_until_preferred_replicas_lead(self.system.bootstrap, topic)
        victim = topics.leaders(self.system.bootstrap, topic)[0]
        survivor = victim % len(self.apis) + 1
        self.send(victim, "deep", "stays in flight")
        eventually("the first message arrives", lambda: self.receive(victim))
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda _: self.send(victim, "deep", "x" * self.BODY_BYTES), range(self.sized(self.MESSAGES))))

        def return_as_leader() -> None:
            self.system.restart(victim)
            topics.wait_until_preferred_replicas_lead(self.system.bootstrap, topic)

        def longest_job_ms(event: Callable[[], object]) -> float:
            times_ms: list[float] = []
            with repeating(lambda: times_ms.append(self.job_ms(survivor))):
                event()
                time.sleep(self.SETTLE_S)
            return max(times_ms)

        broker = self.system.broker(victim)
        events = {"stop": broker.stop, "stop_return": return_as_leader,
                  "kill": broker.kill, "kill_return": return_as_leader}
        self.job_ms(survivor)
        with repeating(self.produce):
            eventually("the producer writes", lambda: topics.offsets(self.system.bootstrap, self.topic),
                       topics.TIMEOUT_S)
            figures = {f"{name}_ms": longest_job_ms(event) for name, event in events.items()}
        topics.delete(self.system.bootstrap, topic)
        return figures

    def sample(self) -> Figures:
        self.prepare()  # Each sample has a new cluster.
        return (prefixed("fifo", self.longest_jobs(is_fifo=True))
                | prefixed("standard", self.longest_jobs(is_fifo=False)))
