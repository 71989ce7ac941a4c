"""Flotilla's performance targets, and whether the samples meet them."""

from dataclasses import dataclass

from charts import number

from suite import catalog, machine, report
from suite.systems import FLOTILLA, KAFKA, RELEASE
from suite.topics import REPLICAS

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


TARGETS = (
    _relative("100 partitions: a third of the previous release's CPU, %", "small", "cpu_percent", 1 / 3, RELEASE),
    _relative("100 partitions: 0.4 times its p99, ms", "small", "p99_ms", 0.4, RELEASE),
    Target("1,000 partitions: 1.5 times the CPU of 100, %", "wide", "cpu_percent", 1.5,
           ("small", FLOTILLA, "cpu_percent")),
    _relative("Full speed: half the previous release's CPU, s per million", "write", "cpu_s_per_million", 0.5, RELEASE),
    Target("Full speed: 80 % of the disk's synced rate over three replicas, MB/s", "write", "mb_per_s", 0.8 / REPLICAS,
           (machine.NAME, machine.NAME, "disk_mb_per_s")),
    Target("Full speed: bytes written per byte of payload", "write", "amplification", 3.1),
    _relative("Reading: the previous release's CPU, s per million", "write", "read_cpu_s_per_million", 1, RELEASE),
    _relative("One record at a time: 0.6 times the previous release's p50, ms", "latency", "p50_ms", 0.6, RELEASE),
    _relative("One record at a time: half its p99, ms", "latency", "p99_ms", 0.5, RELEASE),
    Target("1,100 idle partitions: CPU, %", "rest", "cpu_percent", 2),
    Target("1,100 idle partitions with waiting consumers: CPU, %", "rest", "waiting_cpu_percent", 2),
    Target("10,000 idle partitions: CPU, %", "large", "cpu_percent", 5),
    Target("10,000 idle partitions: memory, MiB", "large", "memory_mib", 500),
    Target("10,000 idle partitions: elections", "large", "elections", 0),
    Target("A broker with 10,000 replicas stops, s", "large", "stop_s", 5),
    Target("It is ready again after kill -9, s", "large", "restart_s", 5),
    _relative("Creating 1,000 partitions: Kafka's time to respond, s", "wide", "created_s", 1, KAFKA),
    _relative("Creating 1,000 partitions: Kafka's time until all serve, s", "wide", "serving_s", 1, KAFKA),
    Target("Leader killed, busy partitions: median gap, ms", "gap", "busy_ms", 150),
    Target("Leader killed, busy partitions: longest gap, ms", "gap", "busy_worst_ms", 500),
    Target("Leader killed, sleeping partition: median gap, ms", "gap", "idle_ms", 150),
    Target("Leader killed, sleeping partition: longest gap, ms", "gap", "idle_worst_ms", 500),
    _relative("Backlog: Kafka's drain rate, MB/s", "backlog", "drain_mb_per_s", 1, KAFKA),
    *(_relative(f"{title}: Kafka's end-to-end {rank}, ms", workload, f"end_to_end_{rank}_ms", 1, KAFKA)
      for workload, title in (("backlog", "Backlog"), ("keyed", "50 producers"), ("retention", "Retention"))
      for rank in ("p50", "p99")),
    _relative("50 producers: Kafka's CPU, %", "keyed", "cpu_percent", 1, KAFKA),
    _relative("Retention: Kafka's CPU, %", "retention", "cpu_percent", 1, KAFKA),
)


def _metric(workload: str, key: str) -> report.Metric:
    metrics = machine.METRICS if workload == machine.NAME else catalog.WORKLOADS[workload].metrics
    return next(metric for metric in metrics if metric.key == key)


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
    met = sum(row[-1] == "met" for row in rows)
    return [f"Flotilla meets {met} of these {len(rows) - 1} targets. They are set for a machine with two cores.",
            "The sections below have the figures behind each row, and the commit that they were measured on."]
