"""The main benchmark figures beside Kafka's: the table and charts of docs/benchmarks.md, and the README's table.

A row of the summary is left out of the reference page, so that the manual has each figure once."""

from dataclasses import dataclass

from publishing.charts import Panel
from publishing.result_views import Result, Table, user_chart

COLUMNS = ("Flotilla", "Kafka", "Kafka, syncing", "÷ Kafka", "÷ Kafka, syncing")
STEADY = "was then steady"  # in a result's note on Kafka
UNSTEADY = "was not yet steady, so a longer warm-up may favor it"  # in a result's note on Kafka
FAILED = "failed after"  # in a result's note on any system


@dataclass(frozen=True)
class Row:
    title: str
    result: str  # a file in tests/results
    label: str  # of a row in that file's table
    chart: str = ""  # the chart that shows it too
    is_in_readme: bool = False


ROWS = (
    Row("Produce, MB/s", "bench-write", "Write, MB/s", "throughput", is_in_readme=True),
    Row("Produce with TLS, MB/s", "bench-tls-write", "MB/s", "throughput"),
    Row("Consume, MB/s", "bench-write", "Read, MB/s", "throughput", is_in_readme=True),
    Row("Produce with Java's defaults, MB/s", "bench-java", "Written, MB/s", "throughput", is_in_readme=True),
    Row("The same with keys, MB/s", "bench-java-keyed", "Written, MB/s", is_in_readme=True),
    Row("Java's defaults on disks of 25 MB/s, MB/s", "bench-limited-java", "Written, MB/s", is_in_readme=True),
    Row("Drain a backlog under load, MB/s", "bench-backlog", "Backlog drained, MB/s", "throughput"),
    Row("Share group on one partition, records/s", "bench-share-rates", "Records/s", is_in_readme=True),
    Row("Produce latency p50, ms", "bench-latency", "Produce latency p50, ms", "latency", is_in_readme=True),
    Row("Produce latency p99, ms", "bench-latency", "Produce latency p99, ms", "latency", is_in_readme=True),
    Row("End-to-end p99 at 30,000 records/s, ms", "bench-retention", "End-to-end latency p99, ms", "latency"),
    Row("One-record transaction, ms", "bench-txn", "Write and commit, KIP-890, median ms"),
    Row("Failover, default librdkafka producer, median ms", "bench-failover", "Kill: librdkafka's producer, median ms",
        is_in_readme=True),
    Row("Failover, default clients, longest ms", "bench-failover", "Kill: longest of all four, ms", is_in_readme=True),
    Row("Failover, shortened backoffs, median ms", "bench-gap", "Busy partitions: median gap, ms", "latency",
        is_in_readme=True),
    Row("Silent machine, default librdkafka, median ms", "bench-silent", "librdkafka, median ms", is_in_readme=True),
    Row("Silent machine, idempotent librdkafka, median ms", "bench-silent", "librdkafka with idempotence, median ms",
        is_in_readme=True),
    Row("Create 1,000 partitions: response, s", "bench-wide", "Creation until CreateTopics responds, s"),
    Row("Create 1,000 partitions: all serve, s", "bench-wide", "Creation until every partition serves, s"),
    Row("CPU per record written, µs", "bench-write", "Write, CPU-seconds per million records", "cost"),
    Row("CPU per record with Java's defaults, µs", "bench-java", "CPU µs per record", "cost"),
    Row("CPU per record read, µs", "bench-read", "From the page cache: CPU µs per record", "cost"),
    Row("1,100 idle partitions: CPU, % of a core", "bench-rest", "Idle: CPU, % of a core", "cost"),
    Row("1,100 idle partitions: memory, MiB", "bench-rest", "Idle: resident memory, MiB", "cost", is_in_readme=True),
)


def _cells(row: Row, found: dict[str, Result]) -> list[str]:
    head, *rows = found[row.result]["table"]
    cells = dict(zip(head, {saved[0]: saved for saved in rows}[row.label], strict=True))
    return [cells.get(column, "-") for column in COLUMNS]


def table(found: dict[str, Result], links: dict[str, str]) -> Table:
    """`links` has the address of each result's section on the reference page."""
    return [["", *COLUMNS], *([f"[{row.title}]({links[row.result]})", *_cells(row, found)] for row in ROWS)]


def readme_table(found: dict[str, Result]) -> Table:
    """The figures of each system, without ranges and ratios."""
    systems = [column for column in COLUMNS if "÷" not in column]
    return [["", *systems], *([row.title, *(cell.partition(" (")[0] for cell in _cells(row, found)[:len(systems)])]
                              for row in ROWS if row.is_in_readme)]


def flaws(shown: dict[str, Result]) -> list[str]:
    """Why these results would make an unfair summary."""
    found = [f"Kafka was not steady in {name}: raise --warm-up" for name, saved in shown.items()
             if any(UNSTEADY in note for note in saved["notes"])]
    found += [f"{name} has no sample of Kafka" for name, saved in shown.items() if not saved["samples"].get("kafka")]
    found += [f"a system failed in {name}" for name, saved in shown.items()
              if any(FAILED in note for note in saved["notes"])]
    found += [f"{name} names no exact commit" for name, saved in shown.items()
              if saved["commit"].endswith(("-dirty", "unknown"))]
    if len({(saved["commit"], str(saved["machine"])) for saved in shown.values()}) > 1:
        found.append("the summary mixes commits or machines: run tests/bench/publish summary")
    return found


def charts(found: dict[str, Result]) -> dict[str, list[Panel]]:
    panels: dict[str, list[Panel]] = {}
    for row in ROWS:
        for panel in user_chart(found[row.result]):
            if row.chart and panel["title"] == row.label:
                panels.setdefault(row.chart, []).append(panel | {"title": row.title})
    return panels


def remainder(name: str, saved: Result) -> Result:
    """The result for the reference page: without the summary's rows, and without the note that Kafka was steady."""
    moved = {row.label for row in ROWS if row.result == name}
    return saved | {"table": [row for row in saved["table"] if row[0] not in moved],
                    "notes": [note for note in saved.get("notes") or [] if STEADY not in note]}
