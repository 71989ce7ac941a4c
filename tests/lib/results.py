#!/usr/bin/env python3
"""Keeps the results of long runs in tests/results/NAME.json, and shows them in the documentation.

    results.py            writes the tables into their pages, between the two markers, and draws the charts
    results.py --check    fails if the pages or the charts are out of date; writes nothing
    results.py --release  also fails if the summary of the benchmarks is not from one run beside a steady Kafka

A script saves its figures, with the version, the commit, the date and the machine, by calling

    results.save("compose", "tests/compose", begun, table=[["", "Flotilla"], ["memory", "8 MiB"]], figures={...})

SHOWN says which page has the table; for the benchmarks, tests/bench/sections.md does. Two more keys are shown
if they exist: `notes` is a list of sentences, and `chart` is a list of panels for charts.py. result_views.py decides
what the manual shows of a result, and result_summary.py which rows and panels are the main ones.
"""
import contextlib
import datetime
import fcntl
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

sys.dont_write_bytecode = True
from publishing import charts, long_runs, result_summary, result_views, totals  # noqa: E402

ROOT = Path(__file__).resolve().parents[2]
FOLDER = ROOT / "tests/results"
CHARTS = ROOT / "docs/charts"
BENCHMARKS = "docs/benchmarks.md"
BENCHMARK_REFERENCE = "tests/bench/figures.md"
BENCHMARK_OUTPUT = "tests/bench/results.md"  # the only page with targets and the comparison with a release
CLIENTS = "docs/reference/clients.md"
README = "README.md"
LONG_RUNS = "tests/results/README.md"
TEST_RESULTS = "docs/development/test-results.md"
SIZING = "docs/operations/sizing.md"
BENCHMARK_SECTIONS = ROOT / "tests/bench/sections.md"
SHOWN = {  # {page: [(text that precedes the tables, names of the results)]}
    LONG_RUNS: [
        ("", ("release", "faults", "pipeline", "queue-faults", "churn", "soak", "endurance", "sim", "mutations",
              "crashes", "fuzz")),
        ("## Clients and tools", ("clients", "client-security", "kafka-tools", "apps", "compaction", "differ")),
    ],
}
BEGIN = "<!-- figures: made by tests/lib/results.py from tests/results -->"
END = "<!-- end of figures -->"


def git(*words):
    """What git says; nothing on a bare machine, or of sources that came without their history."""
    try:
        return subprocess.run(["git", *words], cwd=ROOT, text=True, capture_output=True, check=False).stdout.strip()
    except FileNotFoundError:
        return ""


def commit():
    """What runs write themselves (results, their tables, corpora) does not make it dirty."""
    changed = git("status", "--porcelain", "--", ".", ":!tests/results", ":!*.md", ":!docs/charts",
                  ":!tests/fuzz/corpus")
    return (git("describe", "--always", "--abbrev=12") or "unknown") + ("-dirty" if changed else "")


COMMIT = commit()  # taken at the start of a run, because the sources may be edited while it runs
VERSION = re.findall(r'FLOTILLA_VERSION "([\d.]+)', (ROOT / "common/base/version.h").read_text(encoding="utf-8"))[0]


def machine():
    cpu = re.search(r"^model name\s*: (.*)", Path("/proc/cpuinfo").read_text(encoding="utf-8"), re.M)
    memory = re.search(r"^MemTotal:\s*(\d+)", Path("/proc/meminfo").read_text(encoding="utf-8"), re.M)
    return {"cores": len(os.sched_getaffinity(0)), "cpu": cpu[1] if cpu else os.uname().machine,
            "memory_gib": round(int(memory[1]) / 2**20), "disk_gib": shutil.disk_usage(ROOT).total >> 30,
            "kernel": os.uname().release}


def save(name, command, begun, table, **more):
    """`begun` is time.monotonic() of the run's start; the table's first row is its head."""
    content = {"command": command, "version": VERSION, "commit": COMMIT,
               "date": datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%d"),
               "minutes": round((time.monotonic() - begun) / 60, 1), "machine": machine(), "table": table, **more}
    FOLDER.mkdir(exist_ok=True)
    with locked(FOLDER):
        (FOLDER / f"{name}.json").write_text(json.dumps(content, indent=1, ensure_ascii=False) + "\n", encoding="utf-8")
        write()


def commit_with_rows_of(*names: str) -> str:
    """The commit of a result that includes rows of these saved results."""
    return COMMIT if all(load(name)["commit"] == COMMIT for name in names) else "mixed"


@contextlib.contextmanager
def locked(directory: Path) -> Iterator[None]:
    """Runs that save at the same time would otherwise read each other's half-written files."""
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)


@contextlib.contextmanager
def exclusive_long_run() -> Iterator[None]:
    """The gate and the search would run the same seeds, and count them twice."""
    descriptor = os.open(ROOT / "tests", os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        sys.exit("tests/release or tests/search is already running in this checkout.")
    yield
    os.close(descriptor)


def load(name):
    """What save() has written under that name, or None."""
    path = FOLDER / f"{name}.json"
    return json.loads(path.read_text(encoding="utf-8")) if path.exists() else None


def load_of_this_version(name: str) -> result_views.Result:
    """Empty if the saved result is of another version. The suffix -dev makes no difference."""
    saved = load(name) or {}
    return saved if saved.get("version") == VERSION else {}


def show(table):
    print(*(" | ".join(row) for row in table), "", sep="\n")


def machine_text(saved: result_views.Result) -> str:
    m = saved["machine"]
    return f"{m['cores']} cores ({m['cpu']}), {m['memory_gib']} GiB, Linux {m['kernel'].split('-')[0]}"


def table_text(table: result_views.Table) -> str:
    head, *rows = ("| " + " | ".join(map(str, row)) + " |" for row in table)
    return "\n".join([head, "|---|" + "---:|" * (len(table[0]) - 1), *rows])


def with_row_origins(saved: result_views.Result) -> result_views.Table:
    """For a result whose rows come from different runs."""
    head, *rows = saved["table"]
    return [[*head, "commit", "machine"],
            *([*row, kind["commit"], machine_text(kind) if "machine" in kind else "not recorded"]
              for row, kind in zip(rows, saved["kinds"].values(), strict=True))]


def origin_of(saved: result_views.Result) -> tuple[str, ...]:
    return saved["date"], f"commit {saved['commit']}", machine_text(saved)


def markdown(saved: result_views.Result, name: str = "", usual: tuple[str, ...] = ()) -> str:
    """One result file: its origin, its table and its notes. The name of a long run selects a shorter table.

    `usual` is the origin that the page states once. The result names only what differs from it."""
    origin = ", ".join([f"`{saved['command']}`", *(part for part in origin_of(saved) if part not in usual)]) + ":"
    table, notes = long_runs.view(name, with_row_origins(saved) if "kinds" in saved else saved["table"])
    if "kinds" in saved or name == "release":
        origin = f"`{saved['command']}`, last run on {saved['date']}:"
    return "\n\n".join(filter(None, [origin, table_text(table), "\n".join([*notes, *(saved.get("notes") or [])])]))


def marked(kind, text):
    """[(value, the text that follows)] for each line `<!-- kind: value -->`."""
    parts = re.split(rf"^<!-- {kind}: (.*) -->$", text, flags=re.M)
    return list(zip(parts[1::2], map(str.strip, parts[2::2]), strict=True))


def shown_on(page, name, saved):
    """The part of a result that belongs on the page."""
    return result_summary.remainder(name, result_views.for_users(saved)) if page == BENCHMARK_REFERENCE else saved


def sections():
    """{page: [(text that precedes the tables, names of the results)]}"""
    pages = marked("page", BENCHMARK_SECTIONS.read_text(encoding="utf-8"))
    return {page: [(text, names.split()) for names, text in marked("results", body)] for page, body in pages} | SHOWN


def summary(found: dict[str, result_views.Result], reference: list[tuple[str, list[str]]]) -> list[str]:
    """The generated blocks of docs/benchmarks.md. `reference` has the sections to which its rows link."""
    links = {}
    for text, names in reference:
        anchor = re.sub(r"[^\w -]", "", text.splitlines()[0].lower()).strip().replace(" ", "-")
        links |= dict.fromkeys(names, f"../{BENCHMARK_REFERENCE}#{anchor}")
    machines = sorted({machine_text(found[row.result]) for row in result_summary.ROWS})
    return [f"Measured on {', and on '.join(machines)}:", table_text(result_summary.table(found, links)),
            *(f"![The table's {name} figures](charts/{name}.svg)" for name in result_summary.charts(found))]


def sizing_block(saved: result_views.Result) -> str:
    """A task page names the command and the machine. The result's file has its commit."""
    _, _, body = markdown(saved).partition("\n\n")
    return f"`{saved['command']}` on {machine_text(saved)}:\n\n{body}"


def sizing(found: dict[str, result_views.Result]) -> list[str]:
    """The generated blocks of docs/operations/sizing.md."""
    plaintext, tls = found["bench-sizing"], found["bench-tls-sizing"]
    blocks = [sizing_block(result_views.sizing(plaintext, tls)),
              table_text(result_views.sizing_curve(plaintext, tls))]
    threaded = ("bench-event-loop", "bench-tls-event-loop")
    if all(name in found for name in threaded):
        blocks.append(sizing_block(result_views.sizing_with_threads(*(found[name] for name in threaded))))
    return blocks


def generated_files():
    """{file: its text as it should be}. The text is None for a chart that no result has any more."""
    found, pages = {path.stem: load(path.stem) for path in FOLDER.glob("*.json")}, sections()
    found |= {name: result_views.without_releases(saved) for name, saved in found.items() if name.startswith("bench-")}
    if nowhere := found.keys() - {name for page in pages.values() for _, names in page for name in names}:
        sys.exit(f"no page shows {', '.join(sorted(nowhere))}: add it to tests/bench/sections.md, "
                 "or to SHOWN in tests/lib/results.py")
    files = dict.fromkeys(CHARTS.glob("*.svg"))
    files |= {CHARTS / f"{name}.svg": charts.svg(panels) for name, panels in result_summary.charts(found).items()}
    files[ROOT / BENCHMARKS] = filled(ROOT / BENCHMARKS, summary(found, pages[BENCHMARK_REFERENCE]))
    for page, its_sections in pages.items():
        blocks = []
        origins = [origin_of(found[name]) for _, names in its_sections for name in names if name in found]
        if usual := statistics.mode(origins or [()]):
            blocks.append(f"Unless a table says otherwise, it is from {', '.join(usual)}.")
        for text, names in its_sections:
            if tables := [markdown(shown_on(page, name, found[name]), name, usual) for name in names if name in found]:
                blocks += [text, *tables] if text else tables
        files[ROOT / page] = filled(ROOT / page, blocks)
    clients = result_views.client_table(*(found[name]["table"] for name in ("clients", "client-security", "apps")))
    files[ROOT / CLIENTS] = filled(ROOT / CLIENTS, [clients])
    files[ROOT / TEST_RESULTS] = filled(ROOT / TEST_RESULTS, [totals.table(found)])
    files[ROOT / SIZING] = filled(ROOT / SIZING, sizing(found))
    files[ROOT / README] = filled(ROOT / README, [table_text(result_summary.readme_table(found))])
    return files


def filled(path, tables):
    text = path.read_text(encoding="utf-8")
    if text.count(BEGIN) != 1 or text.count(END) != 1:
        sys.exit(f"{path} has not its two markers, once each: {BEGIN} and {END}")
    return text[:text.index(BEGIN)] + "\n\n".join([BEGIN, *tables, text[text.index(END):]])


def write():
    for path, text in generated_files().items():
        if text is None:
            path.unlink()
        elif not path.exists() or text != path.read_text(encoding="utf-8"):  # Other runs may be reading the page.
            path.parent.mkdir(exist_ok=True)
            path.write_text(text, encoding="utf-8")


def main():
    if sys.argv[1:] in (["--check"], ["--release"]):
        for path, text in generated_files().items():
            if not path.exists() or text != path.read_text(encoding="utf-8"):
                sys.exit(f"{path} shows other figures than tests/results: run tests/lib/results.py")
        if sys.argv[1] == "--release":
            flaws = result_summary.flaws({row.result: load(row.result) for row in result_summary.ROWS})
            sys.exit("\n".join(flaws) or 0)
    elif sys.argv[1:]:
        sys.exit(__doc__)
    else:
        write()


if __name__ == "__main__":
    main()
