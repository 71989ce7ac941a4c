"""Runs one workload on several systems:

1. Prepare the workload on each system.
2. Repeat it on Kafka, and discard the samples, until the JVMs are warm.
3. Take one sample from each system in turn, for each round. The order rotates from round to round, and
   each system becomes quiet before the next one starts.
4. Clear the systems.

A system that fails takes no further part in the workload. Its error is reported with the others' figures."""

import contextlib
import subprocess
import time
from argparse import Namespace
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

import harness
from cluster import ClusterError
from wire import WireError

from suite import systems
from suite.generators import Figures
from suite.workload import Metric, Workload

COLD_WARM_UP_FACTOR = 6  # The first workload has to compile the whole request path.
STEADY_IMPROVEMENT = 1.05
STEADY_SAMPLES = 2  # One slow sample is often noise within a rising series.
STEADY_COMPILER_CORES = 0.25


@dataclass
class Outcome:
    samples: dict[str, list[Figures]] = field(default_factory=dict)  # by system
    errors: dict[str, str] = field(default_factory=dict)  # by system
    warm_up_s: float | None = None  # None without a JVM
    is_steady: bool = False


def _sample(workload: Workload) -> Figures:
    system = workload.system
    if workload.starts_empty:
        system.start(workload.settings)
        system.wait_until_quiet()
    figures = workload.sample()
    if workload.starts_empty:
        system.clear()
    if workload.needs_quiet:
        system.wait_until_quiet()
    return figures


def _has_stopped_improving(metric: Metric, values: Sequence[float]) -> bool:
    earlier, latest = values[:-STEADY_SAMPLES], values[-STEADY_SAMPLES:]
    if not earlier:
        return False
    if metric.higher_is_better:
        return max(latest) < max(earlier) * STEADY_IMPROVEMENT
    return min(latest) * STEADY_IMPROVEMENT > min(earlier)


def _warm_up(workload: Workload, kafka: systems.Kafka, outcome: Outcome) -> None:
    """The JVMs are warm when the figure has stopped improving and their compilers have little left to do."""
    metric, began = workload.metrics[0], time.monotonic()
    values: list[float] = []
    limit_s = workload.options.warm_up * (COLD_WARM_UP_FACTOR if kafka.is_cold else 1)
    kafka.is_cold = False
    while not outcome.is_steady and time.monotonic() - began < limit_s:
        compiler_before_s, sample_began = kafka.compiler_cpu_s(), time.monotonic()
        value = _sample(workload)[metric.key]
        compiler_cores = (kafka.compiler_cpu_s() - compiler_before_s) / (time.monotonic() - sample_began)
        print(f"  warm-up: {metric.key}={value:.4g} compiler_cores={compiler_cores:.2f}", flush=True)
        values.append(value)
        outcome.is_steady = _has_stopped_improving(metric, values) and compiler_cores < STEADY_COMPILER_CORES
    outcome.warm_up_s = time.monotonic() - began


def run(kind: type[Workload], candidates: Sequence[systems.System], options: Namespace) -> Outcome:
    workloads = [kind(system, options) for system in candidates if kind.supports(system)]
    with contextlib.ExitStack() as stack:
        for workload in workloads:
            stack.enter_context(workload.resources)
        return _measure(kind, workloads)


def _measure(kind: type[Workload], workloads: Sequence[Workload]) -> Outcome:
    outcome = Outcome()

    @contextlib.contextmanager
    def attempt(workload: Workload) -> Iterator[None]:
        try:
            yield
        except (ClusterError, WireError, harness.Wrong, OSError, subprocess.SubprocessError) as error:
            print(f"  {workload.system.name} failed: {error}", flush=True)
            outcome.errors.setdefault(workload.system.name, str(error))

    def healthy() -> list[Workload]:
        return [workload for workload in workloads if workload.system.name not in outcome.errors]

    for workload in workloads:
        outcome.samples[workload.system.name] = []
        with attempt(workload):
            if kind.needs_cluster and not kind.starts_empty:
                workload.system.start(workload.settings)
                workload.prepare()
            if kind.needs_quiet:
                workload.system.wait_until_quiet()
    for workload in healthy():
        if not kind.needs_warm_jvm or not isinstance(workload.system, systems.Kafka):
            continue
        with attempt(workload):
            if outcome.warm_up_s is None:
                _warm_up(workload, workload.system, outcome)
            elif workload.system.is_cold:  # It shares the warm JVMs, but syncing runs code of its own.
                _warm_up(workload, workload.system, Outcome())
    for number in range(max((workload.rounds() for workload in workloads), default=0)):
        due = [workload for workload in healthy() if number < workload.rounds()]
        for turn in range(len(due)):
            workload = due[(number + turn) % len(due)]
            with attempt(workload):
                outcome.samples[workload.system.name].append(_sample(workload))
    for workload in workloads:
        if workload.failures:
            outcome.errors.setdefault(workload.system.name, f"{', '.join(workload.failures)} failed")
        with attempt(workload):
            workload.system.clear()
            workload.system.wait_until_quiet()
    return outcome
