"""Shortens the tables of the long runs for tests/results/README.md. Every failure and difference stays."""

from collections import defaultdict

from publishing.result_views import Table

View = tuple[Table, list[str]]  # a table, and the sentences below it
SAME_AS_KAFKA = "same as Kafka"
SLOW_FUZZ_EXECUTIONS = 100_000
ROWS_MIN_FOR_SENTENCE = 5  # A shorter table gains nothing from losing a column.


def without_constant_columns(table: Table) -> View:
    head, *rows = table
    constant = [i for i in range(1, len(head)) if len({row[i] for row in rows}) == 1]
    if len(rows) < ROWS_MIN_FOR_SENTENCE or not constant:
        return table, []
    return ([[cell for i, cell in enumerate(row) if i not in constant] for row in table],
            ["The same in every row: " + "; ".join(f"*{head[i]}* {rows[0][i] or 'none'}" for i in constant) + "."])


def merged(table: Table) -> View:
    """Rows that differ only in their first cell become one."""
    labels = defaultdict(list)
    for label, *cells in table[1:]:
        labels[tuple(cells)].append(label)
    return [table[0], *(["; ".join(names), *cells] for cells, names in labels.items())], []


def release(table: Table) -> View:
    return merged([["checks (minutes)", "outcome", *table[0][3:]],
                   *([f"{part} ({minutes})", outcome, *origin] for part, outcome, minutes, *origin in table[1:])])


def client_security(table: Table) -> View:
    return merged([["clients", *table[0][2:]], *([f"{name} {version}", *rest] for name, version, *rest in table[1:])])


def kafka_tools(table: Table) -> View:
    head, *rows = table
    tools = [tool for tool, _, result in rows if result == SAME_AS_KAFKA]
    return ([head, *(row for row in rows if row[2] != SAME_AS_KAFKA)],
            [f"The other {len(tools)} calls have the same output as on Kafka.",
             f"They use {', '.join(sorted(set(tools)))}."])


def differ(table: Table) -> View:
    """A row without a count is a field or an API that the run does not compare."""
    head, *rows = table
    ignored = [label for label, _, count in rows if count == ""]
    return ([head, *(row for row in rows if row[2] != "")],
            [f"These are ignored, or compared by a script instead: {', '.join(ignored)}.",
             "`tests/results/differ.json` has the reason for each."])


def fuzz(table: Table) -> View:
    head, *rows = table
    fast = [row for row in rows if int(row[1].replace(",", "")) >= SLOW_FUZZ_EXECUTIONS]
    if not fast:
        return table, []
    minutes = min(float(row[2]) for row in fast)
    return ([head, *(row for row in rows if row not in fast)],
            [f"The other {len(fast)} targets had at least {SLOW_FUZZ_EXECUTIONS:,} {head[1]} "
             f"and {minutes} CPU minutes each."])


VIEWS = {"release": release, "faults": without_constant_columns, "fuzz": fuzz, "clients": without_constant_columns,
         "client-security": client_security, "kafka-tools": kafka_tools, "differ": differ}


def view(name: str, table: Table) -> View:
    return VIEWS[name](table) if name in VIEWS else (table, [])
