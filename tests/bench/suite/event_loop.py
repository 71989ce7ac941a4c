"""The serial part of a broker: what a record costs the event loops when I/O threads serve the sockets.

That time limits a broker on a large machine, and unlike scaling it can be measured on a small one."""

from suite import generators, security, systems, traffic
from suite.generators import Figures
from suite.java_defaults import JavaKeyed, JavaLoad
from suite.workload import Metric, prefixed

LOADS = {"java": "Java with keys", "write": "librdkafka writes", "read": "librdkafka reads"}


class EventLoop(JavaLoad):
    """The event loops' CPU time per 1 KiB record, with two I/O threads per broker."""

    name = "event-loop"
    runs_on = systems.FLOTILLAS
    settings = security.TlsThreads.settings
    mode, partitions = JavaKeyed.mode, JavaKeyed.partitions
    metrics = tuple(metric for load, title in LOADS.items() for metric in (
        Metric(f"{load}_{security.LOOP_CPU.key}", f"{title}: event loops, µs per record"),
        Metric(f"{load}_cpu_s_per_million", f"{title}: all threads, µs per record"),
        Metric(f"{load}_mb_per_s", f"{title}: MB/s", higher_is_better=True)))
    RECORDS = 150_000
    system: systems.Flotilla

    def prepare(self) -> None:
        super().prepare()
        self.bulk_topic = self.system.create_topic("bulk", traffic.PARTITIONS)
        self.bulk("fill")  # fills the cache of recent entries

    def counters(self) -> Figures:
        return super().counters() | {security.LOOP_CPU.key: 1e6 * self.system.loop_cpu_s()}

    def bulk(self, action: str, times: int = 1) -> Figures:
        return generators.run("bench_load", self.system, do=action, topic=self.bulk_topic,
                              records=times * self.sized(self.RECORDS))

    def sample(self) -> Figures:
        figures = prefixed("write", self.bulk("fill")) | prefixed("read", self.bulk("read", times=2))
        return figures | prefixed("java", super().sample())


class TlsEventLoop(EventLoop):
    """The workload event-loop, with TLS."""

    name = "tls-event-loop"
    uses_tls = True
