"""The main loads beside the last release alone, which takes a fraction of the time that Kafka needs to warm up."""

from suite import generators, systems, traffic
from suite.generators import Figures
from suite.workload import Metric, Workload, prefixed


class Regression(Workload):
    """Short forms of the workloads write, small and latency, beside the last release."""

    name = "regression"
    runs_on = systems.FLOTILLAS
    metrics = (
        Metric("write_cpu_s_per_million", "Full speed: CPU µs per record"),
        Metric("write_mb_per_s", "Full speed: MB/s", higher_is_better=True),
        Metric("small_cpu_percent", "100 partitions: CPU, % of a core"),
        Metric("small_p50_ms", "100 partitions: produce latency p50, ms"),
        Metric("latency_p50_ms", "One record at a time: p50, ms"),
    )
    RECORDS = 150_000

    def prepare(self) -> None:
        self.parts = [kind(self.system, self.options) for kind in (traffic.Small, traffic.Latency)]
        for part in self.parts:
            part.prepare()
        self.topic = self.system.create_topic(self.name, traffic.PARTITIONS)
        self.write()  # fills the cache of recent entries

    def write(self) -> Figures:
        return generators.run("bench_load", self.system, do="fill", topic=self.topic, records=self.sized(self.RECORDS))

    def sample(self) -> Figures:
        figures: Figures = {}
        for part in self.parts:
            figures |= prefixed(part.name, part.sample())
        return figures | prefixed("write", self.write())
