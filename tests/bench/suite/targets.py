"""Flotilla's performance targets, and whether the samples meet them."""

from dataclasses import dataclass
from typing import Any

from publishing.charts import number

from suite import catalog, growth, machine, overload, report
from suite.regression import Regression
from suite.systems import FLOTILLA, KAFKA, RELEASE, TITLES
from suite.topics import REPLICAS

Results = dict[str, report.Samples]  # by workload


@dataclass(frozen=True)
class Target:
    """A limit on one of Flotilla's figures: `factor` itself, or that multiple of the figure that `base` names.

    A workload's name ends in "-x10" if the limit is for ten times its usual size."""

    title: str
    workload: str
    key: str
    factor: float
    base: tuple[str, str, str] | None = None  # workload, system and key
    plus: float = 0  # added to the limit


def _relative(title: str, workload: str, key: str, factor: float, system: str) -> Target:
    return Target(title, workload, key, factor, (workload, system, key))


def _of_produce(title: str, workload: str, key: str, factor: float) -> Target:
    return Target(f"{title}: {factor} times a plain Produce, ms", workload, key, factor,
                  (workload, FLOTILLA, "produce_ms"))


def _growth(title: str, kind: type[growth.Growth], step: str, factor: float) -> Target:
    """The figures are per item, so a cost that grows with the size has a factor of 1."""
    return Target(f"{title}: {factor} times that with {kind.usual:,}, µs", kind.name, f"{step}_{10 * kind.usual}",
                  factor, (kind.name, FLOTILLA, f"{step}_{kind.usual}"))


def _tiering(suffix: str, size: str, restored: int, idle: int) -> tuple[Target, ...]:
    """A restore may take 60 s per 1,000 partitions."""
    tiered = f"tiered{suffix}"
    return (
        Target(f"{size}: 90 % of an untiered topic's Produce rate, MB/s", tiered, "tiered_mb_per_s", 0.9,
               (tiered, FLOTILLA, "plain_mb_per_s")),
        Target(f"{size}: reading, MB/s", tiered, "read_mb_per_s", 100),
        Target(f"{size}: the first record, ms", tiered, "first_record_ms", 200),
        Target(f"{size}: a new replica, within 10 % of an untiered one, s", tiered, "tiered_replace_s", 1.1,
               (tiered, FLOTILLA, "plain_replace_s")),
        Target(f"{size}: downloads for a new replica, MiB", tiered, "replace_download_mib", 0),
        Target(f"Restoring {restored:,} tiered partitions, s", f"restore{suffix}", "restore_s", 60 * restored / 1000),
        *(_relative(f"No bucket, {idle:,} idle partitions: {title}, within 5 % of {RELEASE_TITLE}",
                    f"no-bucket{suffix}", key, 1.05, RELEASE)
          for title, key in (("CPU %", "cpu_percent"), ("MiB", "memory_mib"))),
    )


CPU_US, LOOP_CPU_US = "cpu_s_per_million", "loop_cpu_s_per_million"
RELEASE_TITLE = TITLES[RELEASE].lower()

TARGETS = (
    *(Target(f"Schema validation of {size:,} B records: 1.1 times the CPU without it, µs", "validation",
             f"validated_{size}_{CPU_US}", 1.1, ("validation", FLOTILLA, f"plain_{size}_{CPU_US}"))
      for size in (1024, 100)),
    Target("A schema by its id, among 100,000 versions, ms", "schema-registry", "many_lookup_ms", 1),
    Target("Registering among 100,000 versions: within 10 % of that among 1,000, ms", "schema-registry",
           "many_register_ms", 1.1, ("schema-registry", FLOTILLA, "few_register_ms")),
    *(_relative(f"Java's defaults, {keys}: {title}", workload, key, factor, system)
      for workload, keys in (("java", "no keys"), ("java-keyed", "keys"))
      for title, key, factor, system in (
          (f"1.3 times the rate of {RELEASE_TITLE}, MB/s", "mb_per_s", 1.3, RELEASE),
          (f"0.7 times the CPU of {RELEASE_TITLE}, µs", CPU_US, 0.7, RELEASE),
          (f"half the disk requests of {RELEASE_TITLE}", "disk_requests", 0.5, RELEASE),
          ("1.5 times Kafka's rate, MB/s", "mb_per_s", 1.5, KAFKA),
          ("a third of Kafka's CPU, µs", CPU_US, 1 / 3, KAFKA))),
    _relative(f"Java's defaults on a disk of 30 MB/s: within 5 % of {RELEASE_TITLE}, MB/s", "java-throttled",
              "mb_per_s", 0.95, RELEASE),
    Target("A Fetch of 333 idle partitions: 1.5 times one of four, µs", "idle-fetch", "many_us", 1.5,
           ("idle-fetch", FLOTILLA, "few_us")),
    _relative(f"The same without a session: 0.7 times {RELEASE_TITLE}, µs", "idle-fetch", "sessionless_us", 0.7,
              RELEASE),
    _relative(f"1,000 partitions with a Java consumer: 0.6 times the CPU of {RELEASE_TITLE}, %", "java-wide",
              "cpu_percent", 0.6, RELEASE),
    Target("1,000 slowly written partitions: Raft messages per record", "java-wide", "raft_messages", 10),
    Target("A write while 3,000 partitions are mirrored: 1.5 times that with 30, µs", "mirrored-write", "us_3000", 1.5,
           ("mirrored-write", FLOTILLA, "us_30")),
    *(Target(f"{title}: 85 % of eight synced writers over three replicas, MB/s", workload, "mb_per_s", 0.85,
             (workload, FLOTILLA, "disk_mb_per_s"))
      for workload, title in (("bulk", "Bulk writes"), ("bulk-delayed", "Bulk writes with 4 ms per write"))),
    *(_relative(f"A backlog {title}: {factor} times {RELEASE_TITLE}, {unit}", "read-cost", prefix + key, factor,
                RELEASE)
      for title, prefix, cpu_factor in (("from disk", "cold_", 0.75), ("of one-record batches", "single_", 0.9),
                                        ("from the page cache", "", 1.05))
      for key, unit, factor in ((CPU_US, "CPU µs", cpu_factor), ("mb_per_s", "MB/s", 0.95))),
    *(_relative(f"Five groups, linger.ms={linger_ms}: half of Kafka's CPU, µs", "fanout", key, 0.5, KAFKA)
      for linger_ms, key in ((5, CPU_US), (50, f"batched_{CPU_US}"))),
    *(_relative(f"{metric.title}, within 5 % of {RELEASE_TITLE}", Regression.name, metric.key,
                0.95 if metric.higher_is_better else 1.05, RELEASE) for metric in Regression.metrics),
    Target("1,000 partitions: 1.5 times the CPU of 100, %", "wide", "cpu_percent", 1.5,
           ("small", FLOTILLA, "cpu_percent")),
    Target("Full speed: 80 % of the disk's synced rate over three replicas, MB/s", "write", "mb_per_s", 0.8 / REPLICAS,
           (machine.NAME, machine.NAME, "disk_mb_per_s")),
    Target("Full speed: bytes written per byte of payload", "write", "amplification", 3.1),
    Target("1,100 idle partitions: CPU, %", "rest", "cpu_percent", 2),
    Target("1,100 idle partitions with waiting consumers: CPU, %", "rest", "waiting_cpu_percent", 2),
    Target("10,000 idle partitions: CPU, %", "large", "cpu_percent", 5),
    Target("10,000 idle partitions: memory, MiB", "large", "memory_mib", 500),
    Target("10,000 idle partitions: elections", "large", "elections", 0),
    Target("A broker with 10,000 replicas stops, s", "large", "stop_s", 5),
    Target("It is ready again after kill -9, s", "large", "restart_s", 5),
    *(Target(f"Leader killed, {size:,} replicas and {share} of a core: {title}", "starved", f"{key}_{size}", limit)
      for size, share in overload.SHARES.items()
      for key, title, limit in (("disturbed", "surviving leaders that were replaced", 0),
                                ("elections", "elections per lost leader", 3))),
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
    Target("TLS: 0.1 ms more than the p50 in plaintext, ms", "tls-latency", "p50_ms", 1,
           (Regression.name, FLOTILLA, "latency_p50_ms"), plus=0.1),
    Target("Two I/O threads: half the event loops' CPU per record written, µs", "tls-threads", LOOP_CPU_US, 0.5,
           ("tls-write", FLOTILLA, LOOP_CPU_US)),
    Target("Two I/O threads: half the event loops' CPU per record read, µs", "tls-threads", f"read_{LOOP_CPU_US}", 0.5,
           ("tls-read", FLOTILLA, LOOP_CPU_US)),
    Target("An idle TLS connection, KiB", "logins", "idle_kib", 32),
    Target("Certificate rotation: producers that failed", "logins", "rotation_failures", 0),
    Target("5,000 logins at once, s", "logins-x10", "storm_s", 10),
    Target("5,000 logins at once: elections", "logins-x10", "storm_elections", 0),
    Target("5,000 logins at once: multiple of a producer's usual p99", "logins-x10", "storm_p99_factor", 2),
    Target("A decision among 50,000 ACLs, µs", "logins-x10", "decision_us", 1),
    _of_produce("EndTxn", "txn", "end_ms", 1.5),
    _of_produce("EndTxn until a fetch returns", "txn", "visible_ms", 3),
    _of_produce("Write and commit, KIP-890", "txn", "consecutive_ms", 6),
    _of_produce("Write and commit, classic", "txn", "classic_ms", 6),
    Target("CONCURRENT_TRANSACTIONS errors", "txn", "backoffs", 0),
    Target("A commit every 100 ms: 90 % of the idempotent rate, records/s", "txn-rates", "batched_per_s", 0.9,
           ("txn-rates", FLOTILLA, "idempotent_per_s")),
    Target("Timeout until the last stable offset moves, ms", "txn-failover", "timeout_ms", 100),
    Target("Coordinator killed with a million ids: median, ms", "txn-failover-x10", "commit_ms", 150),
    Target("Coordinator killed with a million ids: longest, ms", "txn-failover-x10", "commit_worst_ms", 1000),
    _of_produce("Acknowledgement in a share group", "share", "accept_ms", 1.5),
    Target("Share group, records/s", "share-rates", "records_per_s", 100_000),
    Target("Share group ordered by key, records/s", "share-rates", "ordered_per_s", 30_000),
    Target("Share group, leader killed: median, ms", "share-failover", "accept_ms", 250),
    Target("Share group, leader killed: longest, ms", "share-failover", "accept_worst_ms", 1500),
    Target("Random delays: lateness p99 at 5,000 a second, ms", "lateness", "end_to_end_p99_ms", 20),
    Target("Random delays: deliveries/s of a backlog", "deliveries", "records_per_s", 5000),
    Target("Ten million pending messages: memory per broker, MiB", "pending-x10", "growth_mib", 32),
    Target("Ten million pending messages, leader killed: next delivery, ms", "pending-x10", "due_ms", 2000),
    *(Target(f"{size:,} random delays: five times the CPU of equal ones, µs", "delays", f"random_{size}", 5,
             ("delays", FLOTILLA, f"equal_{size}")) for size in (growth.Delays.usual, 10 * growth.Delays.usual)),
    _growth("CPU per record with 1,900 waiting members", growth.Waiters, "record", 1.2),
    _growth("CPU per ACL with 50,000", growth.Acls, "bulk", 1.2),
    _growth("CPU for one more ACL with 50,000", growth.Acls, "single", 1.2),
    *(_growth(f"CPU per topic to {step} 5,000", growth.Topics, step, 1.1) for step in ("create", "restart", "delete")),
    Target("Mirroring a backlog: the rate of Produce, MB/s", "copy", "mirror_mb_per_s", 1,
           ("copy", FLOTILLA, "produce_mb_per_s")),
    Target("Mirroring a backlog: twice MirrorMaker 2's rate, MB/s", "copy", "mirror_mb_per_s", 2,
           ("copy", FLOTILLA, "mirror_maker_mb_per_s")),
    Target("Mirroring a backlog: a fifth of the CPU with MirrorMaker 2, s per GB", "copy", "mirror_cpu_s_per_gb", 1 / 5,
           ("copy", FLOTILLA, "mirror_maker_cpu_s_per_gb")),
    Target("A mirror's lag at 2,000 records/s: p99, ms", "lag", "end_to_end_p99_ms", 20),
    Target("1,000 mirrored partitions: promotion, s", "standby", "promote_s", 12),
    Target("1,000 mirrored partitions: failover, s", "standby", "failover_s", 2),
    Target("1,000 idle mirrored partitions: replicas awake", "standby", "awake", 0),
    Target("1,000 idle mirrored partitions: additional CPU, %", "standby", "extra_cpu_percent", 1),
    Target("Text search in the CLI, MB/s", "search", "cli_text", 200),
    Target("Text search in the console, MB/s", "search", "console_text", 200),
    *_tiering("", "1 GiB remote", 1000, 100),
    *_tiering("-x10", "10 GiB remote", 10_000, 1000),
)


def comparable_samples(saved: dict[str, Any]) -> report.Samples:
    """The samples of a saved result, without those of a release other than the one that the targets name."""
    return {system: samples for system, samples in saved.get("samples", {}).items()
            if system != RELEASE or TITLES[RELEASE] in saved["table"][0]}


def _metric(workload: str, key: str) -> report.Metric:
    metrics = machine.METRICS if workload == machine.NAME else catalog.WORKLOADS[workload.removesuffix("-x10")].metrics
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
    limit = target.factor * base + target.plus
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
