#!/usr/bin/env -S python3 -B
"""Finds, builds and runs the tests that `tests/run NAME...` names. The header of tests/run lists the forms of a name.

    named_tests.py --parts NAME...    prints the parts whose packages those tests need
    named_tests.py --run NAME...      builds the preset $TESTS_PRESET as far as they need it, and runs them
"""

import difflib
import fnmatch
import functools
import os
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# The part of tests/run that runs each kind of file. The last pattern that matches decides.
PARTS = {"unit/**/test_*.c": "unit", "sim/*/test_*.c": "sim", "fuzz/fuzz_*.c": "unit",
         "integration/**/test_*.py": "pytest", "integration/console/test_*.py": "console",
         "upgrade/test_*.py": "pytest", "migration/test_*.py": "migration"}
PYTEST_WORKERS = 10
DEFINITION = re.compile(r"^(?:(?:TEST|TEST_WITH|STORY)\(\s*|def (?=test_)|static void (?=\w+\(void \*\*state\)))(\w+)",
                        re.M)


class UnknownName(Exception):
    """No test has that name."""


@dataclass(frozen=True)
class Source:
    path: Path  # relative to the project's root
    part: str

    @property
    def subject(self) -> str:
        return self.path.stem.partition("_")[2]

    @property
    def program(self) -> str | None:
        """The CMake target of a C test, as tests/CMakeLists.txt names it."""
        if self.path.suffix != ".c":
            return None
        _, kind, *directories, _ = self.path.parts
        return "_".join(["test", *directories, self.subject] if kind == "unit" else [kind, self.subject])

    @functools.cache  # noqa: B019 (the sources live as long as the process)
    def names(self) -> set[str]:
        names = {str(self.path), self.path.name, self.program or self.subject, f"{self.path.parts[1]}/{self.subject}"}
        directories = self.path.parts[:-1]
        spellings = (self.subject, self.subject + self.path.suffix, self.path.stem, self.path.name)
        for first in range(len(directories) + 1):
            names |= {"/".join([*directories[first:], last]) for last in spellings}
        # A directory names its tests, and a source directory such as common/storage names its unit tests.
        for directory in map(str, self.path.parents[:-2]):
            names |= {directory, directory.removeprefix("tests/"), directory.removeprefix("tests/unit/")}
        return names

    def tests(self) -> list[str]:
        return DEFINITION.findall((ROOT / self.path).read_text(encoding="utf-8"))

    def matching(self, name: str) -> list[str]:
        if self.program:
            return fnmatch.filter(self.tests(), name)
        pattern, bracket, parameters = name.partition("[")  # pytest's test[parameters]
        return [test + bracket + parameters for test in fnmatch.filter(self.tests(), pattern)]


Selection = dict[Source, list[str]]  # An empty list selects the whole file.


def all_sources() -> list[Source]:
    parts = {path: part for pattern, part in PARTS.items() for path in sorted((ROOT / "tests").glob(pattern))}
    return [Source(path.relative_to(ROOT), part) for path, part in parts.items()]


def tests_named(name: str, sources: list[Source]) -> Selection:
    return {source: tests for source in sources if (tests := source.matching(name))}


def select_one(name: str, sources: list[Source]) -> Selection:
    file, _, test = name.partition("::")
    file = os.path.normpath(file).removeprefix(f"{ROOT}/")
    is_pattern = "/" in file and "*" in file
    files = [source for source in sources if (fnmatch.filter(source.names(), file) if is_pattern
                                              else file in source.names())]
    found = tests_named(test, files) if test else {source: [] for source in files} or tests_named(name, sources)
    if found:
        return found
    if not files and (ROOT / file).is_file() and Path(file).match("tests/*/test_*.py"):
        raise UnknownName(f"{file} needs a setup of its own, so it cannot be named; see docs/development/testing.md")
    known = {known for source in files or sources for known in (*source.names(), *source.tests())}
    close = difflib.get_close_matches(test if files else file, known, cutoff=0.75)
    advice = f"did you mean {' or '.join(close)}?" if close else "see tests/run --help"
    raise UnknownName(f"no part, file or test is called '{name}'; {advice}")


def select(names: list[str]) -> Selection:
    sources = all_sources()
    selection: Selection = {}
    for name in names:
        for source, tests in select_one(name, sources).items():
            is_whole = not tests or selection.get(source) == []
            selection[source] = [] if is_whole else selection.get(source, []) + tests
    return selection


def commands(selection: Selection, build: Path) -> list[list[str]]:
    result: list[list[str]] = []
    python: list[str] = []
    for source, tests in selection.items():
        if source.program is None:
            python += [f"{source.path}::{test}" for test in tests] or [str(source.path)]
        elif source.program.startswith("fuzz_"):
            result.append(["ctest", "--test-dir", str(build), "--no-tests=error", "--output-on-failure",
                           "-R", f"^fuzz/{source.subject}$"])
        else:
            result.append([str(build / "tests" / source.program), *tests])
    # The workers mostly wait for their clusters.
    workers = ["--numprocesses", str(PYTEST_WORKERS), "--dist", "loadgroup"] if len(python) > 1 else []
    return [*result, ["tests/lib/pytest", *workers, *python]] if python else result


def run(selection: Selection) -> str | None:
    preset = os.environ["TESTS_PRESET"]
    targets = {target for source in selection for target in (source.program or "programs tools").split()}
    print(f"building {' '.join(sorted(targets))}, which takes minutes the first time; "
          f"the log is {os.environ['TESTS_BUILD']}/{preset}.log", flush=True)
    if subprocess.call(["bash", "-c", '. tests/lib/build && build_preset "$@"', "build", preset, *targets], cwd=ROOT):
        return "no test was run"
    build = Path(os.environ["TESTS_BUILD"], preset)
    failed = [command for command in commands(selection, build) if subprocess.call(command, cwd=ROOT)]
    return "\n".join(f"failed: {' '.join(command)}" for command in failed) or None


def main(arguments: list[str]) -> str | None:
    try:
        match arguments:
            case ["--parts", *names]:
                print(*sorted({source.part for source in select(names)}))
                return None
            case ["--run", *names]:
                return run(select(names))
            case _:
                return __doc__
    except UnknownName as error:
        return str(error)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
