"""What requests and bytes cost the event loops, for docs/operations/sizing.md."""

from cluster import ClusterError
from publishing.result_views import RECORDS_PER_MIB, REQUEST_RATES
from wire import Connection

from suite import generators, security, systems
from suite.generators import Figures
from suite.traffic import PARTITIONS
from suite.workload import Metric, Workload, prefixed


class Sizing(Workload):
    """The event loops' CPU time per request and per MiB, without I/O threads."""

    name = "sizing"
    runs_on = (systems.FLOTILLA,)
    settings = security.NO_IO_THREADS
    starts_empty = True
    metrics = (
        Metric("produce_ms", "A Produce request of one record, all three replicas, ms"),
        Metric("fetch_ms", "A Fetch request for one record, ms"),
        Metric("written_ms", "A MiB written, all three replicas, ms"),
        Metric("read_ms", "A MiB read, ms"),
        Metric("threads_factor", "CPU time of all threads while writing, as a multiple of the event loops'"),
        *(Metric(f"{rate}_{key}", f"{rate:,} Produce requests/s: {title}") for rate in REQUEST_RATES
          for key, title in (("records_per_s", "acknowledged per second"), ("p50_ms", "latency p50, ms"),
                             (security.LOOP_CPU.key, "the event loops' CPU per request, µs"))),
    )
    RECORDS, WARM_UP_RECORDS, REQUESTS = 150_000, 80_000, 2000
    system: systems.Flotilla

    def connect(self, broker: str) -> Connection:
        return Connection(self.system.cluster[broker].address("kafka"))

    def fetch_ms(self, topic: str) -> float:
        leader = self.system.cluster.topic(topic)["partitions"][0]["leader"]
        rows = [{"name": topic, "partitions": [{"index": 0, "fetch_offset": 0, "max_bytes": 1}]}]
        with self.connect(f"broker{leader}") as connection:
            before_s = self.system.loop_cpu_s()
            for _ in range(self.sized(self.REQUESTS)):
                response = connection.ask("Fetch", 11, min_bytes=1, max_bytes=1 << 20, topics=rows)
                if not response["topics"][0]["partitions"][0]["records"]:
                    raise ClusterError(f"Fetch returned no record: {response}")
            return 1000 * (self.system.loop_cpu_s() - before_s) / self.sized(self.REQUESTS)

    def curve(self, topic: str) -> Figures:
        figures: Figures = {}
        for rate in REQUEST_RATES:
            paced = generators.run("bench_paced", self.system, self.wait, topic=topic, bytes=200, linger_ms=0,
                                   rate=self.sized(rate, smoke=200), unbatched=True)
            figures |= prefixed(str(rate), paced)
        return figures

    def sample(self) -> Figures:
        def load(action: str, topic: str, records: int) -> Figures:
            return generators.run("bench_load", self.system, do=action, topic=topic, records=self.sized(records))

        loop_us = security.LOOP_CPU.key
        single, bulk = (self.system.create_topic(name, PARTITIONS) for name in ("single", "bulk"))
        figures = {"produce_ms": load("ask", single, self.REQUESTS)[loop_us] / 1000, "fetch_ms": self.fetch_ms(single)}
        figures |= self.curve(single)
        load("fill", bulk, self.WARM_UP_RECORDS)
        written, read = load("fill", bulk, self.RECORDS), load("read", bulk, self.WARM_UP_RECORDS + self.RECORDS)
        return figures | {"written_ms": written[loop_us] * RECORDS_PER_MIB / 1000,
                          "read_ms": read[loop_us] * RECORDS_PER_MIB / 1000,
                          "threads_factor": written["cpu_s_per_million"] / written[loop_us]}


class TlsSizing(Sizing):
    """The workload sizing, with TLS."""

    name = "tls-sizing"
    uses_tls = True

    def connect(self, broker: str) -> Connection:
        return self.system.cluster.wire(broker, certs=self.system.cluster.admin)
