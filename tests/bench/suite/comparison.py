"""Compares this build with the latest release, and says whether the samples show a difference.

Each round takes one sample from each on new clusters, so that no cluster's luck with its leaders or files counts twice.
The ratio within a round cancels the machine's slow changes of speed."""

import math
import statistics
from argparse import Namespace
from collections.abc import Sequence

from publishing.charts import number

from suite import report, runner
from suite.systems import FLOTILLA, RELEASE, TITLES, System
from suite.workload import Metric, Workload

NAME = "comparison"
WORKLOADS = ("small", "latency", "write", "tiny", "read", "java", "java-keyed", "jobs")
DEFAULTS = {"seconds": 5, "rounds": 12}
HEAD = ["", TITLES[FLOTILLA], TITLES[RELEASE], "Ratio", "99 % interval", "Verdict"]
LEVEL = 1.1
# Student's t for 99 %, by the number of rounds. At 95 %, a table of twenty rows would usually have a wrong interval.
STUDENT_T = {4: 5.84, 5: 4.60, 6: 4.03, 7: 3.71, 8: 3.50, 10: 3.25, 12: 3.11, 16: 2.95, 24: 2.81}


def run(kind: type[Workload], both: Sequence[System], options: Namespace) -> runner.Outcome:
    outcome = runner.Outcome({FLOTILLA: [], RELEASE: []})
    for turn in range(options.rounds):
        one = runner.run(kind, both[::-1] if turn % 2 else both, Namespace(**vars(options) | {"rounds": 1}))
        for ours, theirs in zip(one.samples[FLOTILLA], one.samples[RELEASE], strict=False):
            outcome.samples[FLOTILLA].append(ours)
            outcome.samples[RELEASE].append(theirs)
        outcome.errors = one.errors
        if outcome.errors:
            break
    return outcome


def _verdict(metric: Metric, low: float, high: float) -> str:
    if low > report.TIE or high < 1 / report.TIE:
        return "better" if (low > 1) == metric.higher_is_better else "**worse**"
    return "level" if low >= 1 / LEVEL and high <= LEVEL else "undecided"


def judge(metric: Metric, ours: Sequence[float], theirs: Sequence[float]) -> list[str]:
    """The geometric mean of the rounds' ratios, its interval, and the verdict."""
    if len(ours) != len(theirs) or min(*ours, *theirs) <= 0:
        return ["-", "-", "undecided"]
    logs = [math.log(a / b) for a, b in zip(ours, theirs, strict=True)]
    ratio = math.exp(statistics.mean(logs))
    if len(logs) < min(STUDENT_T):
        return [f"{ratio:.2f}", "too few rounds", "undecided"]
    t = min(t for rounds, t in STUDENT_T.items() if rounds <= len(logs))
    factor = math.exp(t * statistics.stdev(logs) / math.sqrt(len(logs)))
    low, high = ratio / factor, ratio * factor
    return [f"{ratio:.2f}", f"{low:.2f}–{high:.2f}", _verdict(metric, low, high)]


def rows(kind: type[Workload], samples: report.Samples) -> report.Table:
    found = ((metric, [report.values(samples[name], metric) for name in (FLOTILLA, RELEASE)])
             for metric in kind.metrics)
    return [[f"`{kind.name}`: {metric.title}", *(number(metric.summarize(one)) for one in both), *judge(metric, *both)]
            for metric, both in found if all(both)]
