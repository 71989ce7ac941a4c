"""Turns the costs of the rows into the table: the worst ratios, the costs that grow too fast, and the targets."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from publishing.charts import number

from suite.interfaces.trial import REPEATS, Cost, Feature

FACTOR = 10  # of the large input over the small one
GROWTH_MAX = 12
RESOLUTION_S = 0.005  # A smaller cost is mostly noise, and counts as this much.
HEAD = ["", "Large input", "Peer or floor", "Wall ÷", "CPU ÷", "Wall, ms", "Client CPU, ms", "Servers' CPU, ms",
        "Wall growth", "CPU growth", "Notes"]


def _ratio(cost_s: float, base_s: float) -> float:
    return max(cost_s, RESOLUTION_S) / max(base_s, RESOLUTION_S)


@dataclass(frozen=True)
class Row:
    name: str
    feature: Feature
    small: Cost
    large: Cost
    peer: Cost  # with the large input

    def ratios(self) -> tuple[float, float]:
        """Of wall and CPU time. Starting a program is left out if the peer starts none."""
        starting = 0 if self.peer.starting else self.large.starting
        return _ratio(self.large.wall - starting, self.peer.wall), _ratio(self.large.cpu - starting, self.peer.cpu)

    def growths(self) -> tuple[float, float]:
        return _ratio(self.large.wall, self.small.wall), _ratio(self.large.cpu, self.small.cpu)

    def per_unit(self, cost_s: float) -> float:
        return cost_s / (self.feature.size * FACTOR)


class Target(NamedTuple):
    title: str
    figure: Callable[[Row], float]
    limit: float


def _decoding(limit: float) -> Target:
    return Target("CPU µs a record", lambda row: row.per_unit(row.large.client + row.large.controllers) * 1e6, limit)


TARGETS = {
    **dict.fromkeys(("follow-idle/cli", "share-idle/cli"), Target("wall ÷", lambda row: row.ratios()[0], 1.5)),
    **dict.fromkeys(("follow-delay/cli", "follow-quiet/cli"), Target("delay, ms", lambda row: row.large.wall * 1e3, 5)),
    "write-keyed/cli": Target("CPU ÷", lambda row: row.ratios()[1], 0.5),
    "read-json/cli": Target("client's CPU ÷", lambda row: _ratio(row.large.client, row.peer.client), 0.6),
    **{f"{row}-{kind}": _decoding(limit) for kind, limit in (("avro", 5.7), ("protobuf", 7))
       for row in ("decode/cli", "encode/cli", "search-decoded/cli", "search-decoded/console")},
    **dict.fromkeys(("create-topics/cli", "delete-topics/cli"), Target("wall, s", lambda row: row.large.wall, 1)),
    "create-topics-singly/kafka": Target("ms a request", lambda row: row.per_unit(row.large.wall) * 1e3, 70),
    "apply-file/cli": Target("wall ÷", lambda row: row.ratios()[0], 2),
    "read-as-file/cli-diff": Target("wall, s", lambda row: row.large.wall / REPEATS, 2),
    "read-as-file/cli-export": Target("CPU growth", lambda row: row.growths()[1], GROWTH_MAX),
    "describe-one/cli": Target("growth of the controllers' CPU",
                               lambda row: _ratio(row.large.controllers, row.small.controllers), 1.5),
}


def rows_of(feature: Feature, costs: Mapping[str, Sequence[Cost]]) -> Iterator[Row]:
    """`costs` has the small and the large cost by a row's name. A row needs its own, and those of its peer."""
    names = [f"{feature.name}/{side}" for side in feature.sides]
    for name in names if names[0] in costs else ():
        if name in costs:
            yield Row(name, feature, costs[name][0], costs[name][1], peer=costs[names[0]][1])


def _notes(row: Row) -> Iterator[str]:
    for what, growth in zip(("wall", "CPU"), row.growths(), strict=True):
        if growth > GROWTH_MAX:
            yield f"**{what} time grows over {GROWTH_MAX}-fold**"
    if target := TARGETS.get(row.name):
        figure = target.figure(row)
        yield f"{target.title} {number(figure)}, target {target.limit:g}: " + (
            "met" if figure <= target.limit else "**missed**")


def table(rows: Sequence[Row]) -> list[list[str]]:
    """The row whose worse ratio is highest comes first."""
    def cells(row: Row) -> list[str]:
        times_s = row.large.wall, row.large.client, row.large.brokers + row.large.controllers
        return [row.name, f"{row.feature.size * FACTOR:,} {row.feature.unit}", row.feature.peer,
                *(f"{ratio:.2f}" for ratio in row.ratios()), *(number(time_s * 1e3) for time_s in times_s),
                *(f"{growth:.1f}" for growth in row.growths()), "; ".join(_notes(row))]

    return [HEAD, *map(cells, sorted(rows, key=lambda row: max(row.ratios()), reverse=True))]
