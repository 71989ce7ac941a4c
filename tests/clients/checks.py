"""What the scripts that run real clients against a cluster have in common."""

import subprocess
from pathlib import Path

import programs
from cluster import ClusterError
from servers.apache_kafka import jars

HERE = Path(__file__).resolve().parent
Command = list[str | Path]
PATIENCE_S = 240
JAVA = [
    "java",
    "-Xmx400m",
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
]


def java(profile: str, name: str) -> Command:
    libraries, classes = jars(profile), programs.built(f"java/classes-{name}-{profile}")
    programs.run("javac", "-nowarn", "-proc:none", "-d", classes, "-cp", libraries, HERE / f"java/{name}.java")
    return [*JAVA, "-cp", f"{classes}:{libraries}", name]


def output_of(*command: object) -> str:
    done = subprocess.run(list(map(str, command)), text=True, capture_output=True, timeout=PATIENCE_S, check=False)
    if done.returncode:
        raise ClusterError(f"exit status {done.returncode}:\n{done.stdout}{done.stderr[-3000:]}")
    return done.stdout


def expect(what: str, actual: object, expected: object) -> None:
    if actual != expected:
        raise ClusterError(f"{what}: expected {expected!r:.200}, got {actual!r:.200}")
