"""A FIFO queue beside a standard queue, and after its leader is killed."""

import statistics
import time

from cluster import ClusterError, eventually

from suite import topics
from suite.generators import Figures
from suite.jobs import QueueLoad
from suite.workload import Metric, prefixed


class Fifo(QueueLoad):
    """16 senders and 16 workers send, receive and delete batches of ten messages of 1 KiB, in 100 groups."""

    name = "fifo"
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
        """The queue is filled at full speed. The new leader must have read all of it to recognize the first message."""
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
