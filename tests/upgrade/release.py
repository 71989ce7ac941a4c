"""The programs of the release that this build must stay compatible with."""

import fcntl
import os
import shutil
import subprocess
from pathlib import Path

from cluster import ROOT

COMMIT = "a702a08e"
PROGRAMS = ("flotilla", "flotilla-broker", "flotilla-controller")


class ReleaseError(Exception):
    """The release cannot be built."""


def _run(*command: str | Path) -> None:
    done = subprocess.run(command, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    if done.returncode != 0:
        raise ReleaseError(f"{' '.join(map(str, command))} failed:\n{done.stdout[-4000:]}")


def _build(directory: Path, build_type: str) -> None:
    work = directory / "work"
    shutil.rmtree(work, ignore_errors=True)
    (work / "source").mkdir(parents=True)
    try:
        _run("git", "-C", ROOT, "archive", "--output", work / "source.tar", COMMIT)
    except ReleaseError as error:
        raise ReleaseError(f"{error}\nFetch the full git history, or set TESTS_RELEASE_BIN.") from None
    _run("tar", "-xf", work / "source.tar", "-C", work / "source")
    _run("cmake", "-S", work / "source", "-B", work / "build", "-G", "Ninja", f"-DCMAKE_BUILD_TYPE={build_type}")
    _run("cmake", "--build", work / "build", "-j", os.environ.get("TESTS_JOBS", "2"), "--target", *PROGRAMS)
    (work / "build/bin").rename(directory / "bin")
    shutil.rmtree(work)


def _cached_build(name: str, build_type: str) -> Path:
    directory = Path(os.environ.get("TESTS_BUILD", ROOT / "build")).absolute() / name
    directory.mkdir(parents=True, exist_ok=True)
    with open(directory / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (directory / "bin").exists():
            _build(directory, build_type)
    return directory / "bin"


def binaries() -> Path:
    """The directory of the release's programs: $TESTS_RELEASE_BIN, or else a cached build from git history."""
    if given := os.environ.get("TESTS_RELEASE_BIN"):
        return Path(given).absolute()
    # Without optimization the build takes a fraction of the time, and the formats are the same.
    return _cached_build(f"release-{COMMIT}", "None")


def optimized_binaries() -> Path:
    """The release's programs as they are installed, for benchmarks: a cached build from git history."""
    return _cached_build(f"release-{COMMIT}-optimized", "Release")
