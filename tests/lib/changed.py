#!/usr/bin/env -S python3 -B
"""Chooses what `tests/run --changed` runs, by the table tests/subjects.

    changed.py files [COMMIT]    prints the files that differ from the commit, including untracked ones
    changed.py tests < FILES     prints the names of the parts and tests for those files
    changed.py check             fails if a directory has no row, or if a row names nothing

The default commit is HEAD, or its parent if everything is committed.
"""

import subprocess
import sys
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

import named_tests

ROOT = Path(__file__).resolve().parents[2]
TABLE = "tests/subjects"


@dataclass(frozen=True)
class Row:
    paths: list[str]  # patterns of files, and of directories with a trailing slash
    tests: list[str]

    def applies_to(self, file: str) -> bool:
        return any(matches(file, pattern) for pattern in self.paths)


def matches(file: str, pattern: str) -> bool:
    return fnmatchcase(f"{Path(file).parent}/" if pattern.endswith("/") else file, pattern)


def read_rows(text: str) -> list[Row]:
    lines = [line.partition("#")[0] for line in text.splitlines()]
    rows = [row.partition(":") for row in "\n".join(lines).replace("\n ", " ").splitlines() if row.strip()]
    return [Row(paths.split(), tests.split()) for paths, _, tests in rows]


def git_files(*arguments: str) -> list[str]:
    done = subprocess.run(["git", arguments[0], "-z", *arguments[1:]], cwd=ROOT, text=True, stdout=subprocess.PIPE,
                          check=False)
    if done.returncode != 0:
        sys.exit(f"git {' '.join(arguments)} has failed, so it is unknown what has changed.")
    return done.stdout.split("\0")[:-1]


def changed_files(commit: str) -> list[str]:
    return sorted({*git_files("diff", "--name-only", "--no-renames", commit, "--"),
                   *git_files("ls-files", "--others", "--exclude-standard")})


def parts() -> dict[str, str]:
    """The name of each part of tests/run, by its file."""
    paths = [*ROOT.glob("tests/lint/[0-9]*"), *ROOT.glob("tests/parts/[0-9]*")]
    return {str(path.relative_to(ROOT)): path.name.partition("-")[2] for path in paths}


def tests_for(files: list[str], rows: list[Row]) -> list[str]:
    """A changed part or test runs too. The part `unit` has all unit tests, and each simulation has a short name."""
    names = {name for row in rows if any(map(row.applies_to, files)) for name in row.tests}
    chosen = {name for file, name in parts().items() if file in files or name in names}
    sources = {*named_tests.select(sorted(names - chosen)),
               *(source for source in named_tests.all_sources() if str(source.path) in files)}
    return sorted(chosen | {f"sim/{source.subject}" if source.part == "sim" else str(source.path)
                            for source in sources if source.path.parts[1] != "unit"})


def problems(files: list[str], rows: list[Row]) -> list[str]:
    patterns = [pattern for row in rows for pattern in row.paths]
    one_of_each = {str(Path(file).parent): file for file in files}
    found = [f"{TABLE} has no row for the directory {directory}/" for directory, file in sorted(one_of_each.items())
             if not any(matches(file, pattern) for pattern in patterns if pattern.endswith("/"))]
    found += [f"{TABLE}: no file matches {pattern}" for pattern in patterns
              if not any(matches(file, pattern) for file in files)]
    sources = named_tests.all_sources()
    for name in sorted({name for row in rows for name in row.tests} - set(parts().values())):
        try:
            named_tests.select_one(name, sources)
        except named_tests.UnknownName as error:
            found.append(f"{TABLE}: {error}")
    return found


def main(arguments: list[str]) -> str | None:
    rows = read_rows((ROOT / TABLE).read_text(encoding="utf-8"))
    match arguments:
        case ["files", commit]:
            print(*changed_files(commit), sep="\n")
        case ["files"]:
            print(*changed_files("HEAD") or changed_files("HEAD^"), sep="\n")
        case ["tests"]:
            print(*tests_for(sys.stdin.read().splitlines(), rows), sep="\n")
        case ["check"]:
            if not (ROOT / ".git").exists():
                print("These sources are not a checkout of git.")
                sys.exit(77)
            files = git_files("ls-files", "--cached", "--others", "--exclude-standard")
            return "\n".join(problems([file for file in files if (ROOT / file).exists()], rows)) or None
        case _:
            return __doc__
    return None


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except named_tests.UnknownName as error:
        sys.exit(f"{TABLE}: {error}")
