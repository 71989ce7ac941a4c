#!/usr/bin/env python3
"""Reads the API tables of brokers and controllers from their sources.

api_tables.py       rewrite the tables in docs/reference/permissions.md
"""

import re
from dataclasses import dataclass

from wire import APIS, ROOT, snake

PAGE = ROOT / "docs/reference/permissions.md"
SOURCES = {"broker": "broker/handlers/api_table.c", "controller": "controller/api/api_table.c"}
FIRST_CONTROL_KEY = 1000
NODE_RULES = ("A broker", "A controller", "A broker or a controller")
ROW = re.compile(r"^    (\w+\(|\{)\s*API_(\w+),(.*?)((?:\s*\"[^\"]*\")+)\s*[)}],$", re.M | re.S)


@dataclass(frozen=True)
class Row:
    api: str
    rule: str
    is_for_clients: bool  # otherwise only nodes can send it


def rows(program: str) -> list[Row]:
    names = {snake(name).upper(): name for name in APIS}
    source = (ROOT / SOURCES[program]).read_text()
    found = [
        Row(
            api=names[key],
            rule="".join(re.findall(r'"([^"]*)"', rule)),
            is_for_clients=(
                opening in ("KAFKA(", "FORWARDED(") or "LISTENER_KAFKA" in middle
                if program == "broker"
                else rule.strip().strip('"') not in NODE_RULES
            ),
        )
        for opening, key, middle, rule in ROW.findall(source)
    ]
    if len(found) != len(set(re.findall(r"\bAPI_(\w+)", source)) & names.keys()):
        raise ValueError(f"{SOURCES[program]}: a row does not end with its rule as a string literal")
    return found


def table(is_control: bool) -> str:
    served: dict[tuple[int, str, str], list[str]] = {}
    for program in SOURCES:
        for row in rows(program):
            key = APIS[row.api].key
            if (key >= FIRST_CONTROL_KEY) == is_control:
                served.setdefault((key, row.api, row.rule), []).append(program + "s")
    alike: dict[tuple[str, str], list[str]] = {}
    for (_, api, rule), programs in sorted(served.items()):
        alike.setdefault((", ".join(programs), rule), []).append(api)
    lines = [f"| {', '.join(apis)} | {by} | {rule} |\n" for (by, rule), apis in alike.items()]
    return "| API | Served by | Requires |\n|---|---|---|\n" + "".join(lines)


def current_page() -> str:
    """The page with its two generated tables brought up to date."""
    tables = iter((table(is_control=False), table(is_control=True)))
    return re.sub(r"^\| API \| Served by .*\n(\|.*\n)*", lambda _: next(tables), PAGE.read_text(), flags=re.M)


if __name__ == "__main__":
    PAGE.write_text(current_page())
