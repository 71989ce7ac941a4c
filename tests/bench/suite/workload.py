"""What every workload has: the figures that it reports, and how it takes one sample."""

import contextlib
import shutil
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
    is_optional: bool = False  # True if a sample of Flotilla may lack it


class Workload:
    """One workload on one system. The runner starts the system, and calls prepare() and then sample() repeatedly."""

    name: ClassVar[str]
    metrics: ClassVar[Sequence[Metric]]  # A JVM is warm when the first of them stops improving.
    runs_on: ClassVar[Sequence[str]] = systems.ALL
    settings: Sequence[str] = ()  # for Flotilla's processes
    starts_empty: ClassVar[bool] = False  # True if the system is cleared after each sample
    needs_cluster: ClassVar[bool] = True  # False if it starts its own processes
    needs_own_cluster: ClassVar[bool] = False  # True if it kills brokers or depends on their settings
    needs_warm_jvm: ClassVar[bool] = True
    needs_quiet: ClassVar[bool] = True  # False if a sample leaves no work behind
    uses_tls: ClassVar[bool] = False  # True if it runs on the systems of suite/secure_systems.py
    scales: ClassVar[str] = ""  # what --scale multiplies; empty if the workload ignores it
    accepts: ClassVar[Sequence[str]] = ()  # which of the options --size and --brokers it follows
    programs: ClassVar[Sequence[str]] = ()  # build targets that it needs besides the servers and the generators
    needs_java: ClassVar[bool] = False
    needs_disks: ClassVar[bool] = False  # True if it runs only with --disks

    def __init__(self, system: System, options: Namespace) -> None:
        self.system, self.options = system, options
        self.resources = contextlib.ExitStack()  # closed after the last sample, also on an interruption
        self.failures: list[str] = []  # the parts of its samples that failed, while the others went on

    @classmethod
    def supports(cls, system: System) -> bool:
        if cls.needs_java and not all(map(shutil.which, ("javac", "mvn"))):
            return False
        return system.name in cls.runs_on and (system.directory is not None or not cls.needs_own_cluster)

    @classmethod
    def own_table(cls, samples: Sequence[Figures]) -> list[list[str]] | None:
        """Of Flotilla's samples. It replaces the table with one row for each metric."""
        return None

    def rounds(self) -> int:
        return self.options.rounds

    def sized(self, usual_size: int, smoke: int | None = None) -> int:
        """With --smoke it returns `smoke`, by default a hundredth of the usual size."""
        return (smoke or max(1, usual_size // 100)) if self.options.smoke else usual_size

    def scaled(self, usual_size: int, smoke: int | None = None) -> int:
        return self.sized(usual_size, smoke) * self.options.scale

    def wait(self) -> None:
        """Waits for the length of one measurement."""
        time.sleep(self.options.seconds)

    def prepare(self) -> None:
        pass

    def sample(self) -> Figures:
        raise NotImplementedError


class OneController(Workload):
    """Runs on a Flotilla with one controller, and with one broker unless it accepts --brokers."""

    runs_on: ClassVar[Sequence[str]] = systems.FLOTILLAS
    system: systems.Flotilla

    def __init__(self, system: systems.Flotilla, options: Namespace) -> None:
        small = systems.Flotilla(system.name, system.directory, system.binaries, system.settings, controllers=1,
                                 brokers=options.brokers or 1)
        super().__init__(small, options)
        self.resources.callback(small.clear)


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
