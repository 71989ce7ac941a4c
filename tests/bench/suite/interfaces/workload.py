"""Runs the rows:

1. Start a cluster for a feature.
2. Run each of its rows with an input of 1, which warms the cluster up and is not reported.
3. Run each row with the small input, and then each with the large one.

A row that fails is left out of the table and fails the workload, but the other rows still run."""

import contextlib
import fnmatch
from collections.abc import Iterator, Sequence

import processes

from suite import systems
from suite.generators import Figures
from suite.interfaces import (
    access,
    cluster_files,
    copies,
    groups,
    metadata,
    queues,
    ranking,
    records,
    schemas,
    subscriptions,
)
from suite.interfaces.site import Site
from suite.interfaces.trial import Cost, Feature, Trial
from suite.workload import Metric, Workload

SUBJECTS = (records, schemas, queues, subscriptions, metadata, groups, access, cluster_files, copies)
FEATURES = tuple(feature for subject in SUBJECTS for feature in subject.FEATURES)
ROWS = [f"{feature.name}/{side}" for feature in FEATURES for side in feature.sides]
SIZES = ("small", "large")
TARGETS = "targets"
STARTS = 5


def chosen_rows(patterns: Sequence[str]) -> list[str]:
    """A pattern with wildcards matches a row or its feature. "targets" matches the rows that have one."""
    def matches(row: str, pattern: str) -> bool:
        if pattern == TARGETS:
            return row in ranking.TARGETS
        return any(fnmatch.fnmatchcase(name, pattern) for name in (row, row.partition("/")[0]))

    return [row for row in ROWS if any(matches(row, pattern) for pattern in patterns)]


def _start_s(site: Site) -> float:
    before = processes.exited_cpu_seconds()
    for _ in range(STARTS):
        site.run([site.cluster.binary("flotilla"), "--version"])
    return float(processes.exited_cpu_seconds() - before) / STARTS


class Interfaces(Workload):
    """Every feature through each interface, beside a peer or a floor, at two sizes. See --rows and --seed."""

    name = "interfaces"
    runs_on = (systems.FLOTILLA,)
    needs_cluster = False
    needs_quiet = False
    programs = ("flotilla-schema-helper",)
    metrics = (Metric("rows", "Rows"),)
    system: systems.Flotilla

    def rounds(self) -> int:
        return 1

    @contextlib.contextmanager
    def _attempt(self, row: str) -> Iterator[None]:
        try:
            yield
        except Exception as error:  # A response of the wrong form can raise almost anything.
            print(f"  {row} failed: {error!r}", flush=True)
            self.failures.append(row)

    def _measure(self, feature: Feature, site: Site, sides: Sequence[str]) -> Iterator[tuple[str, float]]:
        sizes = dict(zip(SIZES, (1, 2), strict=True)) if self.options.smoke else {
            "warm-up": 1, **dict(zip(SIZES, (feature.size, feature.size * ranking.FACTOR), strict=True))}
        start_s = _start_s(site)
        prepared: Sequence[str] = ()
        for size_name, size in sizes.items():
            prepared = feature.prepare(Trial(site, size, feature.shape, self.options.seed, start_s, prepared))
            for side in sides:
                if (row := f"{feature.name}/{side}") in self.failures:
                    continue
                with self._attempt(row):
                    trial = Trial(site, size, feature.shape, self.options.seed, start_s, prepared)
                    feature.sides[side](trial)
                    assert trial.cost, f"{row} has timed nothing"
                    if size_name in SIZES:
                        yield from ((f"{row} {size_name} {field}", s) for field, s in trial.cost._asdict().items())

    def sample(self) -> Figures:
        rows = chosen_rows(self.options.rows)
        figures: Figures = {"rows": len(rows)}
        for feature in FEATURES:
            if sides := [side for side in feature.sides if f"{feature.name}/{side}" in rows]:
                print(f"  {feature.name}", flush=True)
                with self._attempt(feature.name), contextlib.ExitStack() as stack:
                    site = Site(self.system, stack, feature.has_bucket)
                    figures.update(self._measure(feature, site, list(dict.fromkeys([feature.peer, *sides]))))
        return figures

    @classmethod
    def own_table(cls, samples: Sequence[Figures]) -> list[list[str]]:
        costs: dict[str, list[Cost]] = {}
        for figures in samples:
            for row in ROWS:
                if f"{row} {SIZES[-1]} wall" in figures:
                    costs[row] = [Cost(*(figures[f"{row} {size} {field}"] for field in Cost._fields)) for size in SIZES]
        return ranking.table([row for feature in FEATURES for row in ranking.rows_of(feature, costs)])
