"""What every workload has: the figures that it reports, and how it takes one sample."""

import contextlib
import statistics
import time
from argparse import Namespace
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import ClassVar

from suite import systems
from suite.generators import Figures
from suite.systems import System


@dataclass(frozen=True)
class Metric:
    """One row of a workload's table."""

    key: str  # in the figures of a sample
    title: str
    higher_is_better: bool = False
    charted: bool = False
    summarize: Callable[[Sequence[float]], float] = statistics.median


class Workload:
    """One workload on one system. The runner starts the system, and calls prepare() and then sample() repeatedly."""

    name: ClassVar[str]
    metrics: ClassVar[Sequence[Metric]]  # A JVM is warm when the first of them stops improving.
    runs_on: ClassVar[Sequence[str]] = systems.ALL
    settings: ClassVar[Sequence[str]] = ()  # for Flotilla's processes
    starts_empty: ClassVar[bool] = False  # True if the system is cleared after each sample
    needs_own_cluster: ClassVar[bool] = False  # True if it kills brokers or depends on their settings
    needs_warm_jvm: ClassVar[bool] = True
    needs_quiet: ClassVar[bool] = True  # False if a sample leaves no work behind
    uses_tls: ClassVar[bool] = False  # True if it runs on the systems of suite/secure_systems.py
    scales: ClassVar[str] = ""  # what --scale multiplies; empty if the workload ignores it

    def __init__(self, system: System, options: Namespace) -> None:
        self.system, self.options = system, options
        self.resources = contextlib.ExitStack()  # closed after the last sample, also on an interruption

    @classmethod
    def supports(cls, system: System) -> bool:
        return system.name in cls.runs_on and (system.directory is not None or not cls.needs_own_cluster)

    def rounds(self) -> int:
        return self.options.rounds

    def scaled(self, usual_size: int) -> int:
        return usual_size * self.options.scale

    def wait(self) -> None:
        """Waits for the length of one measurement."""
        time.sleep(self.options.seconds)

    def prepare(self) -> None:
        pass

    def sample(self) -> Figures:
        raise NotImplementedError


CPU = Metric("cpu_percent", "CPU, % of a core", charted=True)
RATE = Metric("records_per_s", "Records/s acknowledged", higher_is_better=True)
PRODUCE_LATENCY = (
    Metric("p50_ms", "Produce latency p50, ms", charted=True),
    Metric("p99_ms", "Produce latency p99, ms", charted=True),
)


def result_name(workload: str, scale: int) -> str:
    return workload if scale == 1 else f"{workload}-x{scale}"


def prefixed(prefix: str, figures: Figures) -> Figures:
    return {f"{prefix}_{key}": value for key, value in figures.items()}
