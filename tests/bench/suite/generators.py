"""Runs the load generators bench_load and bench_paced, and measures what the servers use meanwhile."""

import json
import subprocess
import time
from collections.abc import Callable
from typing import Any

from cluster import ClusterError, build_bin

from suite.systems import System

Figures = dict[str, float]

PRESET = "release"
PROGRAMS = ("bench_load", "bench_paced", "faults_load")
SECONDS_MAX = 300


def _arguments(options: dict[str, Any]) -> list[str]:
    words = []
    for name, value in options.items():
        words += [f"--{name.replace('_', '-')}"] + ([] if value is True else [str(value)])
    return words


def run(program: str, system: System, meanwhile: Callable[[], object] | None = None, **options: Any) -> Figures:
    """Returns the generator's figures, and the servers' CPU while it counted.

    With `meanwhile`, the generator counts until that function returns. Otherwise it ends by itself."""
    command = [str(build_bin(PRESET) / program),
               *_arguments({"bootstrap": system.bootstrap, "seconds": SECONDS_MAX, **options})]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout
        try:
            line = process.stdout.readline()
            cpu_before_s, began = system.cpu_s(), time.monotonic()
            if line and meanwhile:
                meanwhile()
            elif line == "counting\n":
                line = process.stdout.readline()
            cores = (system.cpu_s() - cpu_before_s) / (time.monotonic() - began)
            if line and meanwhile:
                process.terminate()
                line = process.stdout.readline()
        finally:
            process.kill()
    if not line:
        raise ClusterError(f"{' '.join(command)} failed")
    figures = json.loads(line)
    if figures.get("records") == 0:
        raise ClusterError(f"{program} wrote or read no record within {figures['seconds']} s")
    if "records" in figures:
        figures["cpu_percent"] = 100 * cores
        figures["cpu_s_per_million"] = 1e6 * cores / figures["records_per_s"]
        figures["client_cpu_s_per_million"] = 1e6 * figures["cpu_s"] / figures["records"]
    return figures
