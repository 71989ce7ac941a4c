"""What the idle partitions in a Fetch cost the broker that serves it."""

import time

import processes
from cluster import ClusterError
from wire import Connection, recent_batch

from suite import mirroring, partitions, systems, topics
from suite.generators import Figures
from suite.workload import Metric, OneController


class IdleFetch(partitions.Idle):
    """A Fetch of 4 and of 333 idle partitions, with and without a fetch session."""

    name = "idle-fetch"
    runs_on = systems.FLOTILLAS
    partitions = 1000
    metrics = (Metric("few_us", "4 partitions in a session: the event loop's CPU, µs"),
               Metric("many_us", "333 partitions in a session, µs"),
               Metric("sessionless_us", "333 partitions without a session, µs"))
    REQUESTS = 200
    LIMITS = {"min_bytes": 1, "max_bytes": 1 << 20, "max_wait_ms": 1}

    def fetch_us(self, indexes: list[int], has_session: bool) -> float:
        broker, requests = self.system.broker(1), self.sized(self.REQUESTS)
        rows = [{"index": index, "fetch_offset": 0, "max_bytes": 1 << 20} for index in indexes]
        full = {"session_epoch": 0 if has_session else -1, "topics": [{"name": self.topic, "partitions": rows}]}
        with Connection(broker.address("kafka"), topics.TIMEOUT_S) as connection:
            def fetch(fields: topics.Message) -> int:
                response = connection.ask("Fetch", 11, **self.LIMITS, **fields)
                results = [response, *(row for topic in response["topics"] for row in topic["partitions"])]
                if errors := {result["error_code"] for result in results} - {0}:
                    raise ClusterError(f"Fetch failed with the error codes {errors}")
                return response["session_id"]

            session_id = fetch(full)
            before_s = processes.main_thread_cpu_seconds([broker.pid()])
            for epoch in range(1, requests + 1):
                fetch({"session_id": session_id, "session_epoch": epoch} if has_session else full)
            return 1e6 * (processes.main_thread_cpu_seconds([broker.pid()]) - before_s) / requests

    def sample(self) -> Figures:
        time.sleep(max(0, self.settled_at - time.monotonic()))
        topics.wait_until_preferred_replicas_lead(self.system.bootstrap, self.topic)
        led = [index for index, leader in topics.leaders(self.system.bootstrap, self.topic).items() if leader == 1]
        return {"few_us": self.fetch_us(led[:4], has_session=True), "many_us": self.fetch_us(led, has_session=True),
                "sessionless_us": self.fetch_us(led, has_session=False)}


class MirroredWrite(OneController, mirroring.Mirroring):
    """100 writes a second to one of 30, and to one of 3,000 mirrored partitions."""

    name = "mirrored-write"
    settings = ("default.replication.factor=1",)
    SIZES = (30, 3000)
    metrics = tuple(Metric(f"us_{size}", f"{size:,} mirrored partitions: the source broker's CPU per write, µs")
                    for size in SIZES)
    INTERVAL_S = 0.01

    def prepare(self) -> None:
        self.sources = {}
        for size in self.SIZES:
            self.start_flotilla_source()
            self.sources[size] = self.source
            topics.create(self.source.bootstrap, f"of-{size}", self.sized(size), {}, replicas=1)
            self.create_mirror(f"of-{size}")
        self.settled_at = time.monotonic() + self.sized(partitions.SETTLE_S)

    def write_us(self, size: int) -> float:
        broker, writes = self.sources[size]["broker1"], max(1, int(self.options.seconds / self.INTERVAL_S))
        request = [{"name": f"of-{size}", "partitions": [{"index": 0, "records": recent_batch()}]}]
        with Connection(broker.address("kafka"), topics.TIMEOUT_S) as connection:
            before_s = processes.cpu_seconds([broker.pid()])
            for _ in range(writes):
                response = connection.ask("Produce", 7, acks=-1, timeout_ms=1000 * topics.TIMEOUT_S, topics=request)
                if response["topics"][0]["partitions"][0]["error_code"]:
                    raise ClusterError(f"Produce failed: {response}")
                time.sleep(self.INTERVAL_S)
            return 1e6 * (processes.cpu_seconds([broker.pid()]) - before_s) / writes

    def sample(self) -> Figures:
        time.sleep(max(0, self.settled_at - time.monotonic()))
        return {f"us_{size}": self.write_us(size) for size in self.SIZES}
