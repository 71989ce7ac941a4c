"""Runs the load generators bench_load, bench_paced and those in Java, and measures what the servers use meanwhile."""

import functools
import json
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from cluster import ROOT, ClusterError, build_bin
from servers import apache_kafka

from suite.systems import System

Figures = dict[str, float]

PRESET = "release"
PROGRAMS = ("bench_load", "bench_paced", "bench_storm", "bench_acl_decision", "faults_load")
SECONDS_MAX = 300


class GeneratorError(ClusterError):
    """A load generator has exited without figures, as it does when a record fails."""


def path_of(program: str) -> Path:
    return build_bin(PRESET) / program


def _arguments(options: dict[str, Any]) -> list[str]:
    words = []
    for name, value in options.items():
        words += [f"--{name.replace('_', '-')}"] + ([] if value is True else [str(value)])
    return words


def run(program: str, system: System, meanwhile: Callable[[], object] | None = None, **options: Any) -> Figures:
    """Returns the generator's figures, and the servers' CPU while it counted.

    With `meanwhile`, the generator counts until that function returns. Otherwise it ends by itself."""
    command = [str(path_of(program)), *_arguments({**system.client_options(), "seconds": SECONDS_MAX, **options})]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout
        try:
            line = process.stdout.readline()
            cpu_before_s, loop_before_s, began = system.cpu_s(), system.loop_cpu_s(), time.monotonic()
            if line and meanwhile:
                meanwhile()
            elif line == "counting\n":
                line = process.stdout.readline()
            elapsed_s = time.monotonic() - began
            cores, loop_after_s = (system.cpu_s() - cpu_before_s) / elapsed_s, system.loop_cpu_s()
            if line and meanwhile:
                process.terminate()
                line = process.stdout.readline()
        finally:
            process.kill()
    if not line:
        raise GeneratorError(f"{' '.join(command)} failed")
    figures = json.loads(line)
    if figures.get("records") == 0:
        raise ClusterError(f"{program} wrote or read no record within {figures['seconds']} s")
    if "records" in figures:
        figures["cpu_percent"] = 100 * cores
        figures["cpu_s_per_million"] = 1e6 * cores / figures["records_per_s"]
        figures["client_cpu_s_per_million"] = 1e6 * figures["cpu_s"] / figures["records"]
        if loop_before_s is not None and loop_after_s is not None:
            loop_cores = (loop_after_s - loop_before_s) / elapsed_s
            figures["loop_cpu_s_per_million"] = 1e6 * loop_cores / figures["records_per_s"]
    return figures


@functools.cache
def _class_path(program: str, client: str) -> str:
    libraries = apache_kafka.jars(f"clients-{client}")
    classes = build_bin(PRESET).parents[1] / f"clients/java/classes-bench-{client}"
    subprocess.run(["javac", "-d", classes, "-cp", libraries, ROOT / f"tests/clients/java/{program}.java"], check=True)
    return f"{classes}:{libraries}"


def java_command(program: str, client: str = "4.4") -> list[str]:
    return ["java", "-Xmx512m", "-XX:+UseSerialGC", "-cp", _class_path(program, client), program]


def run_java(program: str, system: System, *words: object, client: str = "4.4") -> float:
    """Runs a program of tests/clients/java with that version of Kafka's client, and returns the figure it prints."""
    command = [*java_command(program, client), system.bootstrap]
    done = subprocess.run([*command, *map(str, words)], capture_output=True, text=True, check=False)
    if done.returncode:
        raise GeneratorError(f"{program} {' '.join(map(str, words))} failed: {done.stderr.strip()[-500:]}")
    return float(done.stdout)
