"""Reduces saved results to what a user of the manual needs. results.py writes the pages."""

import re
import statistics
from typing import Any

from publishing.charts import Panel, number

Result = dict[str, Any]
Table = list[list[Any]]  # The first row is the head.

RELEASE = "Version "  # and its number, as tests/bench/suite/systems.py titles that system
# A target in a row's label: "(150)", "(target 1.5 L)", or the "(L)" to which other targets refer.
TARGET = re.compile(r" \((?:(?:target )?[\d.,]+(?: L)?|L)\)")
MULTIPLE = "The multiple of that at ten times the size"  # a label of tests/bench/suite/dimensions.py
CODECS = "none, gzip, snappy, lz4, zstd"
ADMIN_CALLS = {"create": "creating topics", "delete": "deleting records"}
SIZING_ROWS = {"produce_ms": "A Produce request, on three replicas", "written_ms": "A MiB written, on three replicas",
               "fetch_ms": "A Fetch request", "read_ms": "A MiB read"}
THREADED_SIZING_ROWS = {"write": SIZING_ROWS["written_ms"], "java": "The same from Java's default producer, with keys",
                        "read": SIZING_ROWS["read_ms"]}
SIZING_COLUMNS = ("Event loops, ms", "With TLS", "Per broker and second", "With TLS")
RECORDS_PER_MIB = 1024
REQUEST_RATES = (500, 2000, 5000, 10_000, 20_000)  # of the sizing curve, per second over three brokers
SIZING_BROKERS = 3
HALF_A_LOOP_MS = 500  # per second


def user_chart(saved: Result) -> list[Panel]:
    """The panels that still compare two systems once the earlier release is left out."""
    panels = (panel | {"bars": [bar for bar in panel["bars"] if RELEASE not in bar["label"]]}
              for panel in saved.get("chart") or [])
    return [panel for panel in panels if len(panel["bars"]) > 1]


def without_releases(saved: Result) -> Result:
    """Older results also measured releases. This drops their columns, and their names from the command."""
    kept = [column for column, title in enumerate(saved["table"][0]) if RELEASE not in title]
    return saved | {"table": [[row[column] for column in kept] for row in saved["table"]],
                    "command": re.sub(",(release|earlier)", "", saved.get("command", ""))}


def with_multiples_beside(table: Table) -> Table:
    """If every second row is the multiple of the one before, those rows become a column."""
    head, *rows = table
    if len(head) != 2 or len(rows) % 2 or {row[0] for row in rows[1::2]} != {MULTIPLE}:
        return table
    return [["", "Usual size", "Multiple at ten times the size"],
            *([*row, multiple] for row, (_, multiple) in zip(rows[::2], rows[1::2], strict=True))]


def for_users(saved: Result) -> Result:
    """A benchmark's result without targets and without the earlier release. Every figure stays."""
    table = [[TARGET.sub("", label), *cells] for label, *cells in without_releases(saved)["table"]]
    return saved | {"table": with_multiples_beside(table), "chart": user_chart(saved)}


def _by_client(table: Table) -> dict[tuple[str, str], dict[str, Any]]:
    head, *rows = table
    return {(row[0], row[1]): dict(zip(head[2:], row[2:], strict=True)) for row in rows}


def _what_works(run: dict[str, Any], logins: dict[str, str]) -> str:
    if run["result"] != "passed":
        return "Failed its last test"
    works = ["Basics" if run["codecs"] == CODECS else f"Basics, with only the codecs {run['codecs']}"]
    works += [text for call, text in ADMIN_CALLS.items() if call not in run["missing calls"]]
    if logins:
        missing = [f"{name} ({result.removeprefix('no: ')})" for name, result in logins.items() if result != "passed"]
        works.append(f"all logins but {', '.join(missing)}" if missing else "all logins")
    return ", ".join(works)


def client_table(clients: Table, security: Table, apps: Table) -> str:
    """One Markdown table from the results of tests/clients/run, security and apps."""
    logins = _by_client(security)
    rows = [(*client, _what_works(run, logins.get(client, {}))) for client, run in _by_client(clients).items()]
    for title, *_ in apps[1:]:  # "Kafka Streams 4.3, word count"; the results are saved only if all applications pass
        match = re.fullmatch(r"(.+?) (?:of )?(\d+\.[\d.]+), (.+)", title)
        if not match:
            raise ValueError(f"the application's title {title!r} is not 'NAME VERSION, WORK'")
        rows.append((match[1], match[2], f"Keeps running through broker failures ({match[3]})"))
    lines = ["| Client | Version | What works |", "|---|---|---|", *(f"| {' | '.join(row)} |" for row in rows)]
    return "\n".join(lines)


def _median(saved: Result, key: str) -> float:
    return statistics.median(sample[key] for sample in saved["samples"]["flotilla"])


def _request_ms(saved: Result, rate: int) -> float:
    return _median(saved, f"{rate}_loop_cpu_s_per_million") / 1000


def _is_sustained(saved: Result, rate: int) -> bool:
    return _median(saved, f"{rate}_records_per_s") >= 0.95 * rate


def _busy_request_ms(saved: Result) -> float:
    """At the highest rate that was sustained with event loops that were at most half busy."""
    rates = [rate for rate in REQUEST_RATES
             if _is_sustained(saved, rate) and rate * _request_ms(saved, rate) <= SIZING_BROKERS * HALF_A_LOOP_MS]
    return _request_ms(saved, max(rates)) if rates else _median(saved, "produce_ms")


def sizing_curve(plaintext: Result, tls: Result) -> Table:
    """The cost and the latency of a Produce request over the request rate."""
    def cells(saved: Result, rate: int) -> list[str]:
        figures = (_request_ms(saved, rate), _median(saved, f"{rate}_p50_ms"))
        return [number(figure) if _is_sustained(saved, rate) else "not reached" for figure in figures]

    return [["Produce requests/s, three brokers", "Event loops, ms", "Latency p50, ms", "TLS: loops", "TLS: latency"],
            *([f"{rate:,}", *cells(plaintext, rate), *cells(tls, rate)] for rate in REQUEST_RATES)]


def _sizing_row(title: str, times_ms: list[float]) -> list[str]:
    """The event loops' time for a kind of work, and the rate per broker at which that work takes half a loop."""
    rates = [float(f"{HALF_A_LOOP_MS / ms:.2g}") for ms in times_ms]
    return [title, *map(number, [*times_ms, *rates])]


def sizing(plaintext: Result, tls: Result) -> Result:
    rows = (_sizing_row(title, [_busy_request_ms(saved) if key == "produce_ms" else _median(saved, key)
                                for saved in (plaintext, tls)]) for key, title in SIZING_ROWS.items())
    return plaintext | {"command": plaintext["command"].replace("sizing", "sizing,tls-sizing"),
                        "table": [["Without I/O threads", *SIZING_COLUMNS], *rows]}


def sizing_with_threads(plaintext: Result, tls: Result) -> Result:
    rows = (_sizing_row(title, [_median(saved, f"{load}_loop_cpu_s_per_million") * RECORDS_PER_MIB / 1000
                                for saved in (plaintext, tls)]) for load, title in THREADED_SIZING_ROWS.items())
    return plaintext | {"command": plaintext["command"].replace("event-loop", "event-loop,tls-event-loop"),
                        "table": [["With I/O threads", *SIZING_COLUMNS], *rows]}
