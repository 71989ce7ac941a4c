"""The releases that this build must stay compatible with, and their programs."""

import contextlib
import fcntl
import os
import re
import shutil
import signal
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from cluster import ROOT, build_bin

PROGRAMS = ("flotilla", "flotilla-broker", "flotilla-controller")


@dataclass(frozen=True)
class Release:
    version: str
    commit: str  # empty for the version of this build
    feature_level: int
    controllers: int = 1  # in its recorded data

    def __str__(self) -> str:
        return self.version

    @property
    def fixtures(self) -> Path:
        """The directory of the data and the interface that record.py took from its programs."""
        return Path(__file__).parent / "fixtures" / self.version


V0_1 = Release("0.1.0", "a702a08e", feature_level=1)
V0_2 = Release("0.2.0", "5b90ed31", feature_level=2)
V0_3 = Release("0.3.0", "bc0d0c27", feature_level=3)
V0_4 = Release("0.4.0", "864ecd32", feature_level=4)
V0_5 = Release("0.5.0", "e50d7fa8", feature_level=5)
V0_6 = Release("0.6.0", "0e1c2e98", feature_level=6)
V0_7 = Release("0.7.0", "fcaa5580", feature_level=7)
V0_7_AT_LEVEL_6 = Release("0.7.0-level-6", V0_7.commit, feature_level=6, controllers=3)  # see killed_cluster.py
RELEASES = (V0_7,)  # before this build, and still built for tests
# While this version ends in -dev, so does its directory in fixtures/. The release then needs a recording of its own.
SOURCE_VERSION = re.findall(r'FLOTILLA_VERSION "(.*)"', (ROOT / "common/base/version.h").read_text())[0]
RECORDED = (V0_1, V0_2, V0_3, V0_4, V0_5, V0_6, V0_7_AT_LEVEL_6, V0_7, Release(SOURCE_VERSION, "", feature_level=8))
PREVIOUS_LEVEL, NEWEST_LEVEL = 7, 8  # at which this build serves


class ReleaseError(Exception):
    """The release cannot be built."""


def _run(*command: str | Path) -> None:
    done = subprocess.run(command, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    if done.returncode != 0:
        raise ReleaseError(f"{' '.join(map(str, command))} failed:\n{done.stdout[-4000:]}")


def _build(commit: str, directory: Path, build_type: str, with_package: bool) -> None:
    work = directory / "work"
    shutil.rmtree(work, ignore_errors=True)
    (work / "source").mkdir(parents=True)
    try:
        _run("git", "-C", ROOT, "archive", "--output", work / "source.tar", commit)
    except ReleaseError as error:
        raise ReleaseError(f"{error}\nFetch the full git history, or put the programs into {directory}/bin.") from None
    _run("tar", "-xf", work / "source.tar", "-C", work / "source")
    # Built with this compiler, an old schema helper needs a newer libstdc++ than Debian's.
    libstdcxx = Path(subprocess.check_output(["c++", "-print-file-name=libstdc++.so.6"], text=True).strip()).resolve()
    _run("cmake", "-S", work / "source", "-B", work / "build", "-G", "Ninja", f"-DCMAKE_BUILD_TYPE={build_type}",
         f"-DCMAKE_BUILD_RPATH={libstdcxx.parent}")
    _run("cmake", "--build", work / "build", "-j", os.environ.get("TESTS_JOBS", "2"), "--target", *PROGRAMS)
    if with_package:
        _run("cpack", "--config", work / "build/CPackConfig.cmake", "-G", "DEB")
        next((work / "build/packages").glob("*.deb")).rename(directory / "flotilla.deb")
    (work / "build/bin").rename(directory / "bin")
    shutil.rmtree(work)


@contextlib.contextmanager
def _pausing_the_test_timeout() -> Iterator[None]:
    """Several builds at once outlast a test's time limit, and each next test would start its build again."""
    left = signal.setitimer(signal.ITIMER_REAL, 0)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, *left)


def _cached_build(commit: str, name: str, build_type: str, with_package: bool = False) -> Path:
    directory = Path(os.environ.get("TESTS_BUILD", ROOT / "build")).absolute() / name
    directory.mkdir(parents=True, exist_ok=True)
    with open(directory / "lock", "w") as lock, _pausing_the_test_timeout():
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (directory / "bin").exists():
            _build(commit, directory, build_type, with_package)
    return directory / "bin"


def binaries(release: Release = RELEASES[-1]) -> Path:
    """The directory of the release's programs: a cached build from git history."""
    if not release.commit:
        return Path(build_bin("release"))
    # Without optimization the build takes a fraction of the time, and the formats are the same.
    return _cached_build(release.commit, f"release-{release.commit}", "None")


def optimized_binaries(release: Release) -> Path:
    """The release's programs as they are installed, for benchmarks: a cached build from git history."""
    return _cached_build(release.commit, f"release-{release.commit}-optimized", "Release")


def debian_package(release: Release) -> Path:
    """The release's .deb: a cached build from git history."""
    programs = _cached_build(release.commit, f"release-{release.commit}-deb", "None", with_package=True)
    return programs.parent / "flotilla.deb"
