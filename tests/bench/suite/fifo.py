"""A FIFO queue beside a standard queue."""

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
