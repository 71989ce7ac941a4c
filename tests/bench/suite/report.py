"""Turns samples into tables and chart data."""

from collections.abc import Sequence
from typing import Any

from publishing.charts import number

from suite import systems
from suite.generators import Figures
from suite.workload import Metric

Samples = dict[str, list[Figures]]  # by system
Table = list[list[str]]  # The first row is the head.

TIE = 1.02  # A smaller ratio is not marked as a loss.


def values(samples: Sequence[Figures], metric: Metric) -> list[float]:
    return [sample[metric.key] for sample in samples if metric.key in sample]


def missing(metrics: Sequence[Metric], samples: Samples) -> list[str]:
    """The keys for which no system has a figure."""
    measured = {key for of_system in samples.values() for sample in of_system for key in sample}
    return [metric.key for metric in metrics if metric.key not in measured and not metric.is_optional]


def _cell(found: list[float], metric: Metric) -> str:
    if not found:
        return "-"
    if metric.summarize is max:
        return f"{number(max(found))} (of {len(found)})"
    spread = f" ({number(min(found))}–{number(max(found))})" if len(found) > 1 else ""
    return number(metric.summarize(found)) + spread


def _ratio(ours: list[float], theirs: list[float], metric: Metric) -> str:
    if not ours or not theirs or not metric.summarize(theirs):
        return "-"
    ratio = metric.summarize(ours) / metric.summarize(theirs)
    loses = ratio * TIE < 1 if metric.higher_is_better else ratio > TIE
    return f"**{ratio:.2f}, worse**" if loses else f"{ratio:.2f}"


def table(metrics: Sequence[Metric], samples: Samples) -> Table:
    """One column for each system, and one for Flotilla's ratio to each of the others."""
    others = [name for name in samples if name != systems.FLOTILLA] if systems.FLOTILLA in samples else []
    rows = [["", *(systems.TITLES.get(name, name.title()) for name in samples),
             *(f"÷ {systems.TITLES[name]}" for name in others)]]
    for metric in metrics:
        found = {name: values(of_system, metric) for name, of_system in samples.items()}
        rows.append([metric.title, *(_cell(found[name], metric) for name in samples),
                     *(_ratio(found[systems.FLOTILLA], found[name], metric) for name in others)])
    return rows


def chart(metrics: Sequence[Metric], samples: Samples) -> list[dict[str, Any]]:
    """The panels for tests/lib/publishing/charts.py."""
    panels = []
    for metric in metrics:
        bars = [{"label": systems.TITLES[name], "value": metric.summarize(found),
                 "low": max(found) if metric.summarize is max else min(found), "high": max(found)}
                for name, of_system in samples.items() if metric.charted and (found := values(of_system, metric))]
        if len(bars) > 1:
            panels.append({"title": metric.title, "higher_is_better": metric.higher_is_better, "bars": bars})
    return panels


def show(rows: Table) -> None:
    rows = [[cell.replace("**", "") for cell in row] for row in rows]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for first, *rest in rows:
        print(first.ljust(widths[0]), *map(str.rjust, rest, widths[1:], strict=False), sep="  ")
    print(flush=True)
