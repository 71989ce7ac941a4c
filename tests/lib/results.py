#!/usr/bin/env python3
"""results -- what long runs found out: tests/results/NAME.json, and its table in the documentation.

    results.py            writes the tables into their pages, each between its two markers
    results.py --check    says whether they stand there already; writes nothing
    results.py --release  before a release: also fails if proto/ or broker/handlers changed since all clients were tried

A script of tests keeps its figures with

    results.save("bench", "tests/bench/run", begun, table=[["", "Flotilla"], ["memory", "8 MiB"]], figures={...})

which notes commit, date and machine, too. SHOWN says which page has the table; the rest is for who wants to
know more.
"""
import datetime
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FOLDER = ROOT / "tests/results"
SHOWN = {  # in this order
    "docs/benchmarks.md": ("bench", "groups", "first-record", "scale", "compose", "tls", "tls-targets", "quotas",
                           "transactions"),
    "docs/development/test-results.md": ("faults", "churn", "soak", "sim", "mutations", "crashes", "fuzz"),
    "docs/reference/clients.md": ("clients", "client-security", "kafka-tools", "apps", "compaction", "differ"),
}
SERVES = ("proto", "broker/handlers")  # what clients talk to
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
    changed = git("status", "--porcelain", "--", ".", ":!tests/results", ":!*.md", ":!tests/fuzz/corpus")
    return (git("describe", "--always", "--abbrev=12") or "unknown") + ("-dirty" if changed else "")


def served():
    """What clients were served by, as a digest: that asks no history, which may be missing, or written anew."""
    digest = hashlib.sha256()
    for path in sorted(p for folder in SERVES for p in (ROOT / folder).rglob("*") if p.suffix in (".c", ".h", ".py", ".schema")):
        digest.update(f"{path.relative_to(ROOT)} {path.stat().st_size}\n".encode() + path.read_bytes())
    return digest.hexdigest()


def machine():
    cpu = re.search(r"^model name\s*: (.*)", Path("/proc/cpuinfo").read_text(encoding="utf-8"), re.M)
    memory = re.search(r"^MemTotal:\s*(\d+)", Path("/proc/meminfo").read_text(encoding="utf-8"), re.M)
    return {"cores": len(os.sched_getaffinity(0)), "cpu": cpu[1] if cpu else os.uname().machine,
            "memory_gib": round(int(memory[1]) / 2**20), "disk_gib": shutil.disk_usage(ROOT).total >> 30,
            "kernel": os.uname().release}


def save(name, command, begun, table, **more):
    """`begun` is time.monotonic() of the run's start; the table's first row is its head."""
    content = {"command": command, "commit": commit(),
               "date": datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%d"),
               "minutes": round((time.monotonic() - begun) / 60, 1), "machine": machine(), "table": table, **more}
    FOLDER.mkdir(exist_ok=True)
    (FOLDER / f"{name}.json").write_text(json.dumps(content, indent=1, ensure_ascii=False) + "\n", encoding="utf-8")
    write()


def table_of(title, columns):
    """A table from {column: {row: number}}."""
    rows = next(iter(columns.values()))
    return [[title, *columns], *([row, *(f"{figures[row]:,.{0 if figures[row] >= 100 else 2}f}"
                                         for figures in columns.values())] for row in rows)]


def show(table):
    print(*(" | ".join(row) for row in table), "", sep="\n")


def section(content):
    """One result file as Markdown."""
    m = content["machine"]
    head, *rows = content["table"]
    lines = [f"`{content['command']}`, {content['date']}, commit {content['commit']}, {m['cores']} cores "
             f"({m['cpu']}), {m['memory_gib']} GiB, Linux {m['kernel'].split('-')[0]}:", "",
             "| " + " | ".join(head) + " |", "|---|" + "---:|" * (len(head) - 1)]
    return "\n".join(lines + ["| " + " | ".join(map(str, row)) + " |" for row in rows])


def readmes():
    """{file: its text as it should be}"""
    found = {path.stem: json.loads(path.read_text(encoding="utf-8")) for path in FOLDER.glob("*.json")}
    if nowhere := found.keys() - {name for names in SHOWN.values() for name in names}:
        sys.exit(f"no page shows {', '.join(sorted(nowhere))}: SHOWN in tests/lib/results.py")
    return {ROOT / readme: filled(ROOT / readme, [section(found[name]) for name in names if name in found])
            for readme, names in SHOWN.items()}


def filled(path, tables):
    text = path.read_text(encoding="utf-8")
    if text.count(BEGIN) != 1 or text.count(END) != 1:
        sys.exit(f"{path} has not its two markers, once each: {BEGIN} and {END}")
    return text[:text.index(BEGIN)] + "\n\n".join([BEGIN, *tables, text[text.index(END):]])


def write():
    for path, text in readmes().items():
        path.write_text(text, encoding="utf-8")


def main():
    if sys.argv[1:] in (["--check"], ["--release"]):
        for path, text in readmes().items():
            if text != path.read_text(encoding="utf-8"):
                sys.exit(f"{path} shows other figures than tests/results: run tests/lib/results.py")
        tried = json.loads((FOLDER / "clients.json").read_text(encoding="utf-8")).get("served")
        if sys.argv[1] == "--release" and tried != served():
            sys.exit(f"{' or '.join(SERVES)} has changed since all clients were tried: run tests/clients/run --all")
    elif sys.argv[1:]:
        sys.exit(__doc__)
    else:
        write()


if __name__ == "__main__":
    main()
