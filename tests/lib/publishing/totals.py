"""Sums up the long runs for docs/development/test-results.md. A column of words keeps every failure."""

from collections import Counter

from publishing.result_views import Result, Table

# The result, its title, and the beginnings of the labels of the columns or rows that are shown.
TOTALS = (
    ("release", "The gate's checks", ("outcome",)),
    ("sim", "Randomized simulation", ("seeds run", "seeds that")),
    ("mutations", "Deliberate bugs", ("mutations", "not detected")),
    ("faults", "Faults on real processes", ("rounds", "records acknowledged", "violations")),
    ("soak", "One cluster through mixed faults", ("records acknowledged", "records lost")),
    ("pipeline", "An exactly-once pipeline", ("committed transactions", "broker kills")),
    ("queue-faults", "Queues under faults", ("delayed messages", "jobs")),
    ("crashes", "Power loss in one log", ("crashes", "possible disk states")),
    ("fuzz", "Fuzzing", ("executions", "new inputs", "CPU minutes")),
    ("clients", "Kafka clients", ("result",)),
)
MUTANT = "mutant-"  # begins a row of a build with a deliberate bug, whose violations are expected


def column_total(cells: list[str]) -> str:
    try:
        return f"{sum(float(cell.replace(',', '')) for cell in cells):,.0f}"
    except ValueError:
        return " and ".join(f"{cell} ({count})" for cell, count in Counter(cells).most_common())


def figures(table: Table, labels: tuple[str, ...]) -> str:
    head, *rows = ([str(cell) for cell in row] for row in table if not row[0].startswith(MUTANT))
    columns = [(label, column_total([row[i] for row in rows])) for i, label in enumerate(head) if i > 0]
    return "; ".join(f"{label}: {value}" for label, value, *_ in (*columns, *rows) if label.startswith(labels))


def table(found: dict[str, Result]) -> str:
    rows = (f"| {title} | {figures(found[name]['table'], labels)} | {found[name]['date']} |"
            for name, title, labels in TOTALS if name in found)
    return "\n".join(["| Run | Totals | Last run |", "|---|---|---|", *rows])
