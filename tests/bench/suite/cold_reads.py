"""How fast a backlog that has left the page cache is read, and how often."""

import statistics
import time
from concurrent.futures import ThreadPoolExecutor

import processes
from cluster import ClusterError
from wire import Connection, recent_batch

from suite import reads, topics
from suite.generators import Figures
from suite.workload import Metric

MIB = 1 << 20


def _rows(response: topics.Message) -> list[topics.Message]:
    rows: list[topics.Message] = response["topics"][0]["partitions"]
    if errors := {row["error_code"] for row in rows} - {0}:
        raise ClusterError(f"a request failed with the error codes {errors}")
    return rows


class ColdRead(reads.Read):
    """A backlog on disk is read by four consumers in turn, by 100 at once, and by a Fetch that waits."""

    name = "cold-read"
    scales = ""
    needs_own_cluster = True
    settings = ("scrub_every=0",)  # One step of the scrub reads a quarter as much as the small backlog has.
    COUNTS = (Metric("in_turn_reads", "Four readers in turn: bytes from the disk per byte of the backlog"),
              Metric("at_once_reads", "100 readers at once: bytes from the disk per byte of the backlog"),
              Metric("waiting_reads", "A Fetch that wakes 50 times: bytes read per byte of its response"))
    metrics = (Metric("mb_per_s", "First reader: MB/s", higher_is_better=True),
               Metric("cpu_s_per_million", "First reader: CPU µs per record"),
               Metric("later_mb_per_s", "Later readers: MB/s", higher_is_better=True),
               Metric("later_cpu_s_per_million", "Later readers: CPU µs per record"), *COUNTS)
    IN_TURN, AT_ONCE, WAKES = 4, 100, 50
    SMALL_BATCHES = 16  # of one record each; few, because the logs take turns to drop one batch from memory
    WAKE_INTERVAL_S, WAIT_MS = 0.005, 500

    def prepare(self) -> None:
        """The large backlog comes last, and displaces the small one from the brokers' memory."""
        self.small = self.system.create_topic("small", 2 * topics.REPLICAS)
        topics.wait_until_preferred_replicas_lead(self.system.bootstrap, self.small)
        leaders = topics.leaders(self.system.bootstrap, self.small)
        self.neighbor = max(index for index, leader in leaders.items() if leader == leaders[0])
        self.address = topics.leader_address(self.system.bootstrap, self.small)
        self.batch = recent_batch([bytes(256_000)])
        with self.connect() as producer:
            for _ in range(self.SMALL_BATCHES):
                self.produce(producer, 0, self.batch)
        super().prepare()

    def connect(self) -> Connection:
        return Connection(self.address, topics.TIMEOUT_S)

    def produce(self, connection: Connection, index: int, batch: bytes) -> int:
        request = [{"name": self.small, "partitions": [{"index": index, "records": batch}]}]
        response = connection.ask("Produce", 7, acks=-1, timeout_ms=1000 * topics.TIMEOUT_S, topics=request)
        return int(_rows(response)[0]["base_offset"])

    def fetch(self, connection: Connection, offsets: dict[int, int], min_bytes: int, max_bytes: int) -> int:
        """Returns the size of the records."""
        rows = [{"index": index, "fetch_offset": offset, "max_bytes": max_bytes} for index, offset in offsets.items()]
        response = connection.ask("Fetch", 11, min_bytes=min_bytes, max_bytes=max_bytes, max_wait_ms=self.WAIT_MS,
                                  topics=[{"name": self.small, "partitions": rows}])
        return sum(len(row["records"]) for row in _rows(response))

    def in_turn(self) -> Figures:
        before = processes.disk_read_bytes(self.system.pids())
        first, *later = (self.read() for _ in range(self.IN_TURN))
        read_bytes = processes.disk_read_bytes(self.system.pids()) - before
        return {**first, "in_turn_reads": read_bytes / (1024 * self.scaled(self.RECORDS)),
                **{f"later_{key}": statistics.median(one[key] for one in later)
                   for key in ("mb_per_s", "cpu_s_per_million")}}

    def read_small(self) -> None:
        with self.connect() as consumer:
            offset = 0
            while offset < self.SMALL_BATCHES:
                offset += self.fetch(consumer, {0: offset}, min_bytes=1, max_bytes=MIB) // len(self.batch)

    def at_once(self) -> float:
        before = processes.disk_read_bytes(self.system.pids())
        with ThreadPoolExecutor(self.AT_ONCE) as pool:
            for reader in [pool.submit(self.read_small) for _ in range(self.sized(self.AT_ONCE, smoke=3))]:
                reader.result()
        return (processes.disk_read_bytes(self.system.pids()) - before) / (self.SMALL_BATCHES * len(self.batch))

    def waiting(self) -> float:
        """Reads from the page cache count too, because Flotilla checks whatever it reads."""
        with self.connect() as consumer, self.connect() as producer, ThreadPoolExecutor(1) as pool:
            offsets = {self.neighbor: self.produce(producer, self.neighbor, recent_batch()), 0: 0}
            before = processes.read_call_bytes(self.system.pids())
            fetched = pool.submit(self.fetch, consumer, offsets, min_bytes=5 * MIB, max_bytes=5 * MIB)
            for _ in range(self.WAKES):
                time.sleep(self.WAKE_INTERVAL_S)
                self.produce(producer, self.neighbor, recent_batch())
            if (response_bytes := fetched.result()) < self.SMALL_BATCHES * len(self.batch):
                raise ClusterError("the Fetch did not wait, probably because a part of its backlog was still in memory")
            return (processes.read_call_bytes(self.system.pids()) - before) / response_bytes

    def sample(self) -> Figures:
        self.system.evict_page_cache()
        figures = self.in_turn() | {"at_once_reads": self.at_once()}
        self.system.evict_page_cache()
        figures["waiting_reads"] = self.waiting()
        for metric in self.COUNTS:  # A backlog that has stayed in memory must not pass for one that was read once.
            if figures[metric.key] < 0.5 and not self.options.smoke:
                del figures[metric.key]
        return figures
