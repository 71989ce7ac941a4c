"""Flotilla's performance targets, and whether the samples meet them."""

from dataclasses import dataclass

from publishing.charts import number

from suite import catalog, compression, overload, report
from suite.cold_reads import ColdRead
from suite.systems import FLOTILLA, KAFKA, RABBITMQ

Results = dict[str, report.Samples]  # by workload


@dataclass(frozen=True)
class Target:
    """A limit on one of Flotilla's figures: `factor` itself, or that multiple of the figure that `base` names."""

    title: str
    workload: str
    key: str
    factor: float
    base: tuple[str, str, str] | None = None  # workload, system and key


def _relative(title: str, workload: str, key: str, factor: float, system: str) -> Target:
    return Target(title, workload, key, factor, (workload, system, key))


CPU_US = "cpu_s_per_million"
READ_ONCE = 1.1  # leaves room for batch headers, indexes and requests

TARGETS = (
    *(_relative(f"Send, receive and delete {title}: {factor} × RabbitMQ's rate, messages/s", "jobs",
                f"{load}_records_per_s", factor, RABBITMQ)
      for load, title, factor in (("sqs_1", "single messages over signed SQS", 1.5),
                                  ("sqs_10", "batches of ten over signed SQS", 1),
                                  ("share_1", "single messages with a share consumer", 4),
                                  ("share_10", "batches of ten with a share consumer", 5))),
    _relative("Publish batches of ten to three queues: 2 × RabbitMQ's rate, messages/s", "subscriptions",
              "three_records_per_s", 2, RABBITMQ),
    Target("150 filtered subscriptions: rate as a multiple of that with one", "subscriptions", "ratio", 0.5),
    Target("A waiting poll gets a new message: median, ms", "jobs", "wake_p50_ms", 10),
    Target("A FIFO queue with 100 groups, in batches of ten: messages/s", "fifo", "fifo_records_per_s", 3000),
    Target("A FIFO queue's rate, as a multiple of a standard queue's", "fifo", "ratio", 0.8),
    Target("A FIFO queue's leader is killed at 300 messages/s: longest time until a send, ms", "fifo-failover",
           "worst_300_ms", 2000),
    Target("1,000 waiting polls: more CPU than an idle cluster, %", "polls", "waiting_cpu_percent", 2),
    *(Target(f"Schema validation of {size:,} B records: 1.1 times the CPU without it, µs", "validation",
             f"validated_{size}_{CPU_US}", 1.1, ("validation", FLOTILLA, f"plain_{size}_{CPU_US}"))
      for size in (1024, 100)),
    Target("A schema by its id, among 100,000 versions, ms", "schema-registry", "many_lookup_ms", 1),
    Target("Registering among 100,000 versions: within 10 % of that among 1,000, ms", "schema-registry",
           "many_register_ms", 1.1, ("schema-registry", FLOTILLA, "few_register_ms")),
    _relative("Java's defaults: 1.5 times Kafka's rate, MB/s", "java", "mb_per_s", 1.5, KAFKA),
    _relative("Java's defaults: a third of Kafka's CPU, µs", "java", CPU_US, 1 / 3, KAFKA),
    *(_relative(f"Compressed batches, `{kind.name}`: less CPU than Kafka, µs", kind.name, CPU_US, 1, KAFKA)
      for kind in compression.ALL),
    *(Target(f"Limited disks, {title}: payload as a share of the bandwidth, %", workload, "payload_percent", share)
      for workload, title, share in (("limited-java", "Java's defaults", 85), ("limited-keyed", "Java with keys", 85),
                                     ("limited-narrow", "Java with 3 partitions", 80),
                                     ("limited-bulk", "large batches", 96))),
    Target("A Fetch of 333 idle partitions: 1.5 times one of four, µs", "idle-fetch", "many_us", 1.5,
           ("idle-fetch", FLOTILLA, "few_us")),
    Target("1,000 slowly written partitions: Raft messages per record", "java-wide", "raft_messages", 10),
    Target("A write while 3,000 partitions are mirrored: 1.5 times that with 30, µs", "mirrored-write", "us_3000", 1.5,
           ("mirrored-write", FLOTILLA, "us_30")),
    *(Target(f"{title}: 85 % of eight synced writers over three replicas, MB/s", workload, "mb_per_s", 0.85,
             (workload, FLOTILLA, "disk_mb_per_s"))
      for workload, title in (("bulk", "Bulk writes"), ("bulk-delayed", "Bulk writes with 4 ms per write"))),
    _relative("A cold backlog: Kafka's rate, MB/s", "cold-read", "mb_per_s", 1, KAFKA),
    *(Target(metric.title, ColdRead.name, metric.key, READ_ONCE) for metric in ColdRead.COUNTS),
    Target("1,100 idle partitions: CPU, %", "rest", "cpu_percent", 2),
    Target("A broker with 10,000 replicas stops, s", "large", "stop_s", 5),
    *(Target(f"Leader killed, {size:,} replicas and {share} of a core: surviving leaders that were replaced",
             "starved", f"disturbed_{size}", 0) for size, share in overload.SHARES.items()),
    Target("Leader killed, busy partitions: median gap, ms", "gap", "busy_ms", 150),
    Target("Leader killed, busy partitions: longest gap, ms", "gap", "busy_worst_ms", 500),
    *(Target(f"Broker killed, {library}'s default {role}: median delay, ms", "failover", f"{library}_{role}_ms", ms)
      for library in ("librdkafka", "Java") for role, ms in (("producer", 75), ("consumer", 125))),
    Target("Broker killed, default clients: longest delay, ms", "failover", "worst_ms", 300),
    Target("Broker silent, default librdkafka: median delay, ms", "silent", "librdkafka_ms", 12000),
    Target("Broker silent, idempotent librdkafka: median delay, ms", "silent", "idempotent_ms", 3000),
    Target("Broker silent, idempotent librdkafka: longest delay, ms", "silent", "idempotent_worst_ms", 10000),
)


def _metric(workload: str, key: str) -> report.Metric:
    return next(metric for metric in catalog.WORKLOADS[workload].metrics if metric.key == key)


def _figure(results: Results, workload: str, system: str, key: str) -> float | None:
    metric = _metric(workload, key)
    found = report.values(results.get(workload, {}).get(system, []), metric)
    return metric.summarize(found) if found else None


def _row(target: Target, results: Results) -> list[str]:
    measured = _figure(results, target.workload, FLOTILLA, target.key)
    base = _figure(results, *target.base) if target.base else 1
    if measured is None or base is None:
        return [target.title, "-" if measured is None else number(measured), "-", "not measured"]
    limit = target.factor * base
    is_minimum = _metric(target.workload, target.key).higher_is_better
    sign, is_met = ("≥", measured >= limit) if is_minimum else ("≤", measured <= limit)
    return [target.title, number(measured), f"{sign} {number(limit)}", "met" if is_met else "**missed**"]


def table(results: Results, only_measured: bool = False) -> report.Table:
    return [["Target", "Flotilla", "Limit", "Result"],
            *(_row(target, results) for target in TARGETS if target.workload in results or not only_measured)]


def notes(rows: report.Table) -> list[str]:
    met, missed = (sum(row[-1] == result for row in rows) for result in ("met", "**missed**"))
    return [f"Flotilla meets {met} of the {met + missed} targets that were measured.",
            "They are set for a machine with two cores.",
            "The sections below have the figures behind each row, with their commit and machine."]
